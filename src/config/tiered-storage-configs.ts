import type { Millis } from '../base/units.ts'
import type { ReportProblem } from './primitives.ts'
import type { ServerValues } from './server-values.ts'

const enableKey = 'remote.log.storage.system.enable'
const urlKey = 'odradek.remote.storage.url'

/** A broker's settings for tiered storage (RemoteLogManagerConfig). */
export interface TieredStorageConfigs {
  readonly isEnabled: boolean
  readonly taskIntervalMs: Millis
  readonly retryBackoffMs: Millis
  readonly retryBackoffMaxMs: Millis
  readonly scrubBytesPerSecond: number
  readonly scrubIntervalMs: Millis
  readonly uploadsMax: number
  readonly downloadsMax: number
  readonly cacheBytes: number
  readonly copyMaxBytesPerSecond: number
  readonly fetchMaxBytesPerSecond: number
  readonly fetchMaxWaitMs: Millis
  readonly listOffsetsTimeoutMs: Millis
  readonly followerFetchLastTieredOffset: boolean
}

export function tieredStorageConfigsOf(values: ServerValues): TieredStorageConfigs {
  return {
    isEnabled: values.boolean(enableKey),
    taskIntervalMs: values.number('remote.log.manager.task.interval.ms'),
    retryBackoffMs: values.number('remote.log.manager.task.retry.backoff.ms'),
    retryBackoffMaxMs: values.number('remote.log.manager.task.retry.backoff.max.ms'),
    scrubBytesPerSecond: values.number('odradek.remote.scrub.bytes.per.second'),
    scrubIntervalMs: values.number('odradek.remote.scrub.interval.ms'),
    uploadsMax: values.number('remote.log.manager.copier.thread.pool.size'),
    downloadsMax: values.number('remote.log.reader.threads'),
    cacheBytes: values.number('odradek.remote.cache.bytes'),
    copyMaxBytesPerSecond: values.number('remote.log.manager.copy.max.bytes.per.second'),
    fetchMaxBytesPerSecond: values.number('remote.log.manager.fetch.max.bytes.per.second'),
    fetchMaxWaitMs: values.number('remote.fetch.max.wait.ms'),
    listOffsetsTimeoutMs: values.number('remote.list.offsets.request.timeout.ms'),
    followerFetchLastTieredOffset: values.boolean('follower.fetch.last.tiered.offset.enable'),
  }
}

export function checkTieredStorage(values: ServerValues, report: ReportProblem): void {
  if (!values.boolean(enableKey) || hasUrl(values) || values.list('process.roles').join() === 'controller') return
  report(
    enableKey,
    `is true, but ${urlKey} is not set; Odradek needs its own store, and cannot read the tiered storage of Kafka's plug-ins`,
    'tiered-storage',
  )
}

export function warnAboutTieredStorage(values: ServerValues, warn: ReportProblem): void {
  if (values.boolean(enableKey)) return
  if (hasUrl(values)) warn(urlKey, `has no effect, because ${enableKey} is false`)
  for (const name of ['log.local.retention.ms', 'log.local.retention.bytes']) {
    if (values.number(name) !== -2)
      warn(name, `has no effect without tiered storage; ${name.replace('local.', '')} limits the local log`, 'tiered-storage')
  }
}

function hasUrl({ layer }: ServerValues): boolean {
  return (layer.get(urlKey) ?? '') !== ''
}
