// Saved plans, in the JSON format of kafka-reassign-partitions, and their check against the cluster. Pure.
// Kafka's tool ignores the two extra fields, `cluster_id` and `current_replicas`, by which a stale plan is recognized.
import { messageOf, printable } from '../../base/log-text.ts'
import { type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import { sharedHost } from '../../metadata/hosts.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { type ClusterState, isReassigning, isUp, type LogDirectoryState, type PartitionState } from '../health/cluster-state.ts'
import { added, hostLookup, type Move, type Plan, type PlannedBroker, summarize } from '../../controller/state/balancer/planner.ts'
import type { DiskSpace } from '../../controller/state/balancer/placement-rules.ts'

export interface SavedMove extends TopicPartition {
  /** Null in a file of Kafka's tool. */
  readonly from: readonly NodeId[] | null
  readonly to: readonly NodeId[]
}

export interface SavedPlan {
  readonly clusterId: string | null
  readonly moves: readonly SavedMove[]
}

export function formatPlanFile({ clusterId, moves }: SavedPlan): string {
  const lines = moves.map(({ topic, partition, from, to }) =>
    JSON.stringify({ topic, partition, replicas: to, log_dirs: to.map(() => 'any'), current_replicas: from }),
  )
  return `{"version":1,"cluster_id":${JSON.stringify(clusterId)},"partitions":[\n${lines.join(',\n')}\n]}\n`
}

export function parsePlanFile(text: string): SavedPlan {
  let file: unknown
  try {
    file = JSON.parse(text)
  } catch (error) {
    if (text.includes('Proposed partition reassignment'))
      throw invalid('it is the whole output of kafka-reassign-partitions --generate; keep only the JSON of the proposed assignment')
    throw invalid(printable(messageOf(error)))
  }
  if (!isObject(file) || !Array.isArray(file['partitions'])) throw invalid('it has no list "partitions"')
  if ((file['version'] ?? 1) !== 1) throw invalid('its "version" is not the number 1')
  const moves = file['partitions'].map(parseMove)
  const names = new Set<string>()
  for (const { topic, partition } of moves) {
    const name = partitionName(topic, partition)
    if (names.has(name)) throw invalid(`it lists ${name} twice`)
    names.add(name)
  }
  return { clusterId: typeof file['cluster_id'] === 'string' ? file['cluster_id'] : null, moves }
}

/** The moves of a saved plan that are still to start. Those that are complete or under way are left out; any other change is refused. */
export function remainingPlan(saved: SavedPlan, state: ClusterState): Plan {
  if (saved.clusterId !== null && saved.clusterId !== state.clusterId)
    throw new AdminError('INCONSISTENT_CLUSTER_ID', `The plan is for cluster ${saved.clusterId}, but this is cluster ${state.clusterId}.`)
  const brokers = plannedBrokers(state)
  const hostOf = hostLookup(brokers)
  const partitions = new Map(state.partitions.map((it) => [partitionName(it.topic, it.partition), it]))
  const moves = saved.moves.flatMap(({ topic, partition, from, to }): Move[] => {
    const name = partitionName(topic, partition)
    const current = partitions.get(name)
    if (current === undefined) throw stale(`partition ${name} does not exist`)
    if (targetOf(current).join() === to.join()) return []
    if (isReassigning(current)) throw stale(`${name} is being reassigned to ${targetOf(current).join()}`)
    // The order is not compared, because cancelling a reassignment can change it.
    if (from !== null && !isSameSet(from, current.replicas))
      throw stale(`the replicas of ${name} have changed from ${from.join()} to ${current.replicas.join()}`)
    const shared = sharedHost(to, hostOf)
    if (shared !== null) throw stale(`it puts ${name} on ${shared}`)
    const adding = added(current.replicas, to)
    if (adding.length > 0 && current.leader < 0) throw stale(`${name} has no leader to copy from`)
    for (const id of adding) {
      const broker = brokers.find((it) => it.id === id)
      if (broker?.isUp !== true) throw stale(`broker ${id}, a target of ${name}, is not running`)
      if (broker.isCordoned)
        throw stale(`broker ${id}, a target of ${name}, has no log directory that takes new replicas, or is in maintenance`)
    }
    return [{ topic, partition, from: current.replicas, to, bytes: current.bytes * adding.length }]
  })
  const plan = summarize(
    brokers,
    state.partitions.map((it) => ({ ...it, replicas: targetOf(it) })),
    moves,
  )
  for (const { id, before, after } of plan.brokers) {
    const [needed, free] = [after.bytes - before.bytes, brokers.find((it) => it.id === id)?.space?.freeBytes ?? Infinity]
    if (needed > free) throw stale(`broker ${id} needs ${needed} bytes of disk space, and has ${free}`)
  }
  return plan
}

export function isSameSet(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && added(a, b).length === 0
}

/** The replicas after the ongoing reassignment, if any. */
export function targetOf({ replicas, removing }: Pick<PartitionState, 'replicas' | 'removing'>): readonly NodeId[] {
  return added(removing, replicas)
}

export function plannedBrokers({ brokers, hosts }: ClusterState): readonly PlannedBroker[] {
  return brokers.map((it) => ({
    id: it.id,
    host: hosts?.get(it.id) ?? it.id,
    rack: it.rack,
    isUp: isUp(it),
    isCordoned: isUp(it) && (it.inMaintenance === true || it.directories.every((directory) => directory.isCordoned || directory.isOffline)),
    space: spaceOf(it.directories),
  }))
}

/** Directories that report the same figures count once, because they probably share a file system. */
function spaceOf(directories: readonly LogDirectoryState[]): DiskSpace | undefined {
  const usable = directories.flatMap(({ space, isCordoned, isFull }) =>
    space === undefined || isCordoned ? [] : [isFull === true ? { ...space, freeBytes: 0 } : space],
  )
  const disks = [...new Map(usable.map((it) => [`${it.totalBytes} ${it.freeBytes}`, it])).values()]
  if (disks.length === 0) return undefined
  return disks.reduce((a, b) => ({ totalBytes: a.totalBytes + b.totalBytes, freeBytes: a.freeBytes + b.freeBytes }))
}

function parseMove(entry: unknown, index: number): SavedMove {
  const at = `entry ${index + 1} of "partitions"`
  if (!isObject(entry)) throw invalid(`${at} is not an object`)
  const { topic, partition, replicas, log_dirs: directories = [], current_replicas: from = null } = entry
  if (typeof topic !== 'string' || !isId(partition)) throw invalid(`${at} needs a "topic" and a "partition" number`)
  if (!isReplicaList(replicas) || (from !== null && !isReplicaList(from))) throw invalid(`${at} needs "replicas" with distinct broker ids`)
  if (!Array.isArray(directories) || directories.some((it) => it !== 'any'))
    throw invalid(`${at} names a log directory; use "odradek node move-replicas" to move replicas between directories`)
  return { topic, partition, from, to: replicas }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 2 ** 31
}

function isReplicaList(value: unknown): value is readonly NodeId[] {
  return Array.isArray(value) && value.length > 0 && value.every(isId) && new Set(value).size === value.length
}

function invalid(reason: string): AdminError {
  return new AdminError('INVALID_REQUEST', `The plan file is not valid: ${reason}.`)
}

function stale(reason: string): AdminError {
  return new AdminError(
    'INVALID_REPLICA_ASSIGNMENT',
    `The plan is stale: ${reason}. Nothing was changed. Create a new plan with "odradek rebalance plan".`,
  )
}
