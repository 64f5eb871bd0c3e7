// Finds the group offsets that a cluster has lost, and that its own bucket still has.
import type { ObjectStore } from '../../base/object-store.ts'
import { type Millis, NO_OFFSET, type Offset, partitionName } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import type { GroupOffset } from '../../network/client/copied-offsets.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { withinLog } from '../../network/client/share-progress.ts'
import { describeLogs } from '../log-dirs.ts'
import { checkOwnsRemoteStore } from '../remote-history.ts'
import { Bucket, type BucketTopic } from './bucket.ts'

/** Twice the time for which a starting broker may not write to the store. */
const electionWaitMs: Millis = 30_000

export interface LostOffsetsPlan {
  /** `current` is -1 if the group has no offset. */
  readonly offsets: readonly (GroupOffset & { readonly current: Offset })[]
  /** These groups have committed since the loss, and keep those offsets. */
  readonly movedGroups: readonly string[]
  /** These groups move forward. They skip records if their current offsets come from a rewind, and not from the loss. */
  readonly advancedGroups: readonly string[]
}

/** An empty list selects all. A selected group gets its lost offsets even if it has committed since. */
interface Selection {
  readonly topics: readonly string[]
  readonly groups: readonly string[]
}

/** Rejects with AdminError or StoreError. */
export async function planLostOffsets(client: AdminClient, store: ObjectStore, { topics, groups }: Selection): Promise<LostOffsetsPlan> {
  const bucket = new Bucket(store, client)
  const candidates: Awaited<ReturnType<typeof candidatesOf>>[] = []
  const own = await ownTopics(client, bucket, topics)
  await awaitStoredElections(client, own)
  for (const topic of own) candidates.push(await candidatesOf(client, bucket, topic))
  const byGroup = Map.groupBy(candidates.flat(), (it) => it.group)
  const unknown = groups.find((it) => !byGroup.has(it))
  if (unknown !== undefined) throw new AdminError('GROUP_ID_NOT_FOUND', `The bucket has no offsets of group ${unknown}.`)
  const offsets: LostOffsetsPlan['offsets'][number][] = []
  const movedGroups = new Set<string>()
  for (const group of groups.length > 0 ? new Set(groups) : byGroup.keys()) {
    const committed = await committedOffsets(client, group)
    for (const { topic, partition, offset, metadata, staleOffset } of byGroup.get(group) ?? []) {
      const current = committed.get(partitionName(topic, partition)) ?? NO_OFFSET
      if (current === offset || (staleOffset === null && current !== NO_OFFSET)) continue
      if (current === NO_OFFSET || current === staleOffset || groups.length > 0)
        offsets.push({ group, topic, partition, offset, metadata, current })
      else movedGroups.add(group)
    }
  }
  const advanced = offsets.filter((it) => it.current !== NO_OFFSET && it.current < it.offset)
  return { offsets, movedGroups: [...movedGroups], advancedGroups: [...new Set(advanced.map((it) => it.group))] }
}

async function ownTopics(client: AdminClient, bucket: Bucket, names: readonly string[]): Promise<BucketTopic[]> {
  const { clusterId, topics } = await client.metadata(null)
  const ids = new Map(topics.map((it) => [it.name, it.topicId]))
  await checkOwnsRemoteStore(client)
  const own = (await bucket.topics(clusterId ?? undefined)).filter((it) => it.object !== null && ids.get(it.name) === it.object.topicId)
  if (own.length === 0) throw new AdminError('RESOURCE_NOT_FOUND', 'The bucket has no topics of this cluster. Check the URL.')
  const unknown = names.find((name) => !own.some((it) => it.name === name))
  if (unknown !== undefined) throw new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `The bucket has no topic ${unknown} of this cluster.`)
  return own.filter((it) => names.length === 0 || names.includes(it.name))
}

/** Only a stored election shows which offsets now belong to other records. A leader may accept records before it has stored one. */
async function awaitStoredElections(client: AdminClient, topics: readonly BucketTopic[]): Promise<void> {
  const partitions = topics.flatMap(({ name, partitionCount: length }) =>
    Array.from({ length }, (_, partition) => ({ topic: name, partition })),
  )
  const findUnstored = async (): Promise<string | undefined> => {
    const { brokers } = await client.metadata([])
    const logs = await Promise.all(brokers.map((it) => describeLogs(client, it.nodeId, partitions, {})))
    return logs.flatMap((it) => [...(it.remote ?? [])]).find(([, status]) => status.hasUnstoredElection)?.[0]
  }
  const name = await client.retrying({ timeoutMs: electionWaitMs }, findUnstored, (it) => it !== undefined)
  if (name !== undefined)
    throw new AdminError(
      'OFFSET_NOT_AVAILABLE',
      `The leader of ${name} has not stored its unclean election in the bucket yet. Run "odradek health".`,
    )
}

/** `staleOffset` is null unless a broker has noticed a loss. */
async function candidatesOf(client: AdminClient, bucket: Bucket, stored: BucketTopic) {
  const topic = stored.name
  const { groupOffsets, lostOffsets } = await bucket.offsets(stored)
  const entries = [...groupOffsets.map((it) => ({ ...it, staleOffset: null })), ...lostOffsets]
  const partitions = [...new Set(entries.map((it) => it.partition))].map((partition) => ({ topic, partition }))
  const ends = new Map<number, Offset>()
  for (const { partition, offset, error } of await listOffsets(client, partitions, latestTimestamp)) {
    if (offset === null)
      throw new AdminError(error ?? 'OFFSET_NOT_AVAILABLE', `${partitionName(topic, partition)} is not available. Run "odradek health".`)
    ends.set(partition, offset)
  }
  return [...new Map(entries.map((it) => [`${it.group}:${it.partition}`, it])).values()].map((it) =>
    withinLog({ ...it, topic }, ends.get(it.partition) ?? 0),
  )
}

async function committedOffsets(client: AdminClient, groupId: string): Promise<ReadonlyMap<string, Offset>> {
  const offsets = await fetchOffsets(client, groupId).catch((error: unknown) => {
    if (hasCode(error, 'GROUP_ID_NOT_FOUND')) return []
    throw error
  })
  return new Map(offsets.map((it) => [partitionName(it.topic, it.partition), it.offset]))
}
