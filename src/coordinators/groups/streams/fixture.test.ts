import assert from 'node:assert/strict'
import type { Millis } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import { errorName } from '../../../protocol/errors.ts'
import type { Schema } from '../../../protocol/schema.ts'
import type { GroupApi, GroupCommand, GroupRequest, GroupResponse } from '../commands.ts'
import { ConsumerHarness, topic, wallStart } from '../consumer/fixture.test.ts'
import { GroupStateMachine } from '../group-state-machine.ts'
import type { GroupLogRecord, GroupRecord } from '../records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../records/record-bytes.ts'
import { defaultStreamsGroupConfig, type StreamsGroupConfig } from '../settings.ts'
import type { GroupsDeps } from '../state.ts'
import type { StoredTopology, StreamsGroup } from './streams-group.ts'
import type { TaskIds } from './tasks.ts'

type Heartbeat = Partial<GroupRequest<'streamsGroupHeartbeat'>>

export const groupId = 'app'

/** One stateful subtopology, `0`, which reads `orders`. */
export const topology: StoredTopology = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['orders'],
      sourceTopicRegex: [],
      stateChangelogTopics: [{ name: 'changelog', partitions: 0, replicationFactor: 0, topicConfigs: [] }],
      repartitionSinkTopics: [],
      repartitionSourceTopics: [],
      copartitionGroups: [],
    },
  ],
}

/** The heartbeat fields of a member that runs these partitions of subtopology `0`. */
export function running(active: readonly number[], standby: readonly number[] = []) {
  const ids = (partitions: readonly number[]) => (partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }])
  return { activeTasks: ids(active), standbyTasks: ids(standby), warmupTasks: [] }
}

export function partitionsOf(tasks: readonly TaskIds[] | null | undefined): number[] | null {
  return tasks?.flatMap((it) => it.partitions) ?? null
}

/** Runs the whole state machine on a fake clock, without delays. Requests, responses and records are encoded and decoded. */
export class StreamsHarness {
  now: Millis = 1_000
  readonly config: { -readonly [K in keyof StreamsGroupConfig]: StreamsGroupConfig[K] }
  readonly log: GroupLogRecord[] = []
  /** Supplies the topics and the other settings. */
  readonly cluster = new ConsumerHarness({ topics: [topic('orders', 4), topic('changelog', 4)] })
  private readonly deps: GroupsDeps
  private machine: GroupStateMachine

  constructor(config: Partial<StreamsGroupConfig> = {}) {
    this.config = { ...defaultStreamsGroupConfig, initialRebalanceDelayMs: 0, assignmentIntervalMs: 0, ...config }
    this.deps = { ...this.cluster.state.deps, streamsConfig: () => this.config, wallTime: () => this.wall }
    this.machine = this.load([])
  }

  get wall(): number {
    return wallStart + this.now
  }

  get group(): StreamsGroup {
    const group = this.machine.views()[0]?.group
    assert.ok(group?.type === 'streams')
    return group
  }

  get groupCount(): number {
    return this.machine.views().length
  }

  ask<K extends GroupApi>(api: K, request: object, version = apis[api].versionMax): GroupResponse<K> {
    const schemas: { readonly request: Schema; readonly response: Schema } = apis[api]
    const roundTrip = (schema: Schema, message: unknown) => decode(schema, version, encode(schema, version, message as never))
    const context = { version, clientId: 'client', clientHost: '/127.0.0.1' }
    const response = this.submit({ api, request: roundTrip(schemas.request, request), context } as GroupCommand)
    roundTrip(schemas.response, response)
    return response as GroupResponse<K>
  }

  submit(command: GroupCommand): unknown {
    const { records, replies } = this.machine.decide(this.now, 1, command)
    this.append(records)
    return replies[0]?.reply.response
  }

  heartbeat(memberId: string, memberEpoch: number, fields: Heartbeat = {}) {
    const request = { groupId, memberId, memberEpoch, endpointInformationEpoch: 0, ...fields }
    const response = this.ask('streamsGroupHeartbeat', request)
    const [active, standby] = [partitionsOf(response.activeTasks), partitionsOf(response.standbyTasks)]
    return { ...response, error: errorName(response.errorCode), active, standby, statuses: response.status?.map((it) => it.statusCode) }
  }

  join(memberId: string, fields: Heartbeat = {}) {
    return this.heartbeat(memberId, 0, { rebalanceTimeoutMs: 10_000, topology, processId: memberId, ...running([]), ...fields })
  }

  describe() {
    const [group] = this.ask('streamsGroupDescribe', { groupIds: [groupId], includeAuthorizedOperations: false }).groups
    assert.ok(group !== undefined)
    return group
  }

  /** A count of 0 deletes the topic. */
  setTopic(name: string, partitionCount: number): void {
    if (partitionCount === 0) this.cluster.topics.delete(name)
    else this.cluster.topics.set(name, topic(name, partitionCount))
    this.submit({ api: 'topicsChanged', names: new Set([name]) })
  }

  advance(ms: Millis): void {
    const end = this.now + ms
    for (let at = this.machine.wakeAt(); at <= end; at = this.machine.wakeAt()) {
      this.now = Math.max(at, this.now)
      this.append(this.machine.wake(this.now).records)
    }
    this.now = end
  }

  /** Replaces the coordinator by one that has loaded the log, of which compaction may have left the last record of each key. */
  failOver(isCompacted = false): void {
    const keyOf = (record: GroupLogRecord) => JSON.stringify([record.type, 'key' in record ? record.key : null])
    const last = new Map(this.log.map((record) => [keyOf(record), record]))
    this.machine = this.load(this.log.filter((record) => !isCompacted || last.get(keyOf(record)) === record))
  }

  private load(records: readonly GroupLogRecord[]): GroupStateMachine {
    const machine = new GroupStateMachine(this.deps)
    for (const record of records) machine.replay(record)
    machine.decide(this.now, 1, { api: 'activate' })
    return machine
  }

  append(records: readonly GroupLogRecord[]): void {
    for (const record of records) {
      const stored = record.type === 'pendingOffset' || record.type === 'endTransaction' ? record : readBack(record)
      this.log.push(stored)
      this.machine.replay(stored)
    }
  }
}

function readBack(record: GroupRecord): GroupRecord {
  const { key, value } = encodeGroupRecord(record)
  const decoded = decodeGroupRecord(key, value)
  assert.ok(decoded.type !== 'unknown')
  return decoded
}
