import { unreachable } from '../../base/assert.ts'
import { Deadlines } from '../../base/deadlines.ts'
import type { Decision, Ticket } from '../../base/machine.ts'
import type { Millis, Offset, Timestamp, Uuid } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'
import { activateClassicGroups } from './classic/activation.ts'
import { onClassicDeadline } from './classic/deadlines.ts'
import { describeGroups } from './classic/describe.ts'
import { heartbeat } from './classic/heartbeat.ts'
import { joinGroup } from './classic/join.ts'
import { leaveGroup } from './classic/leave.ts'
import { replayGroupMetadata } from './classic/replay.ts'
import { syncGroup } from './classic/sync.ts'
import type { ApiCommand, GroupCommand, GroupReply, ReadableOffsets, ShareGroupApi } from './commands.ts'
import { activateConsumerGroups } from './consumer/activation.ts'
import { heartbeatOfClassicMember, joinAsClassicMember, leaveAsClassicMember, syncAsClassicMember } from './consumer/classic/requests.ts'
import { onConsumerDeadline } from './consumer/deadlines.ts'
import { consumerGroupDescribe } from './consumer/describe.ts'
import { consumerGroupHeartbeat } from './consumer/heartbeat.ts'
import { isConsumerRecord, replayConsumerGroup } from './consumer/replay.ts'
import { onTopicsChanged } from './consumer/topics-changed.ts'
import { endSession } from './end-session.ts'
import type { GroupDeadline } from './group-deadline.ts'
import { groupBytes, type Growth, growthOf, keptOffsetBytes } from './memory/estimates.ts'
import type { AbandonedGroup } from './memory/eviction.ts'
import type { VisitGroupSize } from './memory/group-budget.ts'
import { maybeReportArrival } from './moved-groups.ts'
import { onOffsetsDeadline } from './offsets/deadlines.ts'
import { deleteGroups } from './offsets/delete-groups.ts'
import { activateOffsets, deleteOffsetsOfTopics, expireKeptOffsets } from './offsets/deleted-topics.ts'
import { abandonedGroups, expireOffsets, partitionsOfDueOffsets } from './offsets/expiry.ts'
import { listGroups } from './offsets/list-groups.ts'
import { offsetCommit, txnOffsetCommit } from './offsets/offset-commit.ts'
import { offsetDelete } from './offsets/offset-delete.ts'
import { offsetFetch } from './offsets/offset-fetch.ts'
import { OffsetStore } from './offsets/offset-store.ts'
import { replayOffset } from './offsets/replay.ts'
import { stageOffsets } from './offsets/stage-offsets.ts'
import type { TopicOffsets } from './offsets/topic-offsets.ts'
import type { GroupLogRecord } from './records/group-record.ts'
import { ResultBuilder } from './result-builder.ts'
import { alterShareGroupOffsets, deleteShareGroupOffsets } from './share/admin.ts'
import { activateShareGroups, onShareDeadline, onShareTopicsChanged } from './share/deadlines.ts'
import { listSharePartitions, shareGroupDescribe } from './share/describe.ts'
import { shareGroupHeartbeat } from './share/heartbeat.ts'
import { isShareRecord, replayShareGroup } from './share/replay.ts'
import { completeStateChange } from './share/state-change.ts'
import type { Group, GroupsDeps, GroupsState } from './state.ts'
import { onStreamsTopicsChanged } from './streams/configuration.ts'
import { activateStreamsGroups, onStreamsDeadline } from './streams/deadlines.ts'
import { streamsGroupDescribe } from './streams/describe.ts'
import { streamsGroupHeartbeat } from './streams/heartbeat.ts'
import { isStreamsRecord, replayStreamsGroup } from './streams/replay.ts'

/** A group and its committed offsets by topic, for monitoring. Both are live objects, which the reader must not change. */
export interface GroupView {
  readonly group: Group
  readonly offsets: ReadonlyMap<string, TopicOffsets>
  /** The group existed before this coordinator became active. */
  readonly isInherited: boolean
}

/** A wake-up later than this is not timer jitter: the node itself was paused and could not read heartbeats. */
const lateWakeMsMin: Millis = 1_000
/** Members whose requests were rejected retry within this time: twice the largest `group.consumer.heartbeat.interval.ms`. */
const postponeMaxMs: Millis = 30_000

/**
 * The groups and offsets of one `__consumer_offsets` partition, built by replaying that partition.
 *
 *  1. Only `replay` changes persisted state. `decide` may change in-memory state: sessions, pending joins and syncs, and pending
 *     member ids.
 *  2. On a standby, and while the log is loading, only `replay` is called. The first command afterwards is `activate`, which gives
 *     every member a full session.
 *  3. A deferred response (JoinGroup, SyncGroup) is stored in its group by ticket, and is sent exactly once.
 *  4. A group has one type at a time, which selects the handler. While a consumer group has members, classic requests go to
 *     `consumer/classic/` (KIP-848 migration). Group ids are one namespace for all types. A log from a release without share and streams
 *     groups can hold two types under one id; the later records then replace the earlier group.
 *  5. TxnOffsetCommit and markers change no in-memory state in `decide`, because the log may reject their batch for a fenced epoch.
 */
export class GroupStateMachine implements HostedStateMachine<GroupCommand, GroupLogRecord, GroupReply> {
  private readonly state: GroupsState
  private inherited = new WeakSet<Group>()
  private activatedAt: Millis = -Infinity

  constructor(deps: GroupsDeps) {
    this.state = { deps, groups: new Map(), offsets: new OffsetStore(), deadlines: new Deadlines<GroupDeadline>() }
  }

  views(): GroupView[] {
    const { groups, offsets } = this.state
    return Array.from(groups.values(), (group) => ({
      group,
      offsets: offsets.topicsOf(group.groupId),
      isInherited: this.inherited.has(group),
    }))
  }

  /** The offsets of a group that this coordinator has taken over at or after `since`. */
  inheritedOffsets(groupId: string, since: Millis): GroupView['offsets'] | null {
    const group = this.state.groups.get(groupId)
    return group !== undefined && this.activatedAt >= since && this.inherited.has(group) ? this.state.offsets.topicsOf(groupId) : null
  }

  /** The ids of all members, if the group reads one of the topics. */
  membersReading(groupId: string, topics: readonly string[]): string[] {
    const group = this.state.groups.get(groupId)
    if (group === undefined || !topics.some((it) => group.isSubscribedTo(it))) return []
    return [...(group.type === 'classic' ? group.members.all() : group.members.values())].map((it) => it.memberId)
  }

  measure(visit: VisitGroupSize): void {
    for (const group of this.state.groups.values()) visit(group.groupId, groupBytes(group, this.state.offsets))
    const { kept } = this.state.offsets
    for (const groupId of kept.groupIds()) visit(groupId, keptOffsetBytes(groupId, kept))
  }

  /** The estimated memory of all groups. */
  get usedBytes(): number {
    let total = 0
    this.measure((_groupId, bytes) => (total += bytes))
    return total
  }

  partitionsOfDueOffsets(wallTime: Timestamp): Iterable<readonly [Uuid, number]> {
    return partitionsOfDueOffsets(this.state, wallTime)
  }

  abandonedGroups(wallTime: Timestamp, logStartOf: ReadableOffsets['logStartOf']): Iterable<AbandonedGroup> {
    return abandonedGroups(this.state, wallTime, logStartOf)
  }

  growthOf(groupId: string, command: GroupCommand): Growth | null {
    return growthOf(this.state, groupId, command)
  }

  expectOffset(_next: Offset): void {
    // Group records do not depend on their log offset
  }

  replay(record: GroupLogRecord): void {
    const { state } = this
    switch (record.type) {
      case 'offsetCommit':
      case 'pendingOffset':
        return replayOffset(state, record)
      case 'keptOffset':
        return state.offsets.kept.replay(record.key, record.value)
      case 'endTransaction':
        return state.offsets.endTransaction(record)
      case 'groupMetadata':
        return replayGroupMetadata(state, record)
      default:
        if (isConsumerRecord(record)) return replayConsumerGroup(state, record)
        if (isStreamsRecord(record)) return replayStreamsGroup(state, record)
        return isShareRecord(record) ? replayShareGroup(state, record) : unreachable(record)
    }
  }

  decide(now: Millis, ticket: Ticket, command: GroupCommand): Decision<GroupLogRecord, GroupReply> {
    const result = new ResultBuilder(now)
    const { state } = this
    switch (command.api) {
      case 'activate':
        this.inherited = new WeakSet(state.groups.values())
        this.activatedAt = now
        activateClassicGroups(state, result)
        activateConsumerGroups(state, result)
        activateStreamsGroups(state, result)
        activateShareGroups(state, result)
        activateOffsets(state, result)
        break
      case 'topicsChanged':
        onTopicsChanged(state, command.names)
        onShareTopicsChanged(state, result)
        onStreamsTopicsChanged(state, command.names)
        deleteOffsetsOfTopics(state, result, command.names, command.deletions)
        break
      case 'postpone':
        state.deadlines.deferUntil(now + Math.min(command.byMs, postponeMaxMs))
        break
      case 'skipTime':
        state.deadlines.bringForward(command.ms, now)
        break
      case 'endSession':
        endSession(state, result, command)
        break
      case 'expire':
        expireOffsets(state, result, command)
        expireKeptOffsets(state, result, command.wallTime)
        break
      case 'stageOffsets':
        result.respond(ticket, { api: command.api, response: stageOffsets(state, result, command.restore) })
        return result
      case 'txnOffsetCommit':
        maybeReportArrival(state, command)
        return txnOffsetCommit(state, { ...command, ticket })
      case 'completeShareStateChange':
        result.respond(ticket, { api: command.api, response: completeStateChange(state, result, command) })
        return result
      case 'completeTransaction': {
        const reply = { api: command.api, response: ErrorCode.NONE }
        return { records: [{ ...command.marker, type: 'endTransaction' }], replies: [{ to: ticket, reply }] }
      }
      default:
        maybeReportArrival(state, command)
        this.handleRequest(result, ticket, command)
        return result
    }
    result.respond(ticket, { api: command.api, response: null })
    return result
  }

  private handleRequest(result: ResultBuilder, ticket: Ticket, command: Exclude<ApiCommand, { readonly api: 'txnOffsetCommit' }>): void {
    const { state } = this
    switch (command.api) {
      case 'joinGroup':
        return (this.isActiveConsumerGroup(command.request.groupId) ? joinAsClassicMember : joinGroup)(state, result, {
          ...command,
          ticket,
        })
      case 'syncGroup':
        return (this.isActiveConsumerGroup(command.request.groupId) ? syncAsClassicMember : syncGroup)(state, result, {
          ...command,
          ticket,
        })
      case 'heartbeat':
        return (this.isActiveConsumerGroup(command.request.groupId) ? heartbeatOfClassicMember : heartbeat)(state, result, {
          ...command,
          ticket,
        })
      case 'leaveGroup':
        return (this.isActiveConsumerGroup(command.request.groupId) ? leaveAsClassicMember : leaveGroup)(state, result, {
          ...command,
          ticket,
        })
      case 'consumerGroupHeartbeat':
        return consumerGroupHeartbeat(state, result, { ...command, ticket })
      default:
        return handleOtherRequest(state, result, ticket, command)
    }
  }

  private isActiveConsumerGroup(groupId: string): boolean {
    const group = this.state.groups.get(groupId)
    return group?.type === 'consumer' && !group.isEmpty
  }

  wakeAt(): Millis {
    return this.state.deadlines.wakeAt()
  }

  wake(now: Millis): Decision<GroupLogRecord, GroupReply> {
    const result = new ResultBuilder(now)
    const { deadlines } = this.state
    const late = now - deadlines.wakeAt()
    if (late < 0) return result
    // Add time to read the requests that arrived during the pause
    if (late > lateWakeMsMin) deadlines.postpone(late + lateWakeMsMin)
    const deadline = deadlines.take(now)
    if (deadline !== null) this.deadline(result, deadline)
    return result
  }

  private deadline(result: ResultBuilder, deadline: GroupDeadline): void {
    switch (deadline.kind) {
      case 'classicSession':
      case 'classicPendingJoin':
      case 'classicInitialJoin':
      case 'classicRebalance':
      case 'classicPendingSync':
        return onClassicDeadline(this.state, result, deadline)
      case 'shareSession':
      case 'shareDeletedTopics':
        return onShareDeadline(this.state, result, deadline)
      case 'streamsSession':
      case 'streamsRevocation':
      case 'streamsInitialRebalance':
        return onStreamsDeadline(this.state, result, deadline)
      case 'offsetsExpiry':
      case 'offsetsOfDeletedTopics':
      case 'keptOffsetsExpiry':
        return onOffsetsDeadline(this.state, result, deadline)
      default:
        return onConsumerDeadline(this.state, result, deadline)
    }
  }
}

type Handled = 'joinGroup' | 'syncGroup' | 'heartbeat' | 'leaveGroup' | 'consumerGroupHeartbeat' | 'txnOffsetCommit'

function handleOtherRequest(
  state: GroupsState,
  result: ResultBuilder,
  ticket: Ticket,
  command: Exclude<ApiCommand, { readonly api: Handled }>,
): void {
  switch (command.api) {
    case 'offsetCommit':
      return offsetCommit(state, result, { ...command, ticket })
    case 'offsetFetch':
      return offsetFetch(state, result, { ...command, ticket })
    case 'offsetDelete':
      return offsetDelete(state, result, { ...command, ticket })
    case 'deleteGroups':
      return deleteGroups(state, result, { ...command, ticket })
    case 'listGroups':
      return listGroups(state, result, { ...command, ticket })
    case 'describeGroups':
      return describeGroups(state, result, { ...command, ticket })
    case 'consumerGroupDescribe':
      return consumerGroupDescribe(state, result, { ...command, ticket })
    case 'streamsGroupHeartbeat':
      return streamsGroupHeartbeat(state, result, { ...command, ticket })
    case 'streamsGroupDescribe':
      return streamsGroupDescribe(state, result, { ...command, ticket })
    default:
      return handleShareRequest(state, result, ticket, command)
  }
}

function handleShareRequest(
  state: GroupsState,
  result: ResultBuilder,
  ticket: Ticket,
  command: Extract<ApiCommand, { readonly api: ShareGroupApi }>,
): void {
  switch (command.api) {
    case 'shareGroupHeartbeat':
      return shareGroupHeartbeat(state, result, { ...command, ticket })
    case 'shareGroupDescribe':
      return shareGroupDescribe(state, result, { ...command, ticket })
    case 'describeShareGroupOffsets':
      return listSharePartitions(state, result, { ...command, ticket })
    case 'alterShareGroupOffsets':
      return alterShareGroupOffsets(state, result, { ...command, ticket })
    case 'deleteShareGroupOffsets':
      return deleteShareGroupOffsets(state, result, { ...command, ticket })
    default:
      return unreachable(command)
  }
}
