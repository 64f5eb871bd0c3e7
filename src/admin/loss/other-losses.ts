// The counts of the changes that destroy records without deleting a topic or changing its settings.
import type { Offset, TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import type { ResolvedPosition } from '../../client/records/positions.ts'
import type { MirrorTopic } from '../mirrors/describe-mirrors.ts'
import type { TopicDivergence } from '../mirrors/divergence.ts'
import type { RemoteHistories } from '../remote-history.ts'
import type { SetAsideEntry } from '../set-aside/list.ts'
import type { Transaction } from '../transactions/coordinators.ts'
import { describeProducers } from '../transactions/producers.ts'
import { lossOf, type RecordLoss } from './record-loss.ts'
import { uncleanReason } from './setting-loss.ts'
import { orReason, partOf, storedRanges, unkeptParts } from './stored-records.ts'

export function deleteRecordsLoss(plan: readonly ResolvedPosition[]): RecordLoss {
  return lossOf(
    'The deletion permanently removes',
    plan.map(({ topic, partition, logStartOffset: start, offset: end }) => partOf({ topic, partition, start, end })),
  )
}

export function uncleanElectionLoss(partitions: readonly TopicPartition[]): RecordLoss {
  return lossOf(
    'The election may lose',
    partitions.map(({ topic, partition }) => ({ topic, partition, records: null, reason: uncleanReason })),
  )
}

export function setAsideLoss(entries: readonly SetAsideEntry[]): RecordLoss {
  return lossOf(
    'Discarding permanently erases',
    entries.map(({ topic, partition, startOffset: start, endOffset: end, sizeBytes }) =>
      partOf(end <= start && sizeBytes > 0 ? { topic, partition, reason: 'the log is unreadable' } : { topic, partition, start, end }),
    ),
  )
}

export function remoteHistoryLoss(place: string, { records }: RemoteHistories): RecordLoss {
  return lossOf('Discarding permanently deletes', [
    records === null ? { place, records, reason: 'the broker does not count them' } : { place, records },
  ])
}

export function truncationLoss(
  topics: readonly TopicDivergence[],
  { discard = false }: { readonly discard?: boolean | undefined },
): RecordLoss {
  return lossOf(
    discard ? 'The truncation permanently deletes' : 'The truncation sets aside',
    topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partition, offset: start, endOffset: end }) => partOf({ topic: name, partition, start, end })),
    ),
  )
}

export function unkeptLoss(topics: readonly MirrorTopic[]): RecordLoss {
  return lossOf('Following the deletions of the source permanently deletes', unkeptParts(topics))
}

const abortEffect = 'The abort discards'

/** The bound includes the records that other producers have written since the transaction began. */
export async function countAbortLoss(
  client: AdminClient,
  open: readonly (TopicPartition & { readonly startOffset: Offset | null })[],
): Promise<RecordLoss> {
  const ranges = await storedRanges(client, open)
  return lossOf(
    abortEffect,
    ranges.map((it, at) => partOf(it, open[at]?.startOffset ?? Infinity)),
  )
}

export async function countTransactionLoss(
  client: AdminClient,
  { partitions, producerId, transactionalId }: Transaction,
): Promise<RecordLoss> {
  const producers = await orReason(describeProducers(client, partitions, { waitForLeaders: false }))
  if ('reason' in producers) return lossOf(abortEffect, [{ place: `producer ${transactionalId}`, records: null, ...producers }])
  return countAbortLoss(
    client,
    producers.filter((it) => it.producerId === producerId),
  )
}
