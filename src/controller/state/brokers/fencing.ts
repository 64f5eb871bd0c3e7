import { assert } from '../../../base/assert.ts'
import { type Millis, NO_NODE, type NodeId } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { directoryOf, isInIsrOrElr, NO_LEADER_CHANGE, type PartitionImage } from '../../../metadata/partition-image.ts'
import { partitionChange, type PartitionTarget } from '../partitions/partition-change.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { changeContext, type ControllerState, partitionsAt, type RecordBatch, uncleanElectionAllowed } from '../state.ts'

/**
 * Fencing is safe even if the broker is alive. The next leader comes from the committed ISR, so it has all acknowledged records. The old
 * leader cannot change the ISR, because AlterPartition checks the epoch. The broker is unfenced only after it replays these records.
 */
export function fenceBroker(state: ControllerState, broker: BrokerImage, out: RecordBatch): void {
  leaveIsrs(state, broker.id, state.failover.begin(broker.id), out)
  out.add('brokerRegistrationChange', { brokerId: broker.id, brokerEpoch: broker.epoch, fenced: 1 })
  state.sessions.setFenceOffset(broker.id, state.nextOffset + out.size - 1)
}

/** Unfences the broker and retries the election of every leaderless partition. */
export function unfenceBroker(state: ControllerState, broker: BrokerImage, out: RecordBatch): void {
  out.add('brokerRegistrationChange', { brokerId: broker.id, brokerEpoch: broker.epoch, fenced: -1 })
  state.fitness.stalls.onUnfenced(broker)
  retryElections(state, state.failover.beginElections(), out, broker.id)
}

function retryElections(state: ControllerState, partitions: Iterable<PartitionKey>, out: RecordBatch, unfenced = NO_NODE): void {
  const isActive = (id: NodeId): boolean => id === unfenced || state.image.brokers.isActive(id)
  for (const key of partitions) change(state, key, isActive, () => ({}), out)
}

/** Moves leadership first. The broker keeps serving requests until the other brokers have seen the change. */
export function beginControlledShutdown(state: ControllerState, broker: BrokerImage, out: RecordBatch): void {
  leaveIsrs(state, broker.id, state.failover.begin(broker.id), out)
  out.add('brokerRegistrationChange', { brokerId: broker.id, brokerEpoch: broker.epoch, inControlledShutdown: 1 })
}

/** Writes the next slice of a large fencing, unfencing or controlled shutdown. */
export function continueFailover(state: ControllerState, now: Millis, out: RecordBatch): void {
  const slice = state.failover.nextSlice(now)
  if (slice === null) return
  if (slice.broker === NO_NODE) return retryElections(state, slice.partitions, out)
  leaveIsrs(state, slice.broker, slice.partitions, out)
  if (out.size === 0) return
  const lastOffset = state.nextOffset + out.size - 1
  if (state.image.brokers.byId(slice.broker)?.fenced === true) state.sessions.setFenceOffset(slice.broker, lastOffset)
  else state.sessions.setShutdownOffset(slice.broker, lastOffset)
}

/**
 * Removes a broker from the ISR and leadership of the partitions. With ELR enabled, it joins the ELR if the ISR falls below min ISR.
 * Without ELR, the last ISR member stays in the ISR. Either way, a partition with no other candidate is leaderless until a replica with all
 * acknowledged records returns.
 */
function leaveIsrs(
  state: ControllerState,
  broker: NodeId,
  partitions: Iterable<PartitionKey>,
  out: RecordBatch,
  restarted = NO_NODE,
): void {
  const isActive = (id: NodeId): boolean => id !== broker && state.image.brokers.isActive(id)
  for (const key of partitions)
    change(state, key, isActive, (partition) => ({ isr: partition.isr.filter((id) => id !== broker), restarted }), out)
}

/** Like `leaveIsrs`, for a registration that ends. */
export function removeFromIsrs(state: ControllerState, broker: NodeId, partitions: Iterable<PartitionKey>, out: RecordBatch): void {
  leaveIsrs(state, broker, partitions, out, broker)
}

/**
 * Removes a broker that may have lost data from the ISR, the ELR and leadership (the unclean case of
 * ReplicationControlManager.handleBrokerShutdown). Without ELR the last ISR member stays in the ISR, but leads again only if its log
 * is the most complete.
 */
export function removeAfterDataLoss(
  state: ControllerState,
  broker: NodeId,
  partitions: readonly PartitionKey[],
  isFlushed: (partition: PartitionKey) => boolean,
  out: RecordBatch,
): void {
  const isActive = (id: NodeId): boolean => id !== broker && state.image.brokers.isActive(id)
  const target = (it: PartitionImage): PartitionTarget => ({
    isr: it.isr.filter((id) => id !== broker),
    lossy: [broker],
    isFlushed: isFlushed(it),
  })
  for (const key of partitions) change(state, key, isActive, target, out)
}

/** The partitions that have the broker in their ISR, ELR or `lastIsr`. */
export function partitionsRelyingOn(state: ControllerState, broker: NodeId): readonly PartitionKey[] {
  const others = [...partitionsAt(state, state.index.inLastIsrOf(broker))].filter((it) => !isInIsrOrElr(it.partition, broker))
  return [...state.index.inIsrOf(broker), ...state.index.inElrOf(broker), ...others.map((it) => it.key)]
}

/**
 * Removes the replicas in failed directories from the ISR, the ELR and leadership (ReplicationControlManager.handleDirectoriesOffline).
 * The leader epoch is bumped even if the leader stays, because earlier fetches say nothing about the data the replica has now. Kafka does
 * not bump it, so an in-flight fetch can return such a replica to the ISR.
 */
export function removeFromDirectories(state: ControllerState, broker: NodeId, directories: readonly string[], out: RecordBatch): void {
  const isActive = (id: NodeId): boolean => id !== broker && state.image.brokers.isActive(id)
  const target = ({ isr }: PartitionImage): PartitionTarget => ({
    isr: isr.filter((id) => id !== broker),
    lossy: [broker],
    bumpEpoch: true,
  })
  for (const key of inDirectories(state, broker, directories)) change(state, key, isActive, target, out)
}

/** The partitions whose replica on the broker is in one of the directories. A full scan is acceptable because directories rarely fail. */
function* inDirectories(state: ControllerState, broker: NodeId, directories: readonly string[]): Iterable<PartitionKey> {
  for (const topic of state.image.topics.all()) {
    for (const partition of topic.partitions) {
      const directory = partition === undefined ? undefined : directoryOf(partition, broker)
      if (partition === undefined || directory === undefined || !directories.includes(directory)) continue
      yield { topicId: topic.id, partition: partition.partition }
    }
  }
}

function change(
  state: ControllerState,
  { topicId, partition: at }: PartitionKey,
  isActive: (id: NodeId) => boolean,
  target: (partition: PartitionImage) => PartitionTarget,
  out: RecordBatch,
): void {
  const topic = state.image.topics.byId(topicId)
  const partition = topic?.partitions[at]
  assert(topic !== undefined && partition !== undefined, `partition ${at} of ${topicId} is in the index, not in the image`)
  const election = uncleanElectionAllowed(state, topic) ? 'unclean' : 'online'
  const context = changeContext(state, topic, partition, isActive)
  const recentlyInSync = state.shrinks.inSync(partition)
  const draft = partitionChange(partition, { election, recentlyInSync, ...target(partition) }, context)
  if (draft === null) return
  out.add('partitionChange', draft)
  const leader = draft.leader === NO_LEADER_CHANGE ? partition.leader : (draft.leader ?? NO_NODE)
  if (context.tracksLastIsr && partition.leader !== NO_NODE && partition.isr.includes(leader))
    state.shrinks.add(partition, leader, recentlyInSync)
}
