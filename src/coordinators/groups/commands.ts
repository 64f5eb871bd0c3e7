import type { Millis, Offset, Timestamp, Uuid } from '../../base/units.ts'
import type { apis } from '../../protocol/apis.ts'
import type { OffsetsRestore, StagedOnBroker } from '../../protocol/deleted-topics.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { Draft, Message } from '../../protocol/schema.ts'
import type { EndTransactionRecord } from './records/group-record.ts'
import type { ShareStateChange, StateFailures } from './share/state-partitions.ts'

/**
 * The APIs that a group coordinator serves, by their names in `apis`. A request for several groups is split by `__consumer_offsets`
 * partition before it gets here. OffsetFetch always has the shape of version 8 and later (`groups`), with topic names and ids filled in
 * where known. OffsetCommit has every topic's name in all versions.
 */
export type GroupApi =
  | 'joinGroup'
  | 'syncGroup'
  | 'heartbeat'
  | 'leaveGroup'
  | 'offsetCommit'
  | 'txnOffsetCommit'
  | 'offsetFetch'
  | 'offsetDelete'
  | 'deleteGroups'
  | 'listGroups'
  | 'describeGroups'
  | 'consumerGroupHeartbeat'
  | 'consumerGroupDescribe'
  | 'streamsGroupHeartbeat'
  | 'streamsGroupDescribe'
  | ShareGroupApi

export type ShareGroupApi =
  'shareGroupHeartbeat' | 'shareGroupDescribe' | 'describeShareGroupOffsets' | 'alterShareGroupOffsets' | 'deleteShareGroupOffsets'

export interface RequestContext {
  /** The request's API version. Some rules differ between versions. */
  readonly version: number
  readonly clientId: string
  /** In Kafka's format: '/' followed by the address. */
  readonly clientHost: string
  /** Absent without an authorizer. */
  readonly topicRights?: TopicRights
}

/** The topics that a member's regex may match. */
export interface TopicRights {
  /** Changes whenever the ACLs change. */
  readonly aclVersion: number
  mayDescribe(topic: string): boolean
}

export type GroupRequest<K extends GroupApi> = Message<(typeof apis)[K]['request']>
export type GroupResponse<K extends GroupApi> = Draft<(typeof apis)[K]['response']>

export interface ApiCommandOf<K extends GroupApi> {
  readonly api: K
  readonly request: GroupRequest<K>
  readonly context: RequestContext
}
export type ApiCommand = { [K in GroupApi]: ApiCommandOf<K> }[GroupApi]

/** The first command after this node becomes the partition's coordinator. Restarts all sessions. */
export interface ActivateCommand {
  readonly api: 'activate'
}

/** These topics were created or deleted, or got more partitions. */
export interface TopicsChangedCommand {
  readonly api: 'topicsChanged'
  readonly names: ReadonlySet<string>
  /** Missing if a snapshot has replaced the metadata. */
  readonly deletions?: readonly TopicDeletion[] | undefined
}

export interface TopicDeletion {
  readonly name: string
  readonly id: Uuid
  readonly isPurged: boolean
}

/** Prepares the offsets of a deleted topic for `topic restore`. */
export interface StageOffsetsCommand {
  readonly api: 'stageOffsets'
  readonly restore: OffsetsRestore
}

export interface StagedOffsets extends Pick<StagedOnBroker, 'groups'> {
  readonly errorCode: ErrorCode
  /** False if the batch was full. */
  readonly isComplete: boolean
}

/** The facts that decide which offsets outlast `offsets.retention.minutes`. */
export interface ReadableOffsets {
  /** Undefined if it is unknown. */
  readonly logStartOf: (topicId: Uuid, partition: number) => Offset | undefined
  readonly evictedGroups: ReadonlySet<string>
}

export interface ExpiryCheck {
  readonly wallTime: Timestamp
  /** Without it, offsets expire by time alone, as in Kafka. */
  readonly readable?: ReadableOffsets | undefined
}

/** Checks for expired offsets and groups (`offsets.retention.check.interval.ms`). */
export interface ExpireCommand extends ExpiryCheck {
  readonly api: 'expire'
}

/** Postpones deadlines after writes were impossible for `byMs`, during which the members' requests were rejected. */
export interface PostponeCommand {
  readonly api: 'postpone'
  readonly byMs: Millis
}

/** Moves all deadlines as if `ms` had passed without a request. Only test clusters submit it. */
export interface SkipTimeCommand {
  readonly api: 'skipTime'
  readonly ms: Millis
}

/** Removes a member that has had no connection for `odradek.group.disconnect.timeout.ms`, or whose topic a failback has truncated. */
export interface EndSessionCommand {
  readonly api: 'endSession'
  readonly reason: 'disconnected' | 'truncated' | 'replaced'
  readonly groupId: string
  readonly memberId: string
}

export type TransactionMarker = Omit<EndTransactionRecord, 'type'>

/** Writes a transaction marker, which commits or discards the producer's pending offsets. */
export interface CompleteTransactionCommand {
  readonly api: 'completeTransaction'
  readonly marker: TransactionMarker
}

export interface CompleteShareStateChangeCommand {
  readonly api: 'completeShareStateChange'
  /** The object from the reply. It is compared by identity, so a state machine that was loaded later ignores it. */
  readonly change: ShareStateChange
  readonly failures: StateFailures
}

export type InternalCommand = PostponeCommand | SkipTimeCommand | ActivateCommand | TopicsChangedCommand | ExpireCommand | EndSessionCommand
export type GroupCommand = ApiCommand | CompleteTransactionCommand | CompleteShareStateChangeCommand | StageOffsetsCommand | InternalCommand

export interface ApiReplyOf<K extends GroupApi> {
  readonly api: K
  readonly response: GroupResponse<K>
  /** The host runs these through the persister. Except for a heartbeat, their outcomes complete the response. */
  readonly stateChanges?: readonly ShareStateChange[]
}
export type ApiReply = { [K in GroupApi]: ApiReplyOf<K> }[GroupApi]
export interface InternalReply {
  readonly api: InternalCommand['api']
  readonly response: null
}
export interface CompletionReply<Api> {
  readonly api: Api
  readonly response: ErrorCode
}
export type GroupReply =
  | ApiReply
  | CompletionReply<'completeTransaction'>
  | CompletionReply<'completeShareStateChange'>
  | { readonly api: 'stageOffsets'; readonly response: StagedOffsets }
  | InternalReply
