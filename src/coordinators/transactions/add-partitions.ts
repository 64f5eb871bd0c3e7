import { ErrorCode } from '../../protocol/errors.ts'
import { internalTopics, OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import type { AddOffsetsCommand, AddPartitionsCommand, ProducerRequest, TopicPartitions, TransactionReply } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { epochBumpVersion, isPrepared, type TransactionMetadata, transition } from './metadata.ts'
import { errorReply, type Outcome, partitionsReply, rejected, waitForMarkers } from './replies.ts'

/** Brokers send this version or later. They add partitions only for producers that use transaction version 2. */
const brokerVersionMin = 4

/** AddPartitionsToTxn adds all of its partitions or none. With `verifyOnly`, it reports which of them are in the transaction. */
export function addPartitionsToTxn(
  deps: TransactionsDeps,
  current: TransactionMetadata | undefined,
  command: AddPartitionsCommand,
): Outcome {
  const isFromBroker = command.version >= brokerVersionMin
  if (command.verifyOnly) return verify(current, command)
  if (command.topics.some(({ topic }) => deps.isFenced(topic))) return fencedTopicOutcome(deps, command)
  return add(deps, current, command, { topics: command.topics, clientTransactionVersion: isFromBroker ? epochBumpVersion : 0 })
}

/** A fenced topic cannot join a transaction, because the marker would be missing on the other site. */
function fencedTopicOutcome(deps: TransactionsDeps, command: AddPartitionsCommand): Outcome {
  if (deps.isRedirecting()) return rejected(command, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const errorOf = (topic: string): ErrorCode => (deps.isFenced(topic) ? ErrorCode.POLICY_VIOLATION : ErrorCode.OPERATION_NOT_ATTEMPTED)
  return { metadata: null, reply: partitionsReply(command, errorOf) }
}

/** The response if a partition does not exist, or if a client names an internal topic. Null otherwise. */
export function unknownPartitionsReply(deps: TransactionsDeps, command: AddPartitionsCommand): TransactionReply | null {
  const errorOf = (topic: string, partition: number): ErrorCode | null => {
    if (command.version < brokerVersionMin && internalTopics.has(topic)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    return deps.hasPartition(topic, partition) ? null : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
  if (command.topics.every(({ topic, partitions }) => partitions.every((partition) => errorOf(topic, partition) === null))) return null
  return partitionsReply(command, (topic, partition) => errorOf(topic, partition) ?? ErrorCode.OPERATION_NOT_ATTEMPTED)
}

/** AddOffsetsToTxn adds the group's partition of `__consumer_offsets`. */
export function addOffsetsToTxn(deps: TransactionsDeps, current: TransactionMetadata | undefined, command: AddOffsetsCommand): Outcome {
  const topics = [{ topic: OFFSETS_TOPIC, partitions: [command.offsetsPartition] }]
  return add(deps, current, command, { topics, clientTransactionVersion: 0 })
}

function producerError(current: TransactionMetadata, request: ProducerRequest): ErrorCode {
  if (request.producerId !== current.producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING
  return request.producerEpoch === current.producerEpoch ? ErrorCode.NONE : ErrorCode.PRODUCER_FENCED
}

function verify(current: TransactionMetadata | undefined, command: AddPartitionsCommand): Outcome {
  if (current === undefined) return rejected(command, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  const error = producerError(current, command)
  if (error !== ErrorCode.NONE) return rejected(command, error)
  // The write arrived after its transaction ended, so waiting for the markers cannot make it valid
  if (isPrepared(current)) return rejected(command, ErrorCode.CONCURRENT_TRANSACTIONS)
  const added = partitionSets(current.topics)
  const reply = partitionsReply(command, (topic, partition) =>
    added.get(topic)?.has(partition) === true ? ErrorCode.NONE : ErrorCode.TRANSACTION_ABORTABLE,
  )
  return { metadata: null, reply }
}

function add(
  deps: TransactionsDeps,
  current: TransactionMetadata | undefined,
  command: AddPartitionsCommand | AddOffsetsCommand,
  { topics: added, clientTransactionVersion }: Pick<TransactionMetadata, 'topics' | 'clientTransactionVersion'>,
): Outcome {
  if (current === undefined) return rejected(command, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  // Checked first, because the producer may already use the next producer id
  if (isPrepared(current)) return waitForMarkers
  const error = producerError(current, command)
  if (error !== ErrorCode.NONE) return rejected(command, error)
  const reply = errorReply(command, ErrorCode.NONE)
  const isOngoing = current.state === 'Ongoing'
  const topics = Array.from(partitionSets([...current.topics, ...added]), ([topic, partitions]) => ({ topic, partitions: [...partitions] }))
  if (isOngoing && partitionCount(topics) === partitionCount(current.topics)) return { metadata: null, reply }
  const wallTime = deps.wallTime()
  const startTimestamp = isOngoing ? current.startTimestamp : wallTime
  return { metadata: transition(current, wallTime, { state: 'Ongoing', topics, startTimestamp, clientTransactionVersion }), reply }
}

/** Merges duplicates and omits topics without partitions. */
function partitionSets(topics: readonly TopicPartitions[]): ReadonlyMap<string, ReadonlySet<number>> {
  const sets = new Map<string, Set<number>>()
  for (const { topic, partitions } of topics) {
    const set = sets.get(topic) ?? new Set()
    for (const partition of partitions) set.add(partition)
    if (set.size > 0) sets.set(topic, set)
  }
  return sets
}

function partitionCount(topics: readonly TopicPartitions[]): number {
  return topics.reduce((count, { partitions }) => count + partitions.length, 0)
}
