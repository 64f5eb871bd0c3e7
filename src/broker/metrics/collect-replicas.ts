import type { TimeSlices } from '../../base/time-slices.ts'
import { logFamilies } from '../../base/metrics/families/logs.ts'
import { replicaFamilies as families } from '../../base/metrics/families/replicas.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import { copyingReplicas } from '../../metadata/partition-image.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'

type Context = Pick<BrokerContext, 'config' | 'view' | 'settings'>

/** A partition's replication as its leader sees it. The flags are 0 or 1. */
interface LeaderState {
  readonly isr: number
  readonly replicationFactor: number
  readonly underReplicated: number
  readonly underMinIsr: number
  readonly atMinIsr: number
  readonly reassigning: number
}

const notLeader: LeaderState = { isr: 0, replicationFactor: 0, underReplicated: 0, underMinIsr: 0, atMinIsr: 0, reassigning: 0 }
const summedFlags = ['underReplicated', 'underMinIsr', 'atMinIsr', 'reassigning'] as const

/** Adds the series of each replica, and their sums. */
export async function collectReplicas(writer: MetricWriter, context: Context, replicas: ReplicaManager, slices: TimeSlices): Promise<void> {
  const sums = { partitions: 0, leaders: 0, underReplicated: 0, underMinIsr: 0, atMinIsr: 0, reassigning: 0 }
  let maxLag = 0
  let unreadable = 0
  // A copy, because a replica that is reopened during a yield would otherwise be listed twice.
  for (const hosted of Array.from(replicas.hosted.all())) {
    if (slices.isOver) await slices.next()
    if (hosted.replica.role === 'none') continue
    const state = leaderStateOf(context, hosted)
    sums.partitions += 1
    if (hosted.isLeader) sums.leaders += 1
    for (const flag of summedFlags) sums[flag] += state[flag]
    maxLag = Math.max(maxLag, hosted.followerLag ?? 0)
    if (hosted.log.corruption !== null) unreadable += 1
    addPartition(writer, hosted, state)
  }
  for (const sum of ['partitions', 'leaders', ...summedFlags] as const) writer.add(families[sum], sums[sum])
  writer.add(families.maxLag, maxLag, labels({ clientId: 'Replica' }))
  writer.add(families.isrShrinks, replicas.isrChanges.shrunk)
  writer.add(families.isrExpands, replicas.isrChanges.expanded)
  writer.add(families.failedIsrUpdates, replicas.proposals.failures)
  writer.add(logFamilies.corruptReplicas, replicas.corruptReplicas.found)
  writer.add(logFamilies.unreadableReplicas, unreadable)
  const setAside = replicas.setAside.list()
  writer.add(logFamilies.setAsideLogs, replicas.setAside.undecided(setAside).filter((it) => !it.isWarning).length)
  writer.add(
    logFamilies.setAsideBytes,
    setAside.reduce((sum, it) => sum + it.sizeBytes, 0),
  )
}

/** Call it only after the broker has started. Until then, replicas are closed without being offline. */
export async function collectOfflineReplicas(
  writer: MetricWriter,
  { view, config }: Context,
  { hosted }: ReplicaManager,
  slices: TimeSlices,
): Promise<void> {
  let offline = 0
  for (const { id, partitions } of view.image.topics.all()) {
    partitions.forEach((state, index) => {
      if (state?.replicas.includes(config.nodeId) === true && hosted.peek(id, index) === undefined) offline += 1
    })
    if (slices.isOver) await slices.next()
  }
  writer.add(families.offlineReplicas, offline)
}

function leaderStateOf({ view, settings }: Context, hosted: HostedPartition): LeaderState {
  const state = hosted.isLeader ? view.image.partition(hosted.topicId, hosted.partition) : undefined
  if (state === undefined) return notLeader
  const { replicas, addingReplicas, removingReplicas } = state
  const isr = hosted.replica.isr.length
  // As in Kafka, a replica that a reassignment is still filling does not make the partition under-replicated.
  const replicationFactor = replicas.length - addingReplicas.length
  const minIsr = Math.min(settings.minIsrOf(hosted.topic, state), replicas.length - copyingReplicas(state).length)
  return {
    isr,
    replicationFactor,
    underReplicated: Number(isr < replicationFactor),
    underMinIsr: Number(isr < minIsr),
    atMinIsr: Number(isr === minIsr),
    reassigning: Number(addingReplicas.length + removingReplicas.length > 0),
  }
}

function addPartition(writer: MetricWriter, { topic, partition, log, replica, followerLag }: HostedPartition, state: LeaderState): void {
  const pairs = labels({ topic, partition })
  writer.add(families.partitionUnderReplicated, state.underReplicated, pairs)
  writer.add(families.partitionUnderMinIsr, state.underMinIsr, pairs)
  writer.add(families.partitionAtMinIsr, state.atMinIsr, pairs)
  writer.add(families.partitionIsr, state.isr, pairs)
  writer.add(families.partitionReplicas, state.replicationFactor, pairs)
  writer.add(families.partitionStableLag, Math.max(0, replica.highWatermark - log.lastStableOffset(replica.highWatermark)), pairs)
  writer.add(logFamilies.size, log.sizeBytes, pairs)
  writer.add(logFamilies.startOffset, log.logStartOffset, pairs)
  writer.add(logFamilies.endOffset, log.logEndOffset, pairs)
  writer.add(logFamilies.segments, log.segmentCount, pairs)
  if (followerLag === null) return
  writer.add(families.followerLag, followerLag, labels({ clientId: `ReplicaFetcherThread-0-${replica.leader}`, topic, partition }))
}
