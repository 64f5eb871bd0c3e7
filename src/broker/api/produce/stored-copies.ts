// Equal sequence numbers do not prove a retry if two producers have the same id. The records do.
import { viewBytes } from '../../../base/borrowed.ts'
import { FatalError } from '../../../base/containment.ts'
import { NO_UUID, type Offset } from '../../../base/units.ts'
import { findDuplicates, type ProducerBatch } from '../../../log/producers/producer-state.ts'
import { copiedIdOf } from '../../../log/producers/reset-marker.ts'
import type { Site } from '../../../metadata/site.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler, HandlerRequest, RequestContext } from '../../../network/server/handlers.ts'
import { postpone } from '../../../network/server/postpone.ts'
import { apis } from '../../../protocol/apis.ts'
import { type BatchHeader, batchHeaderBytes, readBatchHeader } from '../../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../../replicas/hosted-partitions.ts'

export interface ProduceContext extends RequestContext {
  /** By the last offset of a stored batch: whether it has the records of the request's batch. */
  readonly compared?: ReadonlyMap<HostedPartition, ReadonlyMap<Offset, boolean>>
}

interface Deps {
  readonly hosted: HostedPartitions
  readonly view: { readonly site: Site }
}

/** Limits the time that a comparison blocks the event loop. */
const decodedBytesMax = 1024 * 1024

/** A batch with the sequence numbers of stored ones. */
interface Candidate {
  readonly partition: HostedPartition
  readonly records: Buffer
  readonly header: BatchHeader
  readonly stored: readonly ProducerBatch[]
}

/** Sets `compared` for the batches that need it. */
export function comparingDuplicates(deps: Deps, produce: Handler<'produce'>): Handler<'produce'> {
  return (request, context) => {
    if (!deps.view.site.isLinked || candidatesOf(deps, request, context).length === 0) return produce(request, context)
    return postpone(
      request,
      context,
      (owned) => compare(candidatesOf(deps, owned, context)),
      (owned, compared) => {
        const withResults: ProduceContext = { ...context, compared }
        return produce(owned, withResults)
      },
    )
  }
}

async function compare(candidates: readonly Candidate[]): Promise<Map<HostedPartition, Map<Offset, boolean>>> {
  const compared = new Map<HostedPartition, Map<Offset, boolean>>()
  for (const candidate of candidates) {
    const results = new Map<Offset, boolean>()
    for (const stored of candidate.stored) {
      // Without the records, the timestamp decides.
      const hasSameTime = stored.timestamp === candidate.header.exactMaxTimestamp
      results.set(stored.lastOffset, (await hasSameRecords(candidate, stored)) ?? hasSameTime)
    }
    compared.set(candidate.partition, results)
  }
  return compared
}

/** At most one for each partition. The results refer to the request's bytes. */
function candidatesOf({ hosted, view }: Deps, request: HandlerRequest<'produce'>, context: ProduceContext): Candidate[] {
  const candidates = new Map<HostedPartition, Candidate>()
  for (const { name, topicId, partitionData } of request.topicData) {
    for (const { index, records: borrowed } of partitionData) {
      const partition = topicId === NO_UUID ? hosted.byName(name, index) : hosted.get(topicId, index)
      if (borrowed === null || partition === undefined) continue
      const records = viewBytes(borrowed)
      const header = headerOrProblem(records, 0)
      if (typeof header === 'string' || !view.site.mayBeShared(header.producerId)) continue
      const stored = possibleCopies(partition, header)
      if (stored.length > 0 && accessOf(context).has(apis.produce.rules.topic, partition.topic))
        candidates.set(partition, { partition, records, header, stored })
    }
  }
  return [...candidates.values()]
}

/** The stored batches that a batch may be a retry of, including those that a link copied. */
export function possibleCopies({ log }: HostedPartition, header: BatchHeader): readonly ProducerBatch[] {
  if (header.producerId < 0) return []
  const entry = log.producerEntry(header.producerId)
  const stored = findDuplicates(entry, header)
  if (!header.isTransactional) return [...findDuplicates(log.producerEntry(copiedIdOf(header.producerId)), header), ...stored]
  // kafkajs keeps its epoch after an abort, so the batch with these sequence numbers may belong to an aborted transaction.
  const start = entry?.currentTxnFirstOffset ?? -1
  return stored.filter((it) => start >= 0 && it.lastOffset >= start)
}

/**
 * Ignores timestamps, which a client may set at each attempt, and the codec, which the topic may have changed. Null if the stored batch is
 * deleted, compacted, unreadable or too large.
 */
async function hasSameRecords({ partition, records, header }: Candidate, { lastOffset }: ProducerBatch): Promise<boolean | null> {
  try {
    const read = await partition.log.read(lastOffset, 1, lastOffset + 1, true)
    if (read.kind !== 'read' || read.sizeBytes === 0) return null
    const stored = Buffer.concat(read.records)
    const found = readBatchHeader(stored, 0)
    if (found.lastOffset !== lastOffset || found.recordCount !== header.recordCount) return null
    if (found.isTransactional !== header.isTransactional) return false
    if (stored.subarray(batchHeaderBytes).equals(records.subarray(batchHeaderBytes))) return true
    return Math.max(stored.length, records.length) > decodedBytesMax ? null : contentOf(stored) === contentOf(records)
  } catch (error) {
    if (error instanceof FatalError) throw error
    // The Produce handler reports a malformed batch, and a log that has failed or closed.
    return null
  }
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
