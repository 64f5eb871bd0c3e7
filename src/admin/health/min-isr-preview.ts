// The consequences of another cluster-wide min.insync.replicas, for producers and for a roll.
import { type NodeId, partitionName } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import { type HealthState, isUp, type PartitionState } from './cluster-state.ts'
import { minIsrOf, rollObstacles, type StopObstacle } from './evaluate.ts'
import { readRollState } from './read-state.ts'

export interface MinIsrPreview {
  /** The partitions that would stop accepting writes with acks=all. */
  readonly blocked: readonly string[]
  stopObstacles(id: NodeId): readonly StopObstacle[]
}

export async function previewMinIsr(client: AdminClient, value: number): Promise<MinIsrPreview> {
  const before = await readRollState(client)
  const topics = [...before.minIsr.keys()].map((name) => ({ type: 'topic' as const, name }))
  const described = await describeConfigs(client, topics, { keys: ['min.insync.replicas'], ignoreMissing: true })
  const affected = described.filter((it) => it.configs[0]?.source !== 'DYNAMIC_TOPIC_CONFIG')
  const after = { ...before, minIsr: new Map([...before.minIsr, ...affected.map((it) => [it.name, value] as const)]) }
  // A broker that has just died is listed in ISRs until its session expires.
  const up = new Set(before.brokers.filter(isUp).map((it) => it.id))
  const isWritable = (state: HealthState, it: PartitionState): boolean => it.isr.filter((id) => up.has(id)).length >= minIsrOf(state, it)
  const blocked = before.partitions.filter((it) => isWritable(before, it) && !isWritable(after, it))
  return { blocked: blocked.map((it) => partitionName(it.topic, it.partition)), stopObstacles: (id) => rollObstacles(after, id) }
}
