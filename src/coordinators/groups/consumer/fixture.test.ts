import { Deadlines } from '../../../base/deadlines.ts'
import type { Ticket } from '../../../base/machine.ts'
import { Prng } from '../../../base/prng.ts'
import type { Millis, Timestamp, Uuid } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import type { Draft, Message } from '../../../protocol/schema.ts'
import { replayGroupMetadata } from '../classic/replay.ts'
import type { GroupReply } from '../commands.ts'
import type { ConsumerDeadline, GroupDeadline } from '../group-deadline.ts'
import { OffsetStore } from '../offsets/offset-store.ts'
import type { GroupRecord } from '../records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../records/record-bytes.ts'
import { ResultBuilder } from '../result-builder.ts'
import { defaultShareGroupConfig, defaultStreamsGroupConfig, type ConsumerGroupConfig, type GroupSettings } from '../settings.ts'
import type { GroupsState, GroupTopic } from '../state.ts'
import { activateConsumerGroups } from './activation.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { OwnedPartitions } from './consumer-member.ts'
import { onConsumerDeadline } from './deadlines.ts'
import { consumerGroupDescribe } from './describe.ts'
import { consumerGroupHeartbeat } from './heartbeat.ts'
import { isConsumerRecord, replayConsumerGroup } from './replay.ts'
import { onTopicsChanged } from './topics-changed.ts'

import assert from 'node:assert/strict'

export type Heartbeat = Draft<(typeof apis)['consumerGroupHeartbeat']['request']>
export type HeartbeatResponse = Message<(typeof apis)['consumerGroupHeartbeat']['response']>
export type Described = Message<(typeof apis)['consumerGroupDescribe']['response']>['groups'][number]

export const groupId = 'readers'
export const wallStart: Timestamp = 1_700_000_000_000

const defaults: GroupSettings = {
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
  offsetsRetentionMs: 604_800_000,
  recordBatchBytesMax: 1_048_588,
}

/** Derives a topic id from the name and an incarnation number, so that a recreated topic gets a new id. */
export function topicId(name: string, incarnation = 0): Uuid {
  return Buffer.from(`${name}/${incarnation}`.padEnd(16, '.').slice(0, 16)).toString('base64url')
}

export function topic(name: string, partitionCount: number, incarnation = 0, racks: readonly string[] = []): GroupTopic {
  return { name, id: topicId(name, incarnation), partitionCount, racks: () => racks }
}

/** Converts `{ orders: [0, 1] }` to the form used in requests. */
export function owned(partitions: Readonly<Record<string, readonly number[]>>): { topicId: Uuid; partitions: readonly number[] }[] {
  return Object.entries(partitions).map(([name, these]) => ({ topicId: topicId(name), partitions: these }))
}

interface Options {
  readonly settings?: Partial<GroupSettings>
  readonly config?: Partial<ConsumerGroupConfig>
  readonly topics?: readonly GroupTopic[]
}

/**
 * Runs the consumer group code without the rest of the state machine, on a fake clock. Records are replayed immediately. Records, requests
 * and responses are all encoded and decoded. The default topics are `orders` with four partitions and `clicks` with two, and the default
 * assignment interval is 0.
 */
export class ConsumerHarness {
  now: Millis = 1_000
  wall: Timestamp = wallStart
  readonly settings: { -readonly [K in keyof GroupSettings]: GroupSettings[K] }
  readonly config: { -readonly [K in keyof ConsumerGroupConfig]: ConsumerGroupConfig[K] }
  readonly topics = new Map<string, GroupTopic>()
  /** All written records, decoded from their bytes. */
  readonly log: GroupRecord[] = []
  state: GroupsState
  /** The records of the last operation. */
  written: readonly GroupRecord[] = []
  private ticket: Ticket = 0
  private readonly entropy = new Prng(1)

  constructor({ settings, config, topics }: Options = {}) {
    this.settings = { ...defaults, ...settings }
    this.config = { sessionTimeoutMs: 45_000, heartbeatIntervalMs: 5_000, assignmentIntervalMs: 0, ...config }
    for (const one of topics ?? [topic('orders', 4), topic('clicks', 2)]) this.topics.set(one.name, one)
    this.state = this.emptyState()
  }

  private emptyState(): GroupsState {
    const deps = {
      settings: this.settings,
      consumerConfig: () => this.config,
      streamsConfig: () => defaultStreamsGroupConfig,
      shareConfig: () => defaultShareGroupConfig,
      topics: {
        byName: (name: string) => this.topics.get(name),
        byId: (id: Uuid) => [...this.topics.values()].find((one) => one.id === id),
        names: () => this.topics.keys(),
      },
      entropy: this.entropy,
      wallTime: () => this.wall,
    }
    return { deps, groups: new Map(), offsets: new OffsetStore(), deadlines: new Deadlines<GroupDeadline>() }
  }

  setTopics(...topics: readonly GroupTopic[]): void {
    for (const one of topics) this.topics.set(one.name, one)
    onTopicsChanged(this.state, new Set(topics.map(({ name }) => name)))
  }

  removeTopic(name: string): void {
    this.topics.delete(name)
    onTopicsChanged(this.state, new Set([name]))
  }

  heartbeat(request: Partial<Heartbeat>, version = 1): HeartbeatResponse {
    const { request: requestSchema, response } = apis.consumerGroupHeartbeat
    const whole = { groupId, memberId: 'a', memberEpoch: 0, ...request }
    const command = {
      api: 'consumerGroupHeartbeat',
      request: decode(requestSchema, version, encode(requestSchema, version, whole)),
      context: { version, clientId: 'client', clientHost: '/127.0.0.1' },
      ticket: (this.ticket += 1),
    } as const
    const reply = this.onlyReply(this.result((result) => consumerGroupHeartbeat(this.state, result, command)))
    assert.ok(reply.api === 'consumerGroupHeartbeat')
    return decode(response, version, encode(response, version, reply.response))
  }

  /** Sends a joining heartbeat, which subscribes to `orders` by default. */
  join(memberId: string, request: Partial<Heartbeat> = {}): HeartbeatResponse {
    return this.heartbeat({
      memberId,
      memberEpoch: 0,
      rebalanceTimeoutMs: 10_000,
      subscribedTopicNames: ['orders'],
      topicPartitions: [],
      ...request,
    })
  }

  describe(id = groupId, version = 1): Described {
    const { request: requestSchema, response } = apis.consumerGroupDescribe
    const command = {
      api: 'consumerGroupDescribe',
      request: decode(requestSchema, version, encode(requestSchema, version, { groupIds: [id], includeAuthorizedOperations: false })),
      context: { version, clientId: 'admin', clientHost: '/127.0.0.1' },
      ticket: (this.ticket += 1),
    } as const
    const reply = this.onlyReply(this.result((result) => consumerGroupDescribe(this.state, result, command)))
    assert.ok(reply.api === 'consumerGroupDescribe')
    const [group] = decode(response, version, encode(response, version, reply.response)).groups
    assert.ok(group !== undefined)
    return group
  }

  private onlyReply(result: ResultBuilder): GroupReply {
    const [response, ...others] = result.replies
    assert.ok(response !== undefined && others.length === 0)
    assert.equal(response.to, this.ticket)
    return response.reply
  }

  /** Runs one operation and replays its records, as the host would. */
  result(decide: (result: ResultBuilder) => void): ResultBuilder {
    const result = new ResultBuilder(this.now)
    decide(result)
    this.written = result.records.map(readBack)
    for (const record of this.written) replayInto(this.state, record)
    this.log.push(...this.written)
    return result
  }

  /** Advances the clock and runs expired deadlines. Returns whether there were any. */
  advance(ms: Millis): boolean {
    const end = this.now + ms
    let any = false
    for (let at = this.state.deadlines.wakeAt(); at <= end; at = this.state.deadlines.wakeAt()) {
      this.moveTo(Math.max(at, this.now))
      const deadline = this.state.deadlines.take(this.now)
      if (deadline === null) continue
      any = true
      this.result((result) => onConsumerDeadline(this.state, result, deadline as ConsumerDeadline))
    }
    this.moveTo(end)
    return any
  }

  private moveTo(now: Millis): void {
    this.wall += now - this.now
    this.now = now
  }

  /** The state that another coordinator would load from the log. */
  replayed(log: readonly GroupRecord[] = this.log): GroupsState {
    const state = this.emptyState()
    for (const record of log) replayInto(state, record)
    return state
  }

  /** Fails over to a new coordinator. */
  failOver(): void {
    this.state = this.replayed()
    this.result((result) => activateConsumerGroups(this.state, result))
  }

  group(id = groupId): ConsumerGroup {
    const group = this.state.groups.get(id)
    assert.ok(group?.type === 'consumer')
    return group
  }

  writtenTypes(): string[] {
    return this.written.map(({ type, value }) => (value === null ? `-${short(type)}` : short(type)))
  }

  /** Checks that replaying the log, compacted or not, reproduces the state, and that the group invariants hold. */
  check(): void {
    const persisted = persistedState(this.state)
    assert.deepEqual(persistedState(this.replayed()), persisted)
    assert.deepEqual(persistedState(this.replayed(compacted(this.log))), persisted)
    const half = this.log.length / 2
    assert.deepEqual(persistedState(this.replayed([...compacted(this.log.slice(0, half)), ...this.log.slice(half)])), persisted)
    for (const group of this.state.groups.values()) if (group.type === 'consumer') checkGroup(group)
  }
}

/** The log after compaction: the last record of each key, without tombstones. */
function compacted(log: readonly GroupRecord[]): GroupRecord[] {
  const last = new Map<string, number>()
  const keyOf = ({ type, key }: GroupRecord): string => JSON.stringify([type, key])
  for (const [at, record] of log.entries()) last.set(keyOf(record), at)
  return log.filter((record, at) => record.value !== null && last.get(keyOf(record)) === at)
}

function short(type: string): string {
  return type.replace(/^consumerGroup/, '')
}

export function readBack(record: GroupRecord): GroupRecord {
  const { key, value } = encodeGroupRecord(record)
  const read = decodeGroupRecord(key, value)
  assert.ok(read.type !== 'unknown')
  return read
}

export function replayInto(state: GroupsState, record: GroupRecord): void {
  if (record.type === 'groupMetadata') replayGroupMetadata(state, record)
  else if (isConsumerRecord(record)) replayConsumerGroup(state, record)
}

/** Converts partitions to the form `{ orders: [0, 1] }`. */
export function named(partitions: Iterable<{ readonly topicId: Uuid; readonly partitions: readonly number[] }>): Record<string, number[]> {
  const byName: Record<string, number[]> = {}
  for (const { topicId: id, partitions: these } of partitions) {
    byName[Buffer.from(id, 'base64url').toString().replace(/\/.*/, '')] = [...these].sort((a, b) => a - b)
  }
  return byName
}

/** The assignment in the response; null if it has none. */
export function assignmentOf(response: HeartbeatResponse): Record<string, number[]> | null {
  return response.assignment === null ? null : named(response.assignment.topicPartitions)
}

function ordered(entries: Iterable<readonly [string, unknown]>): (readonly [string, unknown])[] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
}

function plain(partitions: OwnedPartitions): unknown {
  return ordered(partitions).map(([id]) => [id, [...(partitions.get(id) ?? [])].sort(([a], [b]) => a - b)])
}

/** The persisted state of all consumer groups, including derived counts, in a canonical order. */
export function persistedState(state: GroupsState): unknown {
  const groups = [...state.groups.values()].flatMap((group) => (group.type === 'consumer' ? [group] : []))
  return ordered(groups.map((group) => [group.groupId, persistedGroup(group)]))
}

function persistedGroup(group: ConsumerGroup): unknown {
  const members = [...group.members.values()]
  const instances = members.flatMap(({ instanceId }) => (instanceId === null ? [] : [instanceId]))
  return [
    [group.groupEpoch, group.metadataHash, group.assignmentEpoch, group.assignmentTimestamp, group.classicMemberCount, group.stateName],
    ordered(
      members.map((one) => [one.memberId, { ...one, assigned: plain(one.assigned), pendingRevocation: plain(one.pendingRevocation) }]),
    ),
    ordered([...group.targets].map(([memberId, target]) => [memberId, ordered(target)])),
    ordered([...group.regexes].map(([expression, { topics }]) => [expression, ordered([...topics].map((name) => [name, null]))])),
    [group.subscribersByName, group.subscribersByRegex, group.membersByAssignor, group.classicMembersByProtocol].map(ordered),
    ordered(instances.map((instanceId) => [instanceId, group.staticMemberId(instanceId)])),
  ]
}

/** Checks the invariants of `ConsumerGroup`. */
export function checkGroup(group: ConsumerGroup): void {
  const seen = new Map<string, string>()
  assert.ok(group.groupEpoch >= group.assignmentEpoch)
  for (const member of group.members.values()) {
    assert.ok(member.memberEpoch <= group.assignmentEpoch, `${member.memberId} has epoch ${member.memberEpoch}, above the assignment epoch`)
    for (const partitions of [member.assigned, member.pendingRevocation]) {
      for (const [id, these] of partitions) {
        assert.ok(these.size > 0)
        for (const [partition, epoch] of these) {
          const key = `${id}-${partition}`
          assert.equal(seen.get(key), undefined, `${key} is owned by both ${seen.get(key)} and ${member.memberId}`)
          seen.set(key, member.memberId)
          assert.equal(group.owners.owner(id, partition), member.memberId)
          assert.ok(epoch <= group.assignmentEpoch)
        }
      }
    }
  }
}
