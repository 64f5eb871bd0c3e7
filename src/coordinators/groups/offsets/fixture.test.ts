import assert from 'node:assert/strict'
import { Deadlines } from '../../../base/deadlines.ts'
import type { Ticket } from '../../../base/machine.ts'
import { Prng } from '../../../base/prng.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Draft, Message, Schema } from '../../../protocol/schema.ts'
import { replayGroupMetadata } from '../classic/replay.ts'
import type { ApiReply } from '../commands.ts'
import type { GroupDeadline } from '../group-deadline.ts'
import type { AnyGroup } from '../group.ts'
import type { EndTransactionRecord, GroupLogRecord, GroupKey, GroupRecord, GroupValue } from '../records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../records/record-bytes.ts'
import { ResultBuilder, type TicketedCommand } from '../result-builder.ts'
import { defaultShareGroupConfig, defaultStreamsGroupConfig, type GroupSettings } from '../settings.ts'
import type { Group, GroupsState, GroupTopic } from '../state.ts'
import { onOffsetsDeadline } from './deadlines.ts'
import { deleteGroups } from './delete-groups.ts'
import { deleteOffsetsOfTopics } from './deleted-topics.ts'
import { expireOffsets } from './expiry.ts'
import { listGroups } from './list-groups.ts'
import { offsetCommit } from './offset-commit.ts'
import { offsetDelete } from './offset-delete.ts'
import { offsetFetch } from './offset-fetch.ts'
import { OffsetStore } from './offset-store.ts'
import { replayOffset } from './replay.ts'

const entries = { offsetCommit, offsetFetch, offsetDelete, deleteGroups, listGroups } as const
export type OffsetsApi = keyof typeof entries
type Request<K extends OffsetsApi> = Draft<(typeof apis)[K]['request']>
export type Response<K extends OffsetsApi> = Message<(typeof apis)[K]['response']>
type Entry = (state: GroupsState, result: ResultBuilder, command: TicketedCommand<OffsetsApi>) => void

const settings: GroupSettings = {
  consumerProtocolEnabled: true,
  groupMinSessionTimeoutMs: 6_000,
  groupMaxSessionTimeoutMs: 1_800_000,
  groupInitialRebalanceDelayMs: 3_000,
  groupMaxSize: 1_000,
  groupConsumerMaxSize: 1_000,
  groupConsumerAssignors: ['uniform', 'range'],
  groupConsumerMigrationPolicy: 'bidirectional',
  groupConsumerRegexRefreshIntervalMs: 600_000,
  offsetMetadataMaxBytes: 4096,
  offsetsRetentionMs: 10_000,
  recordBatchBytesMax: 1_048_588,
}

export const wallStart = 1_700_000_000_000
const ids = { orders: 'VmG1Xq2yRg2k3sTnJw7ZQA', clicks: 'AmG1Xq2yRg2k3sTnJw7ZQQ' }

function topic(name: string, id: string): GroupTopic {
  return { name, id, partitionCount: 100, racks: () => [] }
}

/**
 * Runs the offsets code without the rest of the state machine, on a fake clock. Records are replayed immediately, and records and requests
 * are encoded and decoded. The topics are `orders` and `clicks`.
 */
export class OffsetsHarness {
  now = 0
  wall = wallStart
  readonly ids = ids
  readonly topics = new Map<string, GroupTopic>(Object.entries(ids).map(([name, id]) => [name, topic(name, id)]))
  readonly state: GroupsState
  /** Ids of the stub groups. */
  private readonly overrides = new Set<string>()
  /** The records of the last operation. */
  written: readonly GroupRecord[] = []

  constructor(changed: Partial<GroupSettings> = {}) {
    this.state = {
      deps: {
        settings: { ...settings, ...changed },
        consumerConfig: () => ({ sessionTimeoutMs: 45_000, heartbeatIntervalMs: 5_000, assignmentIntervalMs: 0 }),
        streamsConfig: () => defaultStreamsGroupConfig,
        shareConfig: () => defaultShareGroupConfig,
        topics: {
          byName: (name) => this.topics.get(name),
          byId: (id) => [...this.topics.values()].find((it) => it.id === id),
          names: () => this.topics.keys(),
        },
        entropy: new Prng(1),
        wallTime: () => this.wall,
      },
      groups: new Map(),
      offsets: new OffsetStore(),
      deadlines: new Deadlines<GroupDeadline>(),
    }
  }

  setTopic(name: string, id: string | null): void {
    if (id === null) this.topics.delete(name)
    else this.topics.set(name, topic(name, id))
  }

  /** Adds a stub group whose behaviour the test overrides. */
  group(groupId: string, overrides: Partial<AnyGroup>): void {
    const group: AnyGroup = {
      groupId,
      type: 'classic',
      stateName: 'Stable',
      protocolType: 'consumer',
      isEmpty: false,
      commitError: () => ErrorCode.NONE,
      fetchError: () => ErrorCode.NONE,
      offsetDeleteError: () => ErrorCode.NONE,
      isSubscribedTo: () => false,
      deleteError: () => ErrorCode.NON_EMPTY_GROUP,
      tombstones: () => [{ type: 'groupMetadata', key: { group: groupId }, value: null }],
      expiryBasis: { kind: 'commit' },
      ...overrides,
    }
    this.state.groups.set(groupId, group as Group)
    this.overrides.add(groupId)
  }

  call<K extends OffsetsApi>(api: K, request: Request<K>, version: number = apis[api].versionMax): Response<K> {
    const schemas: { readonly request: Schema; readonly response: Schema } = apis[api]
    const command = {
      api,
      request: decode(schemas.request, version, encode(schemas.request, version, request)),
      context: { version, clientId: 'client', clientHost: '/127.0.0.1' },
      ticket: 1,
    }
    const entry = entries[api] as unknown as Entry
    const replies = this.result((result) => entry(this.state, result, command as unknown as TicketedCommand<OffsetsApi>))
    assert.equal(replies.length, 1)
    const reply = replies[0]?.reply as ApiReply
    assert.equal(reply.api, api)
    // The response is not encoded, because versions with topic ids omit the names. The handler's tests cover that
    return reply.response as unknown as Response<K>
  }

  expire(): void {
    this.result((result) => expireOffsets(this.state, result, { wallTime: this.wall }))
  }

  topicsChanged(...names: readonly string[]): void {
    this.result((result) => deleteOffsetsOfTopics(this.state, result, names))
  }

  /** Runs the next deadline. Returns false if there is none. */
  wake(): boolean {
    this.now = Math.max(this.now, Math.min(this.state.deadlines.wakeAt(), Number.MAX_SAFE_INTEGER))
    const deadline = this.state.deadlines.take(this.now)
    if (deadline === null) return false
    assert.ok(deadline.kind === 'offsetsExpiry' || deadline.kind === 'offsetsOfDeletedTopics', deadline.kind)
    this.result((result) => onOffsetsDeadline(this.state, result, deadline))
    return true
  }

  private result(run: (result: ResultBuilder) => void): readonly { readonly to: Ticket; readonly reply: unknown }[] {
    const result = new ResultBuilder(this.now)
    run(result)
    this.written = result.records
    for (const record of result.records) this.replay(throughBytes(record))
    return result.replies
  }

  replay(record: GroupLogRecord): void {
    if (record.type === 'offsetCommit' || record.type === 'pendingOffset') replayOffset(this.state, record)
    else if (record.type === 'endTransaction') this.state.offsets.endTransaction(record)
    else if (record.type !== 'groupMetadata') assert.fail(`unexpected ${record.type} record in an offsets test`)
    else if (this.overrides.has(record.key.group)) this.state.groups.delete(record.key.group)
    else replayGroupMetadata(this.state, record)
  }

  /** The keys of the last operation's records. Tombstones are prefixed with '-'. */
  get writtenKeys(): readonly string[] {
    return this.written.map((record) => `${record.value === null ? '-' : ''}${shownKey(record)}`)
  }

  /** Returns `offset@metadata`, 'none' or the error code for each partition. */
  fetch(groupId: string, name: string, partitions: readonly number[], requireStable = false): readonly string[] {
    const response = this.call('offsetFetch', { groups: [{ groupId, topics: [{ name, partitionIndexes: partitions }] }], requireStable }, 9)
    const [group] = response.groups
    assert.ok(group !== undefined)
    if (group.errorCode !== ErrorCode.NONE) return [`group error ${group.errorCode}`]
    return (group.topics[0]?.partitions ?? []).map(shown)
  }

  /** Commits `offset` for each partition as a non-member, and returns the error codes. */
  commit(groupId: string, name: string, partitions: readonly number[], offset: number, metadata: string | null = ''): readonly number[] {
    const request = {
      groupId,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [
        {
          name,
          partitions: partitions.map((partitionIndex) => ({ partitionIndex, committedOffset: offset, committedMetadata: metadata })),
        },
      ],
    }
    return errorsOf(this.call('offsetCommit', request, 9))
  }
}

export function errorsOf(response: Response<'offsetCommit'> | Response<'offsetDelete'>): readonly number[] {
  return response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
}

function shown(it: {
  readonly committedOffset: number
  readonly committedLeaderEpoch?: number
  readonly metadata: string | null
  readonly errorCode: number
}): string {
  if (it.errorCode !== ErrorCode.NONE) return `error ${it.errorCode}`
  if (it.committedOffset !== -1) return `${it.committedOffset}@${it.metadata}`
  assert.deepEqual([it.committedLeaderEpoch, it.metadata], [-1, ''])
  return 'none'
}

function shownKey(record: GroupRecord): string {
  if (record.type === 'offsetCommit') return `${record.key.group}/${record.key.topic}/${record.key.partition}`
  return `${record.type}:${'group' in record.key ? record.key.group : record.key.groupId}`
}

function throughBytes(record: GroupRecord): GroupRecord {
  const { key, value } = encodeGroupRecord(record)
  const read = decodeGroupRecord(key, value)
  assert.ok(read.type !== 'unknown')
  return read
}

export function endTransaction(committed: boolean, producerId = 7): EndTransactionRecord {
  return { type: 'endTransaction', producerId, producerEpoch: 0, coordinatorEpoch: 0, committed, transactionVersion: 0 }
}

export function offsetKey(group: string, name: string, partition: number): GroupKey<'offsetCommit'> {
  return { group, topic: name, partition }
}

export function offsetValue(offset: number, changed: Partial<GroupValue<'offsetCommit'>> = {}): GroupValue<'offsetCommit'> {
  return { offset, leaderEpoch: -1, metadata: '', commitTimestamp: wallStart, expireTimestamp: -1, topicId: ids.orders, ...changed }
}
