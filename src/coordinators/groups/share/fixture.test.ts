import assert from 'node:assert/strict'
import type { Decision } from '../../../base/machine.ts'
import type { Millis, Uuid } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import type { ErrorCode } from '../../../protocol/errors.ts'
import type { Draft, Schema } from '../../../protocol/schema.ts'
import { defaults, Coordinator } from '../classic/fixture.test.ts'
import type { ApiReplyOf, GroupApi, GroupCommand, GroupReply } from '../commands.ts'
import { topic } from '../consumer/fixture.test.ts'
import { GroupStateMachine } from '../group-state-machine.ts'
import type { GroupLogRecord, GroupRecord } from '../records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../records/record-bytes.ts'
import { defaultShareGroupConfig } from '../settings.ts'
import type { GroupsDeps, GroupTopic } from '../state.ts'
import type { ShareGroup } from './share-group.ts'
import type { ShareStateChange, StateFailures } from './state-partitions.ts'

export const groupId = 'workers'

/** Runs a whole state machine on a fake clock. Requests and records pass through their encodings. The topics are `orders` (4) and `clicks` (2). */
export class ShareHarness {
  now: Millis = 1_000
  readonly config = { ...defaultShareGroupConfig, assignmentIntervalMs: 0 }
  readonly settings = { ...defaults }
  readonly topics = new Map([topic('orders', 4), topic('clicks', 2)].map((it) => [it.name, it]))
  log: GroupRecord[] = []
  /** The state changes that were started and are not completed. */
  readonly changes: ShareStateChange[] = []
  machine: GroupStateMachine
  private readonly deps: GroupsDeps

  constructor() {
    const { topics } = this
    const byId = (id: Uuid) => [...topics.values()].find((it) => it.id === id)
    const base = { ...new Coordinator().state.deps, settings: this.settings, wallTime: () => 1_700_000_000_000 + this.now }
    this.deps = {
      ...base,
      shareConfig: () => this.config,
      topics: { byName: (name) => topics.get(name), byId, names: () => topics.keys() },
    }
    this.machine = new GroupStateMachine(this.deps)
  }

  get group(): ShareGroup | undefined {
    const group = this.machine.views().find((it) => it.group.groupId === groupId)?.group
    return group?.type === 'share' ? group : undefined
  }

  /** Sends a request in the latest version. */
  call<K extends GroupApi>(api: K, draft: Draft<(typeof apis)[K]['request']>): ApiReplyOf<K> {
    const { request: schema, versionMax: version }: { request: Schema; versionMax: number } = apis[api]
    const request = decode(schema, version, encode(schema, version, draft))
    const reply = this.submit({
      api,
      request,
      context: { version, clientId: 'client', clientHost: '/127.0.0.1' },
    } as GroupCommand) as ApiReplyOf<K>
    this.changes.push(...(reply.stateChanges ?? []))
    return reply
  }

  join(memberId: string, subscribedTopicNames = ['orders']) {
    return this.call('shareGroupHeartbeat', { groupId, memberId, memberEpoch: 0, subscribedTopicNames }).response
  }

  heartbeat(memberId: string, memberEpoch = this.group?.members.get(memberId)?.memberEpoch ?? 1) {
    return this.call('shareGroupHeartbeat', { groupId, memberId, memberEpoch }).response
  }

  /** Completes the oldest state change. */
  complete(failures: StateFailures = new Map()): ErrorCode {
    const change = this.changes.shift()
    assert.ok(change !== undefined, 'no state change was started')
    const reply = this.submit({ api: 'completeShareStateChange', change, failures })
    assert.ok(reply.api === 'completeShareStateChange')
    return reply.response
  }

  setTopic(name: string, to: GroupTopic | null): void {
    if (to === null) this.topics.delete(name)
    else this.topics.set(name, to)
    this.submit({ api: 'topicsChanged', names: new Set([name]) })
    this.advance(0)
  }

  advance(ms: Millis): void {
    const until = this.now + ms
    while (this.machine.wakeAt() <= until) {
      this.now = Math.max(this.now, this.machine.wakeAt())
      this.apply(this.machine.wake(this.now))
    }
    this.now = until
  }

  /** Replaces the coordinator with one that has loaded the log. */
  failOver(): void {
    this.machine = new GroupStateMachine(this.deps)
    for (const record of this.log) this.machine.replay(record)
    this.submit({ api: 'activate' })
  }

  /** Keeps the last record of each key. */
  compact(): void {
    const keyOf = (record: GroupRecord): string => encodeGroupRecord(record).key.toString('hex')
    const last = new Map(this.log.map((record) => [keyOf(record), record]))
    this.log = this.log.filter((record) => last.get(keyOf(record)) === record)
  }

  submit(command: GroupCommand): GroupReply {
    const decision = this.machine.decide(this.now, 1, command)
    this.apply(decision)
    const reply = decision.replies[0]?.reply
    assert.ok(reply !== undefined, `${command.api} got no response`)
    return reply
  }

  private apply({ records }: Decision<GroupLogRecord, GroupReply>): void {
    for (const record of records) {
      assert.ok(record.type !== 'pendingOffset' && record.type !== 'endTransaction')
      const { key, value } = encodeGroupRecord(record)
      const read = decodeGroupRecord(key, value)
      assert.ok(read.type !== 'unknown')
      this.log.push(read)
      this.machine.replay(record)
    }
  }
}
