// After a failed request, an idempotent kafkajs producer takes its sequence numbers back, although the batch may have been stored. The next
// batch with those numbers can hold other records: those of another call, or records without keys that were partitioned again.
import { viewBytes } from '../../../base/borrowed.ts'
import { FatalError } from '../../../base/containment.ts'
import type { Offset } from '../../../base/units.ts'
import { type AppendOrigin, findDuplicate, type ProducerBatch, type ProducerEntry } from '../../../log/producers/producer-state.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import { type Handler, type HandlerRequest, noResponse, type RequestContext } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { type BatchHeader, batchHeaderBytes } from '../../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { ProduceContext } from '../../api/produce/produce.ts'
import { withCopiedRecords } from '../../api/readiness/ready-handlers.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'

/** Limits the time that a comparison blocks the event loop. A larger batch is a duplicate only if its bytes are equal. */
const decodedBytesMax = 1024 * 1024

/** A batch with the sequence numbers of a stored one. */
interface Candidate {
  readonly partition: HostedPartition
  readonly records: Buffer
  readonly stored: ProducerBatch
}

/** Treats a batch as a duplicate only if the log has the same records. In doubt, the batch is stored again. */
export function comparingDuplicates(produce: Handler<'produce'>, hosted: Pick<HostedPartitions, 'byName'>): Handler<'produce'> {
  const compareFirst = async (request: HandlerRequest<'produce'>, context: RequestContext) => {
    const releaseRequests = context.connection.holdRequests()
    try {
      const copies = new Map<HostedPartition, Offset>()
      for (const candidate of candidatesOf(request, context, hosted))
        if (await isStored(candidate)) copies.set(candidate.partition, candidate.stored.lastOffset)
      return context.connection.isOpen ? produce(request, withCopies(context, copies)) : noResponse
    } finally {
      releaseRequests()
    }
  }
  return (request, context) =>
    candidatesOf(request, context, hosted).length === 0
      ? produce(request, withCopies(context, null))
      : compareFirst(withCopiedRecords(request), context)
}

function withCopies(context: RequestContext, copies: ReadonlyMap<HostedPartition, Offset> | null): ProduceContext {
  return { ...context, originOf: (partition): AppendOrigin => ({ kind: 'client', copyEndsAt: copies?.get(partition) ?? null }) }
}

/** At most one for each partition. The results refer to the request's bytes. */
function candidatesOf(request: HandlerRequest<'produce'>, context: RequestContext, hosted: Pick<HostedPartitions, 'byName'>): Candidate[] {
  const candidates = new Map<HostedPartition, Candidate>()
  for (const { name, partitionData } of request.topicData) {
    for (const { index, records: borrowed } of partitionData) {
      const partition = hosted.byName(name, index)
      if (borrowed === null || partition === undefined) continue
      const records = viewBytes(borrowed)
      const header = headerOrProblem(records, 0)
      if (typeof header === 'string') continue
      const entry = partition.log.producerEntry(header.producerId)
      const stored = entry && findCopy(entry, header)
      if (stored !== undefined && accessOf(context).has(apis.produce.rules.topic, name))
        candidates.set(partition, { partition, records, stored })
    }
  }
  return [...candidates.values()]
}

/** kafkajs keeps its epoch after an abort, so the batch with these sequence numbers may belong to an aborted transaction. */
function findCopy(entry: ProducerEntry, header: BatchHeader): ProducerBatch | undefined {
  const stored = findDuplicate(entry, header)
  if (stored === undefined || !header.isTransactional) return stored
  return entry.currentTxnFirstOffset >= 0 && stored.lastOffset >= entry.currentTxnFirstOffset ? stored : undefined
}

async function isStored({ partition, records, stored }: Candidate): Promise<boolean> {
  try {
    const read = await partition.log.read(stored.lastOffset, 1, stored.lastOffset + 1, true)
    return read.kind === 'read' && read.sizeBytes > 0 && haveSameRecords(Buffer.concat(read.records), records)
  } catch (error) {
    if (error instanceof FatalError) throw error
    // The Produce handler reports a malformed batch, and a log that has failed or closed.
    return false
  }
}

/** Ignores timestamps, which kafkajs sets at each attempt, and the codec, which the topic may have changed. */
function haveSameRecords(stored: Buffer, sent: Buffer): boolean {
  if (stored.subarray(batchHeaderBytes).equals(sent.subarray(batchHeaderBytes))) return true
  return Math.max(stored.length, sent.length) <= decodedBytesMax && contentOf(stored) === contentOf(sent)
}

function contentOf(batch: Buffer): string {
  const records = decodeRecords(batch, 0, decodedBytesMax)
  return JSON.stringify(
    records.map(({ key, value, headers }) => [textOf(key), textOf(value), headers.map((it) => [it.key, textOf(it.value)])]),
  )
}

function textOf(bytes: Buffer | null): string | null {
  return bytes?.toString('base64') ?? null
}
