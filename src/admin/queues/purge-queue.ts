// Deletes the waiting and delayed jobs of a queue. The movers stop meanwhile, or a job could move into a partition that is already purged.
import { sum } from '../../base/lists.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { moverGroupOf } from '../../protocol/queues/job-timers.ts'
import { findGroup } from '../groups/describe-group.ts'
import { applyReset } from '../groups/reset-offsets.ts'
import { describeSharePartitions } from '../groups/share-partitions.ts'
import { type CountedTopic, limitOf, type LossBound, type LossPreview, offsetBound, readOffsetBound } from '../loss/bound.ts'
import { lossOf, type LossPart, type RecordLoss } from '../loss/record-loss.ts'
import { partitionsOf, storedRanges } from '../loss/stored-records.ts'
import { type Deletion, deleteRecords, planDeletion } from '../records/delete-records.ts'
import { describeTopic, describeTopics, nameOf, type TopicDescription } from '../topics.ts'
import { setGroupPaused } from './pause-queue.ts'
import { findQueue } from './queue.ts'
import { findTimerTopic } from './timer-topic.ts'

/** A mover's session lasts 6 s. */
const moverStopMsMax: Millis = 30_000
const lossText = 'Apart from finished jobs, the purge removes'

/** Counts the unfinished jobs. A running job counts too: it continues, but gets no further attempt. */
export async function previewPurge(client: AdminClient, name: string): Promise<LossPreview> {
  await findQueue(client, name)
  const topics = await describeTopics(client, topicsOf(name, await findTimerTopic(client, name)))
  const previews = await Promise.all(topics.map((it) => previewTopic(client, name, it)))
  const parts = previews.flatMap((it) => it.parts)
  return { loss: lossOf(lossText, parts), bound: offsetBound(previews.map((it) => it.counted)) }
}

/** The offsets are read first, so that the count includes every unfinished job below them. */
async function previewTopic(client: AdminClient, name: string, topic: TopicDescription) {
  const ranges = await storedRanges(client, partitionsOf([topic]))
  const jobs = await countJobs(client, name, [topic.name])
  const parts = ranges.flatMap((range, at): LossPart | [] => ('reason' in range ? { ...range, records: null } : (jobs[at] ?? [])))
  const endOffsets = ranges.map((it) => ('reason' in it ? Infinity : it.end))
  return { parts, counted: { id: topic.id, records: sum(parts, (it) => it.records ?? Infinity), endOffsets } }
}

/**
 * Returns the count from just before the deletion. Dead jobs stay. It is safe to repeat after an error.
 * With the preview's `bound`, later records stay. A counted job that has moved between the queue's topics is such a record.
 */
export async function purgeQueue(client: AdminClient, name: string, bound?: LossBound): Promise<RecordLoss> {
  await findQueue(client, name)
  return bound === undefined ? purgeAll(client, name) : purgeCounted(client, name, bound)
}

async function purgeCounted(client: AdminClient, name: string, bound: LossBound): Promise<RecordLoss> {
  const counted = readOffsetBound(bound, await describeTopic(client, name))
  const found = await findTimerTopic(client, name)
  const timers = found !== null && counted.has(found.id) ? found : null
  const purge = async (): Promise<RecordLoss> => {
    const plans = await Promise.all(topicsOf(name, timers).map((it) => planCounted(client, name, it, counted)))
    const deletions = plans.flatMap((it) => it.deletions)
    await skipTimers(client, name, await notYetMoved(client, name, deletions))
    await deleteRecords(client, deletions)
    const parts = plans.flatMap((it) => it.parts)
    const loss = lossOf(lossText, parts)
    const sparesJobs = (found !== null && timers === null) || deletions.some((it) => it.offset < it.endOffset)
    return sparesJobs ? { ...loss, message: `${loss.message} Jobs that were sent or moved after the preview stay.` } : loss
  }
  if (timers === null) return purge()
  await checkCanDelete(client, name, timers)
  return withoutMovers(client, name, timers, purge)
}

async function planCounted(client: AdminClient, name: string, topic: string, counted: ReadonlyMap<string, CountedTopic>) {
  const ends = await planDeletion(client, { topic }, { type: 'end' })
  const jobs = await countJobs(client, name, [topic])
  const own = counted.get((await describeTopic(client, topic)).id)
  const deletions = ends.map((it) => ({ ...it, offset: Math.min(it.offset, limitOf(own, it.partition)) }))
  // Leaders count later jobs too, so the preview's count may be the closer one.
  const records = own?.records ?? 0
  const parts: LossPart[] = records < sum(jobs, (it) => it.records ?? Infinity) ? [{ topic, partition: 0, records }] : jobs
  return { deletions, parts }
}

/** The movers may have passed the bound since the preview. A lower position would move their jobs twice. */
async function notYetMoved(client: AdminClient, name: string, deletions: readonly Deletion[]): Promise<Deletion[]> {
  const partitions = deletions.filter((it) => it.topic !== name && it.offset > it.logStartOffset)
  if (partitions.length === 0) return []
  const committed = await fetchOffsets(client, moverGroupOf(name), { requireStable: true, partitions })
  const positions = new Map(committed.map((it) => [nameOf(it), it.offset]))
  return partitions.filter((it) => it.offset > (positions.get(nameOf(it)) ?? 0))
}

async function purgeAll(client: AdminClient, name: string): Promise<RecordLoss> {
  const plan = async (topics: readonly string[]): Promise<Deletion[]> =>
    (await Promise.all(topics.map((topic) => planDeletion(client, { topic }, { type: 'end' })))).flat()
  const remove = async (ends: readonly Deletion[]): Promise<void> => {
    await skipTimers(client, name, ends)
    await deleteRecords(client, ends)
  }
  const parts: LossPart[] = []
  const purge = async (timers: TopicDescription | null): Promise<void> => {
    const ends = await plan(topicsOf(name, timers))
    parts.push(...(await countJobs(client, name, topicsOf(name, timers))))
    await remove(ends)
    // Until its deletion, a running job could be copied to the timers.
    if (timers !== null) await remove(await plan([timers.name]))
  }
  // Such a copy can also create the timer topic.
  const timers = (await findTimerTopic(client, name)) ?? (await purge(null).then(() => findTimerTopic(client, name)))
  if (timers !== null) {
    await checkCanDelete(client, name, timers)
    await withoutMovers(client, name, timers, () => purge(timers))
  }
  return lossOf(lossText, parts)
}

/** Deletes nothing. A mirror or a missing right must refuse the purge before the movers' new position skips any job. */
async function checkCanDelete(client: AdminClient, name: string, timers: TopicDescription): Promise<void> {
  const plans = await Promise.all(topicsOf(name, timers).map((topic) => planDeletion(client, { topic }, { type: 'end' })))
  const probes = plans.flat().map((it) => ({ ...it, offset: 0, logStartOffset: -1 }))
  await deleteRecords(client, probes)
}

/** Precedes the deletion, so that no mover finds its records missing. */
async function skipTimers(client: AdminClient, name: string, deletions: readonly Deletion[]): Promise<void> {
  const changes = deletions.filter((it) => it.topic !== name).map((it) => ({ ...it, newOffset: it.offset }))
  if (changes.length > 0) await applyReset(client, { groupId: moverGroupOf(name), changes })
}

async function withoutMovers<T>(client: AdminClient, name: string, timers: TopicDescription, work: () => Promise<T>): Promise<T> {
  const groupId = moverGroupOf(name)
  const hasMembers = async (): Promise<boolean> => Boolean((await findGroup(client, groupId))?.members.length)
  try {
    await setGroupPaused(client, groupId, true)
    if (await client.retrying({ timeoutMs: moverStopMsMax }, hasMembers, (it) => it))
      throw new AdminError(
        'NON_EMPTY_GROUP',
        `Cannot purge queue ${name}: group ${groupId} still has members. Stop them, and repeat the purge.`,
      )
    // The last transaction of a mover may still commit.
    const partitions = timers.partitions.map(({ partition }) => ({ topic: timers.name, partition }))
    await fetchOffsets(client, groupId, { requireStable: true, partitions })
    return await work()
  } finally {
    await resumeMovers(client, name)
  }
}

async function resumeMovers(client: AdminClient, name: string): Promise<void> {
  const uninterrupted = client.fork()
  try {
    await setGroupPaused(uninterrupted, moverGroupOf(name), false)
  } catch (error) {
    // A user without that right has not paused the group either.
    if (!(error instanceof AdminError) || error.code === 'GROUP_AUTHORIZATION_FAILED') throw error
    throw new AdminError(error.code, `${error.message} Delayed jobs may wait until you run "odradek queue resume ${name}".`)
  } finally {
    uninterrupted.close()
  }
}

async function countJobs(client: AdminClient, name: string, topics: readonly string[]): Promise<LossPart[]> {
  const counts = await Promise.all(topics.map((it) => describeSharePartitions(client, name, it)))
  return counts.flat().map(({ topic, partition, waiting, delayed, running, archiving, error }): LossPart => {
    if (error !== null) return { topic, partition, records: null, reason: error }
    return { topic, partition, records: (waiting ?? 0) + (delayed ?? 0) + (running ?? 0) + (archiving ?? 0) }
  })
}

function topicsOf(name: string, timers: TopicDescription | null): string[] {
  return timers === null ? [name] : [name, timers.name]
}
