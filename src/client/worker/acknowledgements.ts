// The acknowledgements of held jobs, as ShareFetch and ShareAcknowledge carry them.
import { type Offset, partitionName, type Uuid } from '../../base/units.ts'
import { unusedPermitsField } from '../../protocol/queues/rate-limit-fields.ts'
import { type AdminError, brokerError } from '../../network/client/admin-error.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { notBeforeField } from '../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { interruptedField, unstartedField } from '../../protocol/share-returns.ts'
import type { HeldJob } from './held-job.ts'

export interface PartitionResult {
  readonly own: readonly HeldJob[]
  readonly error: AdminError | null
}

const acknowledgeTypes = { gap: 0, completed: 1, delayed: 2, retried: 2, returned: 2, rejected: 3, renew: 4 } as const

/**
 * The broker refuses all acknowledgements of a partition if it does not hold one of them. Both codes prove that it has applied none: Kafka 4.4.0
 * rolls them back before it writes (SharePartition.acknowledge), and reports a failed write with other codes (fetchPersisterError).
 */
export function isAboutOneJob({ code }: AdminError): boolean {
  return code === 'INVALID_RECORD_STATE' || code === 'INVALID_REQUEST'
}

/** A job with `needsOwnRequest` is the only one of its partition in a request, so that it cannot fail others. */
export function nextRequest(jobs: readonly HeldJob[]): readonly HeldJob[] {
  const others = jobs.filter((it) => !it.needsOwnRequest)
  const [first] = jobs
  return first?.needsOwnRequest === true ? [first, ...others.filter((it) => it.at !== first.at)] : others
}

/** The outcomes that can share a request with the first one. */
export function compatibleOutcomes(jobs: readonly HeldJob[]): readonly HeldJob[] {
  // A partition has one result, so a copy that the leader cannot store would leave the other outcomes unconfirmed.
  const alike = jobs.filter((it) => (it.notBeforeMs === null) === (jobs[0]?.notBeforeMs === null))
  // One flag says for a whole request that its released jobs are unstarted.
  const firstRelease = alike.find((it) => it.outcome === 'returned' || it.outcome === 'retried')
  const excluded = firstRelease?.outcome === 'returned' ? 'retried' : 'returned'
  return alike.filter((it) => it.outcome !== excluded)
}

/** The private fields that say why the jobs are released. */
export function releaseFieldsOf(jobs: readonly HeldJob[]): Tagged {
  const idOf = ({ at: { topicId, partition }, offset }: HeldJob) => ({ topicId, partition, offset })
  if (jobs.some((it) => it.notBeforeMs !== null))
    return notBeforeField.write({ jobs: jobs.map((it) => ({ ...idOf(it), delayMs: it.notBeforeMs ?? 0 })) })
  if (!jobs.some((it) => it.outcome === 'returned')) return {}
  const interrupted = jobs.filter((it) => it.isInterrupted).map(idOf)
  const unused = jobs.filter((it) => it.returnsPermit).map(idOf)
  const fields = unstartedField.write({}, interrupted.length === 0 ? {} : interruptedField.write({ jobs: interrupted }))
  return unused.length === 0 ? fields : unusedPermitsField.write({ jobs: unused }, fields)
}

export function byTopic<T extends { readonly topicId: Uuid }, Entry>(items: readonly T[], entryOf: (item: T) => Entry) {
  return [...Map.groupBy(items, (it) => it.topicId)].map(([topicId, own]) => ({ topicId, partitions: own.map(entryOf) }))
}

export function batchesOf(jobs: readonly HeldJob[], isRenewal: boolean) {
  const batches: { firstOffset: Offset; lastOffset: Offset; acknowledgeTypes: [number] }[] = []
  for (const { offset, outcome } of jobs.toSorted((a, b) => a.offset - b.offset)) {
    const type = acknowledgeTypes[isRenewal ? 'renew' : outcome]
    const last = batches.at(-1)
    if (last?.lastOffset === offset - 1 && last.acknowledgeTypes[0] === type) last.lastOffset = offset
    else batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] })
  }
  return batches
}

export function byPartition(jobs: readonly HeldJob[]) {
  return [...Map.groupBy(jobs, (it) => it.at)].map(([{ topic, topicId, partition }, own]) => ({ topic, topicId, partition, own }))
}

/** A partition that the response lacks is not confirmed. */
export function resultsOf<Entry extends { readonly partitionIndex: number }>(
  jobs: readonly HeldJob[],
  responses: readonly { readonly topicId: Uuid; readonly partitions: readonly Entry[] }[],
  errorOf: (entry: Entry) => readonly [code: number, message: string | null],
): PartitionResult[] {
  return byPartition(jobs).map(({ topic, topicId, partition, own }) => {
    const entry = responses.find((it) => it.topicId === topicId)?.partitions.find((it) => it.partitionIndex === partition)
    const [code, message] = entry === undefined ? [ErrorCode.UNKNOWN_SERVER_ERROR, null] : errorOf(entry)
    return {
      own,
      error: code === ErrorCode.NONE ? null : brokerError(code, `acknowledge jobs of ${partitionName(topic, partition)}`, message),
    }
  })
}
