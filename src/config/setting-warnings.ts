import type { ReportProblem } from './addresses.ts'
import { warnAboutGroups } from './group-configs.ts'
import type { ServerValues } from './server-values.ts'
import { unusedZooKeeperTlsKeys } from './zookeeper-configs.ts'

/** Warns about settings that Kafka starts with, but that do not do what an operator would expect. */
export function warnAboutSettings(values: ServerValues, warn: ReportProblem): void {
  const session = values.number('broker.session.timeout.ms')
  if (values.number('broker.heartbeat.interval.ms') * 2 > session) {
    warn('broker.heartbeat.interval.ms', `should be at most half of broker.session.timeout.ms (${session}), or healthy brokers get fenced`)
  }
  warnAboutGroups(values, warn)
  for (const name of unusedZooKeeperTlsKeys(values)) {
    warn(name, 'has no effect: zookeeper.ssl.client.enable is false, so ZooKeeper traffic is not encrypted')
  }
}

/** The warning for an unused key that an operator may rely on. Other unused keys share one warning. */
export function unusedKeyWarning(name: string, value: string): string | undefined {
  if (value === '') return undefined
  switch (name) {
    case 'create.topic.policy.class.name':
      return `names ${value}, but Java classes cannot be loaded; the policy is not enforced, so any valid topic can be created`
    case 'alter.config.policy.class.name':
      return `names ${value}, but Java classes cannot be loaded; the policy is not enforced, so any valid configuration change is accepted`
    case 'log.local.retention.ms':
    case 'log.local.retention.bytes':
      return value === '-2' ? undefined : `has no effect without tiered storage; ${name.replace('local.', '')} limits the local log`
    default:
      return undefined
  }
}
