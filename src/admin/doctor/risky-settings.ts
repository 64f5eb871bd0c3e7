import type { NodeId } from '../../base/units.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import {
  coordinatorReplicationSettings,
  defaultReplicationSetting,
  type ReplicationSetting,
  replicaShortage,
} from '../../protocol/replication-settings.ts'
import { abbreviated } from '../abbreviated.ts'
import type { Finding } from './findings.ts'

export interface TopicSettings {
  readonly name: string
  /** The lowest of its partitions. */
  readonly replicationFactor: number
  /** Empty if the client may not describe them. */
  readonly configs: ReadonlyMap<string, string>
}

export interface ClusterSettings {
  readonly liveBrokers: number
  /** The brokers whose settings could be read. */
  readonly brokers: ReadonlyMap<NodeId, ReadonlyMap<string, string>>
  readonly topics: readonly TopicSettings[]
}

/** Finds settings that lose acknowledged records or stop clients. */
export function riskySettings(cluster: ClusterSettings): readonly Finding[] {
  return [...brokerRisks(cluster), ...topicRisks(cluster)]
}

function* brokerRisks({ liveBrokers, brokers, topics }: ClusterSettings): Iterable<Finding> {
  function* risk(
    level: Finding['level'],
    code: string,
    applies: (valueOf: (key: string) => number) => boolean,
    text: string,
    remedy: string,
  ) {
    const ids = [...brokers].flatMap(([id, configs]) => (applies((key) => Number(configs.get(key))) ? [String(id)] : []))
    const message = `On broker${ids.length === 1 ? '' : 's'} ${abbreviated(ids)}, ${text}.`
    if (ids.length > 0) yield { level, code, brokerId: null, message, remedy }
  }
  function shortage(level: Finding['level'], code: string, setting: ReplicationSetting) {
    const { cause, remedy } = replicaShortage(setting, liveBrokers, 'live brokers')
    return risk(level, code, (of) => of(setting.key) > liveBrokers, cause, remedy)
  }
  for (const [name, setting] of coordinatorReplicationSettings) {
    // Many clusters use neither transactions nor share groups.
    const level = name === OFFSETS_TOPIC ? 'problem' : 'warning'
    if (!topics.some((it) => it.name === name)) yield* shortage(level, 'internal-topic', setting)
  }
  yield* shortage('warning', 'default-replication-factor', defaultReplicationSetting)
}

function* topicRisks({ liveBrokers, topics }: ClusterSettings): Iterable<Finding> {
  function* risk(
    code: string,
    applies: (topic: TopicSettings, minIsr: number) => boolean,
    text: string,
    remedy: string,
  ): Iterable<Finding> {
    const names = topics.filter((it) => applies(it, Number(it.configs.get('min.insync.replicas')))).map(({ name }) => name)
    if (names.length > 0) yield { level: 'warning', code, brokerId: null, message: `Topics ${text}: ${abbreviated(names)}.`, remedy }
  }
  yield* risk(
    'min-isr-one',
    (it, minIsr) => it.replicationFactor >= 3 && minIsr === 1,
    'with 3 or more replicas and min.insync.replicas=1 may acknowledge a record that only one broker has',
    'Set min.insync.replicas=2 on these topics.',
  )
  yield* risk(
    'min-isr-all',
    (it, minIsr) => it.replicationFactor > 1 && minIsr >= it.replicationFactor,
    'whose min.insync.replicas requires every replica reject acks=all writes while one broker restarts',
    'Use 3 replicas with min.insync.replicas=2.',
  )
  yield* risk(
    'single-replica',
    (it) => it.replicationFactor === 1 && liveBrokers > 1,
    'with one replica are unavailable while their broker restarts, and are lost with its disk',
    'Reassign their partitions to more replicas.',
  )
  yield* risk(
    'unclean-election',
    (it) => it.replicationFactor > 1 && it.configs.get('unclean.leader.election.enable') === 'true',
    'with unclean leader election can lose acknowledged records',
    'Set unclean.leader.election.enable=false on these topics.',
  )
}
