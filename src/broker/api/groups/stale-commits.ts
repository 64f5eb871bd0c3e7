import type { Log } from '../../../base/ports.ts'
import { NO_EPOCH, NO_OFFSET, type Offset, type Timestamp } from '../../../base/units.ts'
import { mirrorOf, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { Handler, RequestContext, RequestOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { unverifiedGroupLog } from '../../coordinators/unverified-groups.ts'
import type { EndOffsets } from '../../lag/end-offsets.ts'
import { arrivalWindowMs, failoverLinkOf, isSwitchedHere } from '../../replicas/features/recent-switch.ts'
import type { GroupHandlersContext } from './context.ts'
import { groupCommand } from './group-command.ts'
import { refusal } from './offset-commit.ts'

type Commit = Pick<RequestOf<'offsetCommit'>, 'groupId' | 'generationIdOrMemberEpoch' | 'topics'>
type Topic = Commit['topics'][number]
type Partition = Topic['partitions'][number]

interface CommitHandlers {
  readonly offsetCommit: Handler<'offsetCommit'>
  readonly txnOffsetCommit: Handler<'txnOffsetCommit'>
}

interface SwitchedTopic {
  readonly image: TopicImage
  readonly mirror: TopicMirror
}

/**
 * Lowers a commit to the switch offset if its position counts records that a failover lost, because new records have those offsets now
 * (decision 0142). A refusal would end a Java application in `commitSync`.
 */
export class StaleCommits {
  private readonly broker: GroupHandlersContext
  private readonly endOffsets: Pick<EndOffsets, 'endOfEpoch'>
  private readonly logUnverified: (group: string, topic: string) => void
  private readonly switchOffsets = new WeakMap<TopicMirror, Map<number, Offset>>()
  private readonly firstOldEpochAt = new WeakMap<TopicMirror, Timestamp>()
  /** The latest unfinished check of each group. Later commits wait for it, so that they stay in order. */
  private readonly checks = new Map<string, Promise<unknown>>()

  constructor(broker: GroupHandlersContext, endOffsets: Pick<EndOffsets, 'endOfEpoch'>, log: Log) {
    this.broker = broker
    this.endOffsets = endOffsets
    this.logUnverified = unverifiedGroupLog(broker.clock, log, 'no-epoch')
  }

  wrap({ offsetCommit, txnOffsetCommit }: CommitHandlers): CommitHandlers {
    return { offsetCommit: this.guard(offsetCommit), txnOffsetCommit: this.guard(txnOffsetCommit) }
  }

  private guard<Request extends Commit, Result>(commit: (request: Request, context: RequestContext) => Result | Promise<Result>) {
    return (request: Request, context: RequestContext) => {
      const { groupId } = request
      const previous = this.checks.get(groupId)
      if (previous === undefined && !request.topics.some((it) => this.suspectTopic(request, it) !== null)) return commit(request, context)
      const lowered = Promise.all(request.topics.map((it) => this.lowerTopic(request, it, context)))
      const check = Promise.all([lowered, previous]).finally(() => {
        if (this.checks.get(groupId) === check) this.checks.delete(groupId)
      })
      this.checks.set(groupId, check)
      return check.then(async ([topics]) =>
        topics.every((it) => it !== null)
          ? await commit({ ...request, topics }, context)
          : { topics: request.topics.map((it) => refusal(it, it.partitions, ErrorCode.COORDINATOR_NOT_AVAILABLE)) },
      )
    }
  }

  private suspectTopic(request: Commit, { name, topicId, partitions }: Topic): SwitchedTopic | null {
    const { topics } = this.broker.image
    const image = name === '' ? topics.byId(topicId) : topics.byName(name)
    if (image === undefined) return null
    const mirror = mirrorOf(this.broker.image, image.name)
    return mirror !== null && isSwitchedHere(mirror) && partitions.some((it) => isSuspect(request, it, mirror)) ? { image, mirror } : null
  }

  /** Null if a leader is unavailable. */
  private async lowerTopic(request: Commit, topic: Topic, context: RequestContext): Promise<Topic | null> {
    const switched = this.suspectTopic(request, topic)
    if (switched === null) return topic
    const partitions = await Promise.all(topic.partitions.map((it) => this.lower(request, switched, it, context)))
    return partitions.every((it) => it !== null) ? { ...topic, partitions } : null
  }

  private async lower(request: Commit, topic: SwitchedTopic, commit: Partition, context: RequestContext): Promise<Partition | null> {
    const { partitionIndex, committedOffset, committedLeaderEpoch } = commit
    const state = topic.image.partitions[partitionIndex]
    if (state === undefined || !isSuspect(request, commit, topic.mirror)) return commit
    const switchOffset = await this.switchOffsetOf(topic, partitionIndex)
    if (switchOffset === null) return null
    if (committedOffset <= switchOffset) return commit
    const stored = await this.storedCommit(request.groupId, topic.image, partitionIndex, context)
    if (committedLeaderEpoch < 0) {
      // Without an epoch, the only evidence is a first commit above the switch offset that also exceeds the log.
      if (stored.offset > switchOffset) return commit
      const logEndOffset = await this.endOffsets.endOfEpoch(topic.image, partitionIndex, state.leaderEpoch)
      if (logEndOffset === null) return null
      if (committedOffset <= logEndOffset) {
        if (failoverLinkOf(this.broker.image, topic.mirror) !== null) this.logUnverified(request.groupId, topic.image.name)
        return commit
      }
    } else {
      // A client that always sends the same epoch must make progress too. Its stored commit identifies it after a restart or an upgrade.
      const hasFixedEpoch = stored.offset > switchOffset && stored.epoch === committedLeaderEpoch
      if (hasFixedEpoch || !this.expectsArrivals(topic.mirror)) return commit
    }
    return { ...commit, committedOffset: switchOffset, committedLeaderEpoch: NO_EPOCH }
  }

  /** The coordinator does not know the time of the switch, so the first call starts the window. */
  private expectsArrivals(mirror: TopicMirror): boolean {
    const now = this.broker.clock.wall()
    const since = this.firstOldEpochAt.get(mirror) ?? now
    this.firstOldEpochAt.set(mirror, since)
    return now - since < arrivalWindowMs
  }

  private async switchOffsetOf({ image, mirror }: SwitchedTopic, partition: number): Promise<Offset | null> {
    // A partition that was added after the switch counts its epochs from 0, and has no copied records.
    if ((image.partitions[partition]?.leaderEpoch ?? NO_EPOCH) < mirror.promotionEpoch) return Infinity
    const known = this.switchOffsets.get(mirror) ?? new Map<number, Offset>()
    this.switchOffsets.set(mirror, known)
    const offset = known.get(partition) ?? (await this.endOffsets.endOfEpoch(image, partition, mirror.promotionEpoch - 1))
    if (offset !== null) known.set(partition, offset)
    return offset
  }

  private async storedCommit(groupId: string, { name, id }: TopicImage, partition: number, context: RequestContext) {
    const group = { groupId, memberId: null, memberEpoch: NO_EPOCH, topics: [{ name, topicId: id, partitionIndexes: [partition] }] }
    const request = { groupId, topics: null, groups: [group], requireStable: false }
    const { groups } = await this.broker.groups.submit(groupId, groupCommand('offsetFetch', request, context))
    const stored = groups?.[0]?.topics?.[0]?.partitions?.[0]
    return { offset: stored?.committedOffset ?? NO_OFFSET, epoch: stored?.committedLeaderEpoch ?? NO_EPOCH }
  }
}

/** A member needs no epoch: its commit is accepted only after it has joined here, and has started from the committed offsets. */
function isSuspect({ generationIdOrMemberEpoch }: Commit, { committedLeaderEpoch }: Partition, { promotionEpoch }: TopicMirror): boolean {
  return committedLeaderEpoch < 0 ? generationIdOrMemberEpoch < 0 : committedLeaderEpoch < promotionEpoch
}
