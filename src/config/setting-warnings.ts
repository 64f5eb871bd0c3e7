import { warnAboutGroups } from './group-configs.ts'
import type { ConfigProblem, ReportProblem } from './primitives.ts'
import { warnAboutSharePartitions } from './share-partition-configs.ts'
import { type Addresses, isNonRoutable } from './listeners.ts'
import { replicaSelectorProblem } from './replica-selector.ts'
import type { ServerValues } from './server-values.ts'
import { warnAboutStreamsGroups } from './streams-group-configs.ts'
import { unusedZooKeeperTlsKeys } from './zookeeper-configs.ts'
import { warnAboutTieredStorage } from './tiered-storage-configs.ts'

/** Warns about settings that Kafka starts with, but that do not do what an operator would expect. */
export function warnAboutSettings(values: ServerValues, addresses: Addresses, warn: ReportProblem): void {
  const session = values.number('broker.session.timeout.ms')
  if (values.number('broker.heartbeat.interval.ms') * 2 > session) {
    warn('broker.heartbeat.interval.ms', `should be at most half of broker.session.timeout.ms (${session}), or healthy brokers get fenced`)
  }
  const selectorProblem = replicaSelectorProblem(values.layer)
  if (selectorProblem !== null) warn('replica.selector.class', selectorProblem, 'java-plugin')
  warnAboutAddresses(values, addresses, warn)
  warnAboutGroups(values, warn)
  warnAboutStreamsGroups(values, warn)
  warnAboutSharePartitions(values, warn)
  warnAboutTieredStorage(values, warn)
  for (const name of unusedZooKeeperTlsKeys(values)) {
    warn(name, 'has no effect: zookeeper.ssl.client.enable is false, so ZooKeeper traffic is not encrypted')
  }
}

function warnAboutAddresses(values: ServerValues, addresses: Addresses, warn: ReportProblem): void {
  const votersName = 'controller.quorum.voters'
  const { voters, advertised } = addresses
  if (voters.length > 0 && voters.length < values.list(votersName).length) {
    warn(votersName, 'lists a node id more than once; only its last address is used, so the quorum has fewer voters than entries')
  }
  const onlyLocal = (host: string): string => `has the nonroutable address ${host}, which works only on this machine; use a routable host`
  const voter = voters.find((it) => isNonRoutable(it.host))
  if (voter !== undefined) warn(votersName, onlyLocal(voter.host))
  const listener = advertised.find((it) => isNonRoutable(it.host))
  if (listener !== undefined) warn('advertised.listeners', onlyLocal(listener.host))
}

/** The warning for an unused key that an operator may rely on. Other unused keys share one warning. */
export function unusedKeyWarning(name: string, value: string): Pick<ConfigProblem, 'message' | 'reason'> | undefined {
  if (value === '') return undefined
  const plugin = (consequence: string) =>
    ({ message: `names ${value}, but Java classes cannot be loaded; ${consequence}`, reason: 'java-plugin' }) as const
  switch (name) {
    case 'create.topic.policy.class.name':
      return plugin('the policy is not enforced, so any valid topic can be created')
    case 'alter.config.policy.class.name':
      return plugin('the policy is not enforced, so any valid configuration change is accepted')
    case 'delegation.token.secret.key':
      return { message: 'has no effect: delegation tokens are not supported, so none can be created or used to log in; use SCRAM users' }
    case 'client.quota.callback.class':
      return plugin('only the quotas that are set with "odradek quota" are enforced')
    case 'group.streams.topology.description.plugin.class':
      return plugin('topology descriptions are not stored')
    case 'group.share.dlq.manager.class.name':
      return plugin('the broker itself writes to dead-letter topics')
    default:
      return undefined
  }
}
