import { safeReplicationFactor } from './default-min-isr.ts'

type Properties = Readonly<Record<string, number>>

/**
 * The defaults that `odradek dev` and `startCluster()` share, so that nothing waits for a timeout when a topic is created or a
 * consumer starts or stops. `given` holds the user's own properties, which the caller applies afterwards.
 */
export function developmentPreset(brokers: number, given: Readonly<Record<string, unknown>>): Properties {
  const replicas = Math.min(safeReplicationFactor, brokers)
  const preset: Record<string, number> = {
    ...(replicas < safeReplicationFactor && smallClusterFactors(replicas)),
    // The first share group waits until all partitions of this topic are created.
    'share.coordinator.state.topic.num.partitions': replicas,
    'group.initial.rebalance.delay.ms': 0,
    'group.streams.initial.rebalance.delay.ms': 0,
    'group.min.session.timeout.ms': 100,
    'group.consumer.min.session.timeout.ms': 1000,
    'odradek.group.disconnect.timeout.ms': 1000,
    // kafkajs waits for its idle fetch, 5 s by default, before it disconnects or rejoins its group.
    'odradek.fetch.idle.max.wait.ms': 500,
  }
  // These protocols deliver assignments in heartbeat responses. The intervals stay within the user's lower bounds.
  for (const prefix of ['group.consumer', 'group.share', 'group.streams']) {
    const minimumOf = (name: string): number => Number(given[`${prefix}.min.${name}`]) || 0
    preset[`${prefix}.min.heartbeat.interval.ms`] = 100
    preset[`${prefix}.heartbeat.interval.ms`] = Math.max(500, minimumOf('heartbeat.interval.ms'))
    preset[`${prefix}.assignment.interval.ms`] = minimumOf('assignment.interval.ms')
  }
  return preset
}

/** The controller would choose the same factors, but only after waiting for further brokers. */
function smallClusterFactors(brokers: number): Properties {
  return {
    'default.replication.factor': brokers,
    'offsets.topic.replication.factor': brokers,
    'transaction.state.log.replication.factor': brokers,
    'share.coordinator.state.topic.replication.factor': brokers,
  }
}
