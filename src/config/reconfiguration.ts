// The rules for a dynamic broker change that depend on the broker's other settings (Kafka's validateReconfiguration methods).
import { listenerOverride } from './broker-configs.ts'
import { type BrokerLayers, brokerText, mergeLayers, noLayer, topicText } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'

const threadPoolKeys: ReadonlySet<string> = new Set([
  'background.threads',
  'num.io.threads',
  'num.network.threads',
  'num.recovery.threads.per.data.dir',
  'num.replica.fetchers',
  'remote.log.manager.copier.thread.pool.size',
  'remote.log.manager.expiration.thread.pool.size',
  'remote.log.manager.follower.thread.pool.size',
  'remote.log.reader.threads',
])
const dedupeBytesPerThreadMin = 1_048_576
const SAME_AS_TOTAL_RETENTION = -2

/**
 * Checks the replacement of one dynamic layer by `configs`, which has passed `validateBrokerConfigs`. Only keys that are set to a new value
 * are checked, so a stored value can always be deleted. Returns null, or the message for INVALID_REQUEST.
 */
export function reconfigurationProblem(
  layers: BrokerLayers,
  level: 'dynamicBroker' | 'dynamicDefault',
  configs: ConfigLayer,
): string | null {
  const before = mergeLayers(layers)
  const after = mergeLayers({ ...layers, [level]: configs })
  for (const name of configs.keys()) {
    if (after.get(name) === before.get(name)) continue
    const problem = valueProblem(name, before, after)
    if (problem !== null) return `Invalid value ${after.get(name)} for configuration ${name}: ${problem}`
  }
  return null
}

function valueProblem(name: string, before: ConfigLayer, after: ConfigLayer): string | null {
  const key = listenerOverride(name)?.name ?? name
  const value = numberOf(after, name)
  if (threadPoolKeys.has(key)) return threadCountProblem(value, numberOf(before, before.has(name) ? name : key))
  const unit = key.endsWith('.ms') ? 'ms' : 'bytes'
  switch (key) {
    case 'max.connections':
    case 'max.connection.creation.rate':
      return rangeProblem(value, 1, Infinity)
    case 'log.cleaner.threads':
      return cleanerThreadsProblem(value, numberOf(before, key)) ?? dedupeBufferProblem(after)
    case 'log.cleaner.dedupe.buffer.size':
      return dedupeBufferProblem(after)
    case 'group.consumer.assignment.interval.ms':
    case 'group.share.assignment.interval.ms':
    case 'group.streams.assignment.interval.ms': {
      const bound = (end: string): number => numberOf(after, key.replace('assignment', `${end}.assignment`))
      return rangeProblem(value, bound('min'), bound('max'))
    }
    case 'log.local.retention.ms':
    case 'log.local.retention.bytes':
      return retentionProblem(value === -1 ? Infinity : value, after, `retention.${unit}`)
    case 'log.remote.copy.lag.ms':
    case 'log.remote.copy.lag.bytes': {
      const usesTotal = numberOf(after, `log.local.retention.${unit}`) === SAME_AS_TOTAL_RETENTION
      return retentionProblem(value, after, usesTotal ? `retention.${unit}` : `local.retention.${unit}`)
    }
    default:
      return null
  }
}

function numberOf(layer: ConfigLayer, name: string): number {
  return Number(brokerText(layer, name))
}

function rangeProblem(value: number, min: number, max: number): string | null {
  if (value < min) return `Value must be at least ${min}`
  return value > max ? `Value must be no more than ${max}` : null
}

function threadCountProblem(count: number, current: number): string | null {
  if (count < Math.floor(current / 2)) return `Value should be at least half the current value ${current}`
  return count > current * 2 ? `Value should not be greater than double the current value ${current}` : null
}

/** Unlike in Kafka, a step to or from 0 is allowed, because 0 pauses compaction. */
function cleanerThreadsProblem(count: number, current: number): string | null {
  return count === 0 || current === 0 ? null : threadCountProblem(count, current)
}

function dedupeBufferProblem(layer: ConfigLayer): string | null {
  const bytesMin = Math.max(1, numberOf(layer, 'log.cleaner.threads')) * dedupeBytesPerThreadMin
  if (numberOf(layer, 'log.cleaner.dedupe.buffer.size') >= bytesMin) return null
  return 'log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread'
}

/** The limit is read through its topic key, which resolves `log.retention.hours` and the other synonyms. */
function retentionProblem(value: number, layer: ConfigLayer, topicKey: string): string | null {
  const limit = Number(topicText(noLayer, layer, topicKey))
  return limit >= 0 && value > limit ? `Value must not exceed log.${topicKey} (${limit})` : null
}
