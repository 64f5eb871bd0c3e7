import { checkAuthorizer } from './authorizer-configs.ts'
import { CORDONED_LOG_DIRS, cordonedLogDirsProblem } from './cordoned-log-dirs.ts'
import { checkGroups } from './group-configs.ts'
import { connectionsProblem, parseHostPort } from './listeners.ts'
import { objectStoreProblems } from './object-store-settings.ts'
import { nodeRegistrySettings } from './schema-registry-settings.ts'
import type { ReportProblem } from './primitives.ts'
import type { ServerValues } from './server-values.ts'
import { asNumber } from './values.ts'
import { checkZooKeeper } from './zookeeper-configs.ts'
import { checkTieredStorage } from './tiered-storage-configs.ts'
import { memoryLimitKey } from './memory-plan.ts'

/** Checks constraints between keys (KafkaConfig.validateValues), and rejects unsupported settings that are unsafe to ignore. */
export function crossCheck(values: ServerValues, report: ReportProblem): void {
  checkTimes(values, report)
  checkReplication(values, report)
  checkLimits(values, report)
  checkHttpListener(values, report, 'odradek.http.listener', 9644)
  checkHttpListener(values, report, 'odradek.schema.registry.listener', 8081, [values.text('odradek.http.listener') ?? ''])
  checkRegistrySecurity(values, report)
  checkMetricsPasswords(values, report)
  for (const { name, message } of objectStoreProblems(values.layer)) report(name, message)
  nodeRegistrySettings(values.layer, report)
  checkGroups(values, report)
  checkZooKeeper(values, report)
  checkAuthorizer(values.layer, report)
  checkTieredStorage(values, report)
}

function checkTimes(values: ServerValues, report: ReportProblem): void {
  atLeast(values, ['log.roll.ms', 'log.roll.hours'], 1, report)
  atLeast(values, ['log.roll.jitter.ms', 'log.roll.jitter.hours'], 0, report)
  const retention = values.first(['log.retention.ms', 'log.retention.minutes', 'log.retention.hours'])
  if (retention !== undefined && asNumber(retention.value) === 0) report(retention.name, 'is 0; it must be -1 (unlimited) or at least 1')
}

function atLeast(values: ServerValues, names: readonly string[], min: number, report: ReportProblem): void {
  const found = values.first(names)
  if (found !== undefined && asNumber(found.value) < min) report(found.name, `must be at least ${min}`)
}

function checkReplication(values: ServerValues, report: ReportProblem): void {
  const waitMax = values.number('replica.fetch.wait.max.ms')
  if (values.number('replica.socket.timeout.ms') < waitMax) {
    report('replica.socket.timeout.ms', `must be at least replica.fetch.wait.max.ms (${waitMax}) to prevent unnecessary socket timeouts`)
  }
  if (waitMax > values.number('replica.lag.time.max.ms')) {
    report('replica.fetch.wait.max.ms', 'must not be greater than replica.lag.time.max.ms, or idle followers drop out of the ISR')
  }
}

/** Kafka checks these only on a broker. They have no effect on a node that is only a controller. */
export function checkBrokerLogs(values: ServerValues, report: ReportProblem): void {
  if (values.number('log.cleaner.min.compaction.lag.ms') > values.number('log.cleaner.max.compaction.lag.ms')) {
    report('log.cleaner.min.compaction.lag.ms', 'must not be greater than log.cleaner.max.compaction.lag.ms')
  }
  const logDirs = values.list(values.list('log.dirs').length > 0 ? 'log.dirs' : 'log.dir')
  const problem = cordonedLogDirsProblem(values.layer.get(CORDONED_LOG_DIRS), logDirs)
  if (problem !== null) report(CORDONED_LOG_DIRS, problem)
}

function checkHttpListener(
  values: ServerValues,
  report: ReportProblem,
  name: string,
  usualPort: number,
  others: readonly string[] = [],
): void {
  const text = values.text(name) ?? ''
  if (text === '') return
  const address = parseHostPort(text)
  if (address === undefined)
    return report(name, `'${text}' is not host:port; use 127.0.0.1:${usualPort}, or :${usualPort} for all interfaces`)
  const overlaps = (host: string): boolean => host === address.host || [host, address.host].some((it) => ['', '0.0.0.0', '::'].includes(it))
  for (const listener of [...values.list('listeners'), ...others]) {
    const other = parseHostPort(listener.replace(/^.*:\/\//, ''))
    if (other !== undefined && other.port !== 0 && other.port === address.port && overlaps(other.host))
      report(name, `has the same port as the listener ${listener}; choose another port`)
  }
}

/** The message omits the value, which may be the password itself. */
function checkMetricsPasswords(values: ServerValues, report: ReportProblem): void {
  const name = 'odradek.metrics.password.sha256'
  if (!values.list(name).every((it) => /^[\da-f]{64}$/i.test(it)))
    report(name, 'must list SHA-256 digests of 64 hexadecimal digits; compute one with: printf %s "$PASSWORD" | sha256sum')
}

function checkRegistrySecurity(values: ServerValues, report: ReportProblem): void {
  const name = 'odradek.schema.registry.security.listener.name'
  const given = values.text(name)?.toUpperCase() ?? ''
  const namesIn = (key: string): string[] => values.list(key).map((it) => it.replace(/:\/\/.*/, '').toUpperCase())
  const names = namesIn('listeners').filter((it) => !namesIn('controller.listener.names').includes(it))
  if (given !== '' && names.length > 0 && !names.includes(given)) report(name, `is not a broker listener; use ${names.join(' or ')}`)
}

function checkLimits(values: ServerValues, report: ReportProblem): void {
  const queued = values.number('queued.max.request.bytes')
  const request = values.number('socket.request.max.bytes')
  // Under a memory limit, a budget that fits can be smaller. One request at a time may exceed it.
  if (queued > 0 && queued < request && values.number(memoryLimitKey) === 0)
    report('queued.max.request.bytes', `must be at least socket.request.max.bytes (${request}), or -1 for no limit`)
  const problem = connectionsProblem(values.number('max.connections.per.ip'), values.text('max.connections.per.ip.overrides') ?? '')
  if (problem !== null) report(...problem)
  if (values.list('log.dirs').length === 0 && values.list('log.dir').length === 0)
    report('log.dirs', 'is empty; list at least one directory')
}
