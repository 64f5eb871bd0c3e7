// Deletes the waiting and delayed jobs of a queue. The movers stop meanwhile, or a job could move into a partition that is already purged.
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { moverGroupOf } from '../../protocol/queues/job-timers.ts'
import { findGroup } from '../groups/describe-group.ts'
import { applyReset } from '../groups/reset-offsets.ts'
import { describeSharePartitions } from '../groups/share-partitions.ts'
import { lossOf, type LossPart, type RecordLoss } from '../loss/record-loss.ts'
import { type Deletion, deleteRecords, planDeletion } from '../records/delete-records.ts'
import type { TopicDescription } from '../topics.ts'
import { setGroupPaused } from './pause-queue.ts'
import { findQueue } from './queue.ts'
import { findTimerTopic } from './timer-topic.ts'

/** A mover's session lasts 6 s. */
const moverStopMsMax: Millis = 30_000
const lossText = 'Apart from finished jobs, the purge removes'

/** Counts the unfinished jobs. A running job counts too: it continues, but gets no further attempt. */
export async function countPurge(client: AdminClient, name: string): Promise<RecordLoss> {
  await findQueue(client, name)
  return lossOf(lossText, await countJobs(client, name, topicsOf(name, await findTimerTopic(client, name))))
}

/** Returns the count from just before the deletion. Dead jobs stay. It is safe to repeat after an error. */
export async function purgeQueue(client: AdminClient, name: string): Promise<RecordLoss> {
  await findQueue(client, name)
  const plan = async (topics: readonly string[]): Promise<Deletion[]> =>
    (await Promise.all(topics.map((topic) => planDeletion(client, { topic }, { type: 'end' })))).flat()
  const remove = async (ends: readonly Deletion[]): Promise<void> => {
    // The position goes first, so that no mover finds its records missing.
    const changes = ends.filter((it) => it.topic !== name).map((it) => ({ ...it, newOffset: it.offset }))
    if (changes.length > 0) await applyReset(client, { groupId: moverGroupOf(name), changes })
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
    // This deletes nothing. A mirror or a missing right must refuse the purge before the new position skips any job.
    await deleteRecords(
      client,
      (await plan(topicsOf(name, timers))).map((it) => ({ ...it, offset: 0, logStartOffset: -1 })),
    )
    await withoutMovers(client, name, timers, () => purge(timers))
  }
  return lossOf(lossText, parts)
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
