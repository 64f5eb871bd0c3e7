import { type Millis, partitionName } from '../../base/units.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { isKnownOrigin, isOfDeletedTopic, startNoteOf } from '../../network/client/offset-origin.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { isRestoredTopicId } from '../../protocol/restored-topic-id.ts'
import { fetchOffsets } from './offsets.ts'
import { SeenDigests, type Subscription, topicDigest } from './topic-digest.ts'
import type { AssignedPartition } from './types.ts'

interface TopicState {
  /** At first the partition count, or 0 for a new topic. The highest number in the group's commits replaces that. */
  firstAdded: number
  /** Whether a commit with the number was seen. */
  isRecorded: boolean
  /** The topic was created after the group subscribed to it. */
  isNew: boolean
  /** The partitions that were seen with a commit. */
  readonly committed: Set<number>
}

/** Only the first partitions of this many topics carry the digest, because it is long. */
const carriersMax = 4
const listingTimeoutMs: Millis = 5_000

/**
 * Finds the partitions that were added after a group began to read their topic, which `from: 'end'` must not skip (decision 0166).
 * Kafka does not report a partition's age, so each commit's metadata names the first added partition that has had no commit yet.
 * That number passes a partition after its first commit. An offset that expires later therefore does not make the partition new again.
 * In a new or recreated topic, every partition counts as added. A `topicDigest` in other topics' commits reveals such a topic.
 */
export class AddedPartitions {
  private readonly view: ClusterView
  private readonly group: string
  /** By topic id. */
  private readonly topics = new Map<string, TopicState>()
  private readonly subscription: Subscription
  /** Includes the patterns' matches, and changes in place. */
  private readonly names: readonly string[]
  private readonly seen = new SeenDigests()
  /** By the id of each topic that carries the digest. Null if it must be computed again. */
  private digests: ReadonlyMap<string, string> | null = null
  private writesDigest = true
  private hasStarted = false

  constructor(view: ClusterView, group: string, subscription: Subscription, names: readonly string[]) {
    this.view = view
    this.group = group
    this.subscription = subscription
    this.names = names
  }

  /**
   * One attempt to read the commits in all partitions of the given ones' topics. Returns whether there are any.
   * The first call must cover all topics that exist at the member's start.
   */
  async read(partitions: readonly AssignedPartition[]): Promise<boolean> {
    const { view } = this
    const topics = [...new Map(partitions.map((it) => [it.topicId, it.topic]))].flatMap(([topicId, topic]) => {
      const length = view.partitionCount(topic)
      if (length === 0 || view.topic(topic)?.id !== topicId) return []
      const state = this.topics.get(topicId) ?? {
        firstAdded: length,
        isRecorded: false,
        isNew: this.hasStarted,
        committed: new Set<number>(),
      }
      this.topics.set(topicId, state)
      return [{ topic, length, state, origin: { clusterId: view.clusterId, topicId } }]
    })
    this.hasStarted = true
    this.digests = null
    if (topics.length === 0) return false
    const all = topics.flatMap((it) => Array.from({ length: it.length }, (_, partition) => ({ ...it, partition })))
    // An open transaction would hide the commit before it.
    const results = await fetchOffsets(view, this.group, all, { requireStable: false })
    for (const { topic, origin, partition, state } of all) {
      const { offset = -1, leaderEpoch = -1, metadata = null } = results.get(partitionName(topic, partition)) ?? {}
      if (offset < 0) continue
      if (isOfDeletedTopic(metadata, leaderEpoch, origin)) state.isNew = true
      else state.committed.add(partition)
      const [recorded, digest = ''] = startNoteOf(metadata, origin)?.split(';') ?? []
      if (recorded === undefined) continue
      this.seen.add(digest)
      state.firstAdded = Math.max(Number(recorded), state.isRecorded ? state.firstAdded : 0)
      state.isRecorded = true
    }
    for (const { topic, origin, state } of topics.filter((it) => it.state.committed.size === 0)) {
      // A restored topic has a new id, but old records.
      state.isNew ||=
        isKnownOrigin(origin) && !isRestoredTopicId(origin.topicId) && this.seen.showAsNew(topic, origin.topicId, this.subscription)
      if (state.isNew) state.firstAdded = 0
    }
    this.digests = null
    return [...results.values()].some((it) => it.offset >= 0)
  }

  /** A group that has lost all its offsets differs from a new one until its coordinator removes it. False if the request fails. */
  isGroupEmpty(): Promise<boolean> {
    const options = { connection: 'offsets', timeoutMs: listingTimeoutMs }
    return this.view.toCoordinator(this.group, clientApis.listGroups, { statesFilter: ['Empty'], typesFilter: [] }, options).then(
      // A new classic group is empty too, but has no type before its first member.
      ({ groups }) => groups.some((it) => it.groupId === this.group && it.protocolType !== ''),
      () => false,
    )
  }

  onCommitted({ topicId, partition }: AssignedPartition): void {
    const committed = this.topics.get(topicId)?.committed
    if (committed?.size === 0) this.digests = null
    committed?.add(partition)
  }

  /** For a broker that allows less metadata. Returns whether that changes anything. */
  dropDigest(): boolean {
    const { writesDigest } = this
    this.writesDigest = false
    return writesDigest
  }

  /** The end of this partition's commit metadata: `firstAdded`, and in a few partitions a semicolon and the digest. */
  startNote({ topicId, partition }: AssignedPartition): string | undefined {
    const digest = partition === 0 && this.writesDigest ? ((this.digests ??= this.computeDigests()).get(topicId) ?? '') : ''
    return this.firstAdded(topicId)
      ?.toString()
      .concat(digest && `;${digest}`)
  }

  /** The number for the metadata of this topic's commits. The partition need not exist yet. */
  firstAdded(topicId: string): number | undefined {
    const state = this.topics.get(topicId)
    if (state === undefined) return undefined
    while (state.committed.has(state.firstAdded)) state.firstAdded += 1
    return state.firstAdded
  }

  /** Whether the partition was added, and is not known to have had a commit. */
  isNew({ topicId, partition }: AssignedPartition): boolean {
    return partition >= (this.firstAdded(topicId) ?? 0) && this.topics.get(topicId)?.committed.has(partition) !== true
  }

  private computeDigests(): Map<string, string> {
    const { view, subscription } = this
    // A single topic's digest would be deleted with it.
    if (subscription.topics.length < 2 && (subscription.patterns ?? []).length === 0) return new Map()
    // All members must use this order, or a topic's owner could leave the digest to a member that leaves it out too.
    const names = this.names.toSorted((a, b) => view.partitionCount(b) - view.partitionCount(a) || (a < b ? -1 : 1))
    const begun = names.flatMap((topic) => {
      const topicId = view.topic(topic)?.id ?? ''
      const state = this.topics.get(topicId)
      return state !== undefined && (!state.isNew || state.committed.size > 0) ? [topicId] : []
    })
    const digest = begun.every((topicId) => isKnownOrigin({ clusterId: view.clusterId, topicId })) ? topicDigest(subscription, begun) : ''
    return new Map(begun.slice(0, carriersMax).map((it) => [it, digest]))
  }
}
