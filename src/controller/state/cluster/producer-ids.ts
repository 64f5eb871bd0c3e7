/**
 * A log acknowledges a batch as a duplicate, and drops it, if it has the producer id and sequence of a stored one. So no two producers may
 * share an id, even if one of them has outlived its cluster, whose successor can have the same address and cluster id.
 *
 * A wiped cluster leaves no record of its ids. Each cluster therefore starts at a random id, below 2^53 so that a JavaScript number holds
 * it. If two clusters allocate n ids together, they overlap with a probability of about n / (5 * 10^11).
 */
import type { Entropy } from '../../../base/ports.ts'
import { NO_NODE, NO_OFFSET, type NodeId, type Offset } from '../../../base/units.ts'
import { producerIdMin, producerIdRangeSize, producerIdRangeStart } from '../../../metadata/producer-id-ranges.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { producerIdBlockSize } from '../settings.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

const producerIdsSkipped = 10_000_000

/**
 * For a broker that may have been restored from a backup. If the metadata was too, logs and clients can hold producer ids that it lacks.
 * A new producer with such an id would have its first batches acknowledged as duplicates, and lose them.
 */
export function skipProducerIds({ image }: ControllerState, brokerId: NodeId, brokerEpoch: Offset, out: RecordBatch): void {
  const nextProducerId = image.nextProducerId + producerIdsSkipped
  if (image.topics.size > 0 && Number.isSafeInteger(nextProducerId)) out.add('producerIds', { brokerId, brokerEpoch, nextProducerId })
}

/** Moves the next producer id to a range above that of a link's source. False if there is none. */
export function leaveProducerIdRange({ image, entropy }: ControllerState, sourceNextId: number, out: RecordBatch): boolean {
  const start = producerIdRangeStart(Math.max(0, sourceNextId)) + producerIdRangeSize
  if (!Number.isSafeInteger(start + producerIdRangeSize)) return false
  if (image.nextProducerId >= start) return true
  // The source can later enter the same range through a link of its own. A random place makes an overlap unlikely.
  out.add('producerIds', { brokerId: NO_NODE, brokerEpoch: NO_OFFSET, nextProducerId: start + randomDistance(entropy) })
  return true
}

/** Less than half of a range, which leaves the other half for allocations and skips. */
function randomDistance(entropy: Entropy): number {
  const fraction = Buffer.from(entropy.uuid(), 'base64url').readUInt32BE(12) / 2 ** 33
  return fraction * producerIdRangeSize
}

/** A new cluster may have skipped ids before its first allocation, so the test is not for 0. */
function nextBlockStart({ image, entropy }: ControllerState): number {
  return image.nextProducerId < producerIdMin ? producerIdMin + randomDistance(entropy) : image.nextProducerId
}

/** AllocateProducerIds (67) v0 gives a broker a block of producer ids. Blocks are never reused. */
export function allocateProducerIds(
  state: ControllerState,
  request: ControllerRequest<'allocateProducerIds'>,
  out: RecordBatch,
): ControllerResponse<'allocateProducerIds'> {
  const nothing = { producerIdStart: 0, producerIdLen: 0 }
  const broker = state.image.brokers.byId(request.brokerId)
  if (broker === undefined || broker.epoch !== request.brokerEpoch) return { ...nothing, errorCode: ErrorCode.STALE_BROKER_EPOCH }
  const start = nextBlockStart(state)
  const next = start + producerIdBlockSize
  if (!Number.isSafeInteger(next)) return { ...nothing, errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }
  out.add('producerIds', { brokerId: broker.id, brokerEpoch: broker.epoch, nextProducerId: next })
  return { errorCode: ErrorCode.NONE, producerIdStart: start, producerIdLen: producerIdBlockSize }
}
