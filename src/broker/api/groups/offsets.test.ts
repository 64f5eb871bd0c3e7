import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import type { ApiCommand } from '../../../coordinators/groups/commands.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { addTopic, contextOf, FakeBroker, roundTrip, topicId } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { AutoTopicCreator } from '../../channels/auto-topics.ts'
import { groupHandlers } from './group-handlers.ts'

const otherId = 'b3RoZXItdG9waWMtaWQtMQ'

function setUp() {
  const broker = new FakeBroker(new ManualClock())
  addTopic(broker.image, 't', { partitions: 2 })
  return { broker, groups: broker.groups, handlers: groupHandlers(broker, new AutoTopicCreator(broker)) }
}

const { NONE, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION: UNKNOWN, INVALID_GROUP_ID, NOT_COORDINATOR, GROUP_ID_NOT_FOUND } = ErrorCode

describe('OffsetCommit', () => {
  const partition = (partitionIndex: number) => ({ partitionIndex, committedOffset: 5, committedLeaderEpoch: -1, committedMetadata: '' })
  const topic = (name: string, id: string, ...partitions: readonly number[]) => ({
    name,
    topicId: id,
    partitions: partitions.map(partition),
  })
  const accepts = (command: ApiCommand) => {
    assert.ok(command.api === 'offsetCommit')
    const topics = command.request.topics.map(({ name, topicId: id, partitions }) => ({
      name,
      topicId: id,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: 0 })),
    }))
    return { topics }
  }
  const commit = async (
    { handlers }: ReturnType<typeof setUp>,
    version: number,
    topics: readonly ReturnType<typeof topic>[],
    groupId = 'g',
  ) => {
    const request = { groupId, generationIdOrMemberEpoch: 1, memberId: 'm', groupInstanceId: null, retentionTimeMs: -1, topics }
    const response = roundTrip(apis.offsetCommit, version, await handlers.offsetCommit?.(request, contextOf(version)))
    return response.topics.map((it) => [version >= 10 ? it.topicId : it.name, it.partitions.map((p) => [p.partitionIndex, p.errorCode])])
  }

  test('unknown partitions are rejected individually and the rest is committed, in versions 2 to 9', async () => {
    const fixture = setUp()
    fixture.groups.stub = accepts
    for (let version = 2; version <= 9; version += 1) {
      const response = await commit(fixture, version, [topic('t', NO_UUID, 0, 7, 1), topic('absent', NO_UUID, 0)])
      const ofT = [
        [7, UNKNOWN],
        [0, NONE],
        [1, NONE],
      ]
      assert.deepEqual(response, [
        ['t', ofT],
        ['absent', [[0, UNKNOWN]]],
      ])
    }
    const command = fixture.groups.received[0]?.command
    assert.deepEqual(command?.api === 'offsetCommit' && command.request.topics, [topic('t', topicId, 0, 1)])
  })

  test('version 10 uses topic ids, and the coordinator gets the names', async () => {
    const fixture = setUp()
    fixture.groups.stub = accepts
    const response = await commit(fixture, 10, [topic('', topicId, 0, 7), topic('', otherId, 3), topic('', NO_UUID, 0)])
    assert.deepEqual(response, [
      [
        topicId,
        [
          [7, UNKNOWN],
          [0, NONE],
        ],
      ],
      [otherId, [[3, UNKNOWN_TOPIC_ID]]],
      [NO_UUID, [[0, UNKNOWN_TOPIC_ID]]],
    ])
    const command = fixture.groups.received[0]?.command
    assert.deepEqual(command?.api === 'offsetCommit' && command.request.topics, [topic('t', topicId, 0)])
  })

  test('the coordinator is skipped if no partition is left, and the empty group id is accepted', async () => {
    const fixture = setUp()
    assert.deepEqual(await commit(fixture, 8, [topic('absent', NO_UUID, 0)]), [['absent', [[0, UNKNOWN]]]])
    assert.deepEqual(await commit(fixture, 8, []), [])
    assert.equal(fixture.groups.received.length, 0)
    assert.deepEqual(await commit(fixture, 8, [topic('t', NO_UUID, 0)], ''), [['t', [[0, NOT_COORDINATOR]]]])
    assert.equal(fixture.groups.received[0]?.groupId, '')
  })
})

describe('OffsetFetch', () => {
  const committed = (partitionIndex: number) => ({
    partitionIndex,
    committedOffset: 5,
    committedLeaderEpoch: 2,
    metadata: 'm',
    errorCode: 0,
  })
  const stubOffsets = (command: ApiCommand) => {
    assert.ok(command.api === 'offsetFetch')
    const groups = command.request.groups.map(({ groupId, topics }) => ({
      groupId,
      errorCode: groupId === 'bad' ? NOT_COORDINATOR : NONE,
      topics: (
        topics ?? [
          { name: 't', partitionIndexes: [0] },
          { name: 'gone', partitionIndexes: [1] },
        ]
      ).map((it) => ({
        name: it.name,
        partitions: it.partitionIndexes.map(committed),
      })),
    }))
    return { groups: groups.map((it) => (it.errorCode === NONE ? it : { ...it, topics: [] })) }
  }
  const group = (groupId: string, topics: readonly { name?: string; topicId?: string; partitionIndexes: readonly number[] }[] | null) => ({
    groupId,
    memberId: null,
    memberEpoch: -1,
    topics:
      topics === null
        ? null
        : topics.map((it) => ({ name: it.name ?? '', topicId: it.topicId ?? NO_UUID, partitionIndexes: it.partitionIndexes })),
  })
  const fetch = async ({ handlers }: ReturnType<typeof setUp>, version: number, groups: readonly ReturnType<typeof group>[]) => {
    const first = groups[0]
    assert.ok(first !== undefined)
    const single = { groupId: first.groupId, topics: first.topics }
    const request = version >= 8 ? { groupId: '', topics: [], groups } : { ...single, groups: [] }
    return roundTrip(apis.offsetFetch, version, await handlers.offsetFetch?.({ ...request, requireStable: false }, contextOf(version)))
  }

  test("before version 8, the single group's offsets are at the top level of the response", async () => {
    const fixture = setUp()
    fixture.groups.stub = stubOffsets
    for (let version = 1; version <= 7; version += 1) {
      const response = await fetch(fixture, version, [group('g', [{ name: 't', partitionIndexes: [0, 1] }])])
      assert.deepEqual(
        response.topics.map((it) => [it.name, it.partitions.map((p) => [p.partitionIndex, p.committedOffset, p.metadata, p.errorCode])]),
        [
          [
            't',
            [
              [0, 5, 'm', 0],
              [1, 5, 'm', 0],
            ],
          ],
        ],
      )
    }
    const all = await fetch(fixture, 2, [group('g', null)])
    assert.deepEqual(
      all.topics.map((it) => it.name),
      ['t', 'gone'],
    )
  })

  test('a group error is set on each partition in version 1, and at the top level later', async () => {
    const fixture = setUp()
    fixture.groups.stub = stubOffsets
    const bad = group('bad', [{ name: 't', partitionIndexes: [0] }])
    const first = await fetch(fixture, 1, [bad])
    assert.deepEqual(
      first.topics[0]?.partitions.map((it) => [it.committedOffset, it.metadata, it.errorCode]),
      [[-1, '', NOT_COORDINATOR]],
    )
    const later = await fetch(fixture, 2, [bad])
    assert.deepEqual([later.errorCode, later.topics], [NOT_COORDINATOR, []])
  })

  test('several groups are returned in request order, including the empty group id', async () => {
    const fixture = setUp()
    fixture.groups.stub = stubOffsets
    for (const version of [8, 9]) {
      const response = await fetch(fixture, version, [
        group('b', []),
        group('bad', null),
        group('', [{ name: 't', partitionIndexes: [1] }]),
      ])
      assert.deepEqual(
        response.groups.map((it) => [it.groupId, it.errorCode, it.topics.map((t) => t.name)]),
        [
          ['b', NONE, []],
          ['bad', NOT_COORDINATOR, []],
          ['', NONE, ['t']],
        ],
      )
    }
  })

  test('version 10 uses topic ids: unknown ids come last, and deleted topics are omitted', async () => {
    const fixture = setUp()
    fixture.groups.stub = stubOffsets
    const wanted = [
      { topicId: otherId, partitionIndexes: [3] },
      { topicId, partitionIndexes: [0] },
    ]
    const response = await fetch(fixture, 10, [group('g', wanted), group('g', null)])
    assert.deepEqual(
      response.groups.map((it) =>
        it.topics.map((t) => [t.topicId, t.partitions.map((p) => [p.partitionIndex, p.committedOffset, p.errorCode])]),
      ),
      [
        [
          [topicId, [[0, 5, 0]]],
          [otherId, [[3, -1, UNKNOWN_TOPIC_ID]]],
        ],
        [[topicId, [[0, 5, 0]]]],
      ],
    )
    const command = fixture.groups.received[0]?.command
    assert.deepEqual(command?.api === 'offsetFetch' && command.request.groups[0]?.topics, [{ name: 't', topicId, partitionIndexes: [0] }])
  })
})

describe('OffsetDelete', () => {
  const request = (groupId: string) => ({
    groupId,
    topics: [
      { name: 't', partitions: [{ partitionIndex: 0 }, { partitionIndex: 9 }] },
      { name: 'absent', partitions: [{ partitionIndex: 0 }] },
    ],
  })
  const remove = async ({ handlers }: ReturnType<typeof setUp>, groupId: string) =>
    roundTrip(apis.offsetDelete, 0, await handlers.offsetDelete?.(request(groupId), contextOf(0)))

  test('unknown partitions are rejected individually', async () => {
    const fixture = setUp()
    fixture.groups.stub = () => ({
      errorCode: 0,
      topics: [{ name: 't', partitions: [{ partitionIndex: 0, errorCode: 0 }] }],
    })
    const response = await remove(fixture, 'g')
    assert.deepEqual(
      response.topics.map((it) => [it.name, it.partitions.map((p) => [p.partitionIndex, p.errorCode])]),
      [
        [
          't',
          [
            [9, UNKNOWN],
            [0, NONE],
          ],
        ],
        ['absent', [[0, UNKNOWN]]],
      ],
    )
  })

  test('a group error replaces the partition results', async () => {
    const fixture = setUp()
    fixture.groups.stub = () => ({ errorCode: GROUP_ID_NOT_FOUND, topics: [] })
    const response = await remove(fixture, 'g')
    assert.deepEqual([response.errorCode, response.topics], [GROUP_ID_NOT_FOUND, []])
    assert.equal((await remove(fixture, '')).errorCode, INVALID_GROUP_ID)
  })
})
