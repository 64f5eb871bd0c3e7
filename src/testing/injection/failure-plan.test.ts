// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { NO_UUID } from '../../base/units.ts'
import { type Api, type ApiName, apis } from '../../protocol/apis.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { defaultOf } from '../../protocol/defaults.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { type Fields, type Schema, versions, within } from '../../protocol/schema.ts'
import { randomMessage } from '../../sim/wire/random-message.ts'
import { type FailurePlan, planFailure } from './failure-plan.ts'
import { entriesOf, hasResultsPer, type Struct } from '../../protocol/response-layout.ts'

const served = (Object.entries(apis) as [ApiName, Api][]).filter(([, api]) => api.listeners.includes('broker'))
const everyVersion = served.flatMap(([name, api]) =>
  Array.from({ length: api.versionMax - api.versionMin + 1 }, (_, at) => ({ name, api, version: api.versionMin + at })),
)
const prng = new Prng(1)
const names = ['a', 'b']
const ids = [prng.uuid(), prng.uuid()]
const topicName = (id: string): string | undefined => names[ids.indexOf(id)]
const error = ErrorCode.TOPIC_AUTHORIZATION_FAILED

function overTheWire(schema: Schema, version: number, message: Struct): Struct {
  return decode(schema, version, encode(schema, version, message))
}

/** Every list has two entries: the topics or groups a and b, or the partitions 0 and 1. */
function sample(fields: Fields, version: number, at = 0): Struct {
  const present = Object.entries(fields).filter(([, field]) => within(versions(field.versions), version))
  const hasName = present.some(([name]) => name === 'name')
  return Object.fromEntries(
    present.map(([name, field]) => {
      const { shape } = field
      if (shape.kind === 'structs') return [name, [0, 1].map((index) => sample(shape.fields, version, index))]
      if (shape.kind === 'array') return [name, shape.element === 'string' ? names : [0, 1]]
      if (name === 'topicId') return [name, hasName ? NO_UUID : ids[at]]
      if (name === 'resourceType') return [name, 2]
      if (/^(index|partition|partitionIndex)$/.test(name)) return [name, at]
      return [name, shape.kind === 'primitive' && shape.type === 'string' ? names[at] : defaultOf(field)]
    }),
  )
}

function plan(name: ApiName, version: number, body: Struct, code: ErrorCode, topic?: string, partition?: number): FailurePlan | null {
  return planFailure({ api: name, version, body, topicNames: () => names }, { topic, partition, topicName }, code)
}

function sampleRequest(api: Api, version: number): Struct {
  return overTheWire(api.request, version, sample(api.request.fields, version))
}

/** The response of a broker that has nothing to report about the rest of the request. */
function responseOf(api: Api, version: number, found: FailurePlan): Struct {
  if ('response' in found) return overTheWire(api.response, version, found.response)
  const empty = Object.fromEntries(Object.entries(api.response.fields).map(([name, field]) => [name, defaultOf(field)]))
  const directories = api.key === apis.describeLogDirs.key ? { results: [{ errorCode: 0, logDir: '/data', topics: [] }] } : {}
  return overTheWire(api.response, version, found.complete({ ...empty, ...directories }))
}

/** The path of each entry that has an error, such as `a/1`. The path of the response itself is ''. */
function failedPaths(entry: Struct, path: readonly unknown[] = []): string[] {
  const key = [
    'groupId',
    'transactionalId',
    'key',
    'name',
    'topic',
    'topicName',
    'resourceName',
    'index',
    'partition',
    'partitionIndex',
    'partitionId',
  ]
    .map((name) => entry[name])
    .find((it) => it !== undefined && it !== null && it !== '')
  const own = [...path, key ?? topicName(String(entry['topicId']))].filter((it) => it !== undefined).map(String)
  const lists = Object.keys(entry).filter((name) => Array.isArray(entry[name]))
  const inner = lists.flatMap((name) => entriesOf(entry, name).flatMap((it) => failedPaths(it, own)))
  return (entry['errorCode'] ?? entry['partitionErrorCode'] ?? 0) === 0 ? inner : [own.join('/'), ...inner]
}

function pathsFor(name: ApiName, version: number, code: ErrorCode, topic?: string, partition?: number): string[] {
  const found = plan(name, version, sampleRequest(apis[name], version), code, topic, partition)
  assert.ok(found !== null, `${name} ${version} matches`)
  return failedPaths(responseOf(apis[name], version, found))
}

test('every served API has an error response in every version, and executes none of the request', () => {
  const allowed = [[''], names, ['a/0', 'a/1', 'b/0', 'b/1']].flatMap((it) => [it, ['', ...it]]).map((it) => it.join())
  for (const { name, api, version } of everyVersion) {
    // OffsetFetch lists topics in each group.
    const paths = new Set(pathsFor(name, version, error).map((it) => it.split('/').slice(-2).join('/')))
    assert.ok(allowed.includes([...paths].join()), `${name} ${version}: ${[...paths].join()}`)
    const found = plan(name, version, sampleRequest(api, version), error)
    if (found === null || 'response' in found || name === 'describeLogDirs') continue
    assert.ok(name === 'metadata' || name === 'fetch', `${name} ${version} is executed`)
    assert.deepEqual(found.rest['topics'], [])
  }
})

test('a filter fails only its topic or partition, and leaves the others to execute', () => {
  for (const { name, api, version } of everyVersion) {
    if (!hasResultsPer('topic', api)) continue
    const partition = hasResultsPer('partition', api) ? 1 : undefined
    const paths = new Set(pathsFor(name, version, error, 'b', partition).map((it) => it.split('/').slice(-2).join('/')))
    assert.deepEqual([...paths], [partition === undefined ? 'b' : 'b/1'], `${name} ${version}`)

    const found = plan(name, version, sampleRequest(api, version), error, 'b', partition)
    assert.ok(found !== null && 'rest' in found)
    const rest = overTheWire(api.request, version, found.rest)
    assert.equal(plan(name, version, rest, error, 'b', partition), null, `${name} ${version} executes the failed part`)
    assert.notEqual(plan(name, version, rest, error, 'a', partition), null)
    if (partition !== undefined) assert.notEqual(plan(name, version, rest, error, 'b', 0), null)
  }
})

test('the APIs that accept a topic or partition filter', () => {
  const accepting = (kind: 'topic' | 'partition'): string[] => served.filter(([, it]) => hasResultsPer(kind, it)).map(([, it]) => it.name)
  const expected = {
    partition:
      'Produce Fetch ListOffsets OffsetCommit OffsetFetch DeleteRecords OffsetForLeaderEpoch AlterReplicaLogDirs ElectLeaders ' +
      'AlterPartitionReassignments OffsetDelete DescribeQuorum DescribeProducers AddPartitionsToTxn TxnOffsetCommit WriteTxnMarkers',
    topic:
      'Metadata CreateTopics DeleteTopics DescribeConfigs AlterConfigs CreatePartitions IncrementalAlterConfigs DescribeTopicPartitions',
  }
  for (const name of expected.partition.split(' ')) assert.ok(accepting('partition').includes(name), name)
  for (const name of expected.topic.split(' ')) assert.ok(accepting('topic').includes(name) && !accepting('partition').includes(name), name)
  for (const name of ['JoinGroup', 'DescribeGroups', 'DescribeLogDirs']) assert.ok(!accepting('topic').includes(name), name)
})

test('the error response to a random request can be encoded', () => {
  for (const { name, api, version } of everyVersion) {
    for (let round = 0; round < 3; round += 1) {
      const found = plan(name, version, overTheWire(api.request, version, randomMessage(prng, api.request, version)), error)
      if (found !== null) assert.notDeepEqual(failedPaths(responseOf(api, version, found)), [], `${name} ${version}`)
    }
  }
})

test('an error appears at the level at which clients look for it', () => {
  const partitions = ['a/0', 'a/1', 'b/0', 'b/1']
  assert.deepEqual(pathsFor('fetch', 12, ErrorCode.NOT_LEADER_OR_FOLLOWER), partitions)
  assert.deepEqual(pathsFor('fetch', 12, ErrorCode.FETCH_SESSION_ID_NOT_FOUND), [''])
  assert.deepEqual(pathsFor('metadata', 13, ErrorCode.LEADER_NOT_AVAILABLE), names)
  assert.deepEqual(pathsFor('metadata', 13, ErrorCode.REBOOTSTRAP_REQUIRED), [''])
  assert.deepEqual(pathsFor('offsetFetch', 1, ErrorCode.NOT_COORDINATOR), partitions)
  assert.deepEqual(pathsFor('offsetFetch', 7, ErrorCode.NOT_COORDINATOR, 'b'), [''])
  assert.deepEqual(pathsFor('offsetFetch', 7, ErrorCode.UNSTABLE_OFFSET_COMMIT), partitions)
  assert.deepEqual(pathsFor('offsetFetch', 9, ErrorCode.NOT_COORDINATOR), names)
  assert.deepEqual(pathsFor('findCoordinator', 3, ErrorCode.COORDINATOR_NOT_AVAILABLE), [''])
  assert.deepEqual(pathsFor('findCoordinator', 4, ErrorCode.COORDINATOR_NOT_AVAILABLE), names)
  assert.deepEqual(pathsFor('alterPartitionReassignments', 0, ErrorCode.REQUEST_TIMED_OUT), ['', ...partitions])
})

test('a Metadata request for all topics fails for the selected topic', () => {
  const found = plan('metadata', 12, { topics: null, allowAutoTopicCreation: true }, error, 'b')
  assert.ok(found !== null && 'rest' in found)
  assert.deepEqual(found.rest, { topics: [{ name: 'a', topicId: NO_UUID }], allowAutoTopicCreation: false })
  assert.deepEqual(failedPaths(responseOf(apis.metadata, 12, found)), ['b'])
})

test('a topic with executed and failed partitions appears once in the response', () => {
  const found = plan('produce', 13, sampleRequest(apis.produce, 13), error, 'b', 1)
  assert.ok(found !== null && 'rest' in found)
  const executed = { responses: [{ name: '', topicId: ids[1], partitionResponses: [{ index: 0, errorCode: 0, baseOffset: 7 }] }] }
  const { responses } = decode(apis.produce.response, 13, encode<Schema>(apis.produce.response, 13, found.complete(executed)))
  assert.deepEqual(
    responses.map((topic) => topic.partitionResponses.map((it) => [it.index, it.errorCode, it.baseOffset])),
    [
      [
        [0, 0, 7],
        [1, error, -1],
      ],
    ],
  )
})
