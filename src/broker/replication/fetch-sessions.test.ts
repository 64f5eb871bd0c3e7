import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequest } from '../../protocol/messages/fetch.ts'
import { type FetchContext, FetchSessions, type FetchWaiter, type PartitionData, type PartitionResult } from './fetch-sessions.ts'
import { toRequest } from '../../sim/replication/fetch-messages.ts'

const topicA = 'topicAAAAAAAAAAAAAAAAA'
const topicB = 'topicBAAAAAAAAAAAAAAAA'
const withIds = 17
const withNames = 11

function newSessions(slotsMax = 10, ids = new Map([['a', topicA]])): FetchSessions {
  const topics = { topicId: (name: string) => ids.get(name), topicName: (id: string) => [...ids].find(([, each]) => each === id)?.[0] }
  return new FetchSessions({ slotsMax, evictionMs: 120_000, entropy: new Prng(1), topics })
}

interface RequestOptions {
  readonly id?: number
  readonly epoch?: number
  readonly partitions?: readonly (readonly [partition: number, fetchOffset: number])[]
  readonly forgotten?: readonly number[]
  readonly topic?: string
  readonly replicaId?: number
}

function request({ id = 0, epoch = 0, partitions = [], forgotten = [], topic = '', replicaId = -1 }: RequestOptions): FetchRequest {
  const names = topic === '' ? { topicId: topicA } : { topic }
  return toRequest({
    replicaState: { replicaId, replicaEpoch: -1 },
    maxWaitMs: 0,
    minBytes: 1,
    sessionId: id,
    sessionEpoch: epoch,
    topics:
      partitions.length === 0
        ? []
        : [{ ...names, partitions: partitions.map(([partition, fetchOffset]) => ({ partition, fetchOffset, partitionMaxBytes: 100 })) }],
    forgottenTopicsData: forgotten.length === 0 ? [] : [{ ...names, partitions: forgotten }],
  })
}

function data(partitionIndex: number, changes: Partial<PartitionData> = {}): PartitionData {
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark: 7,
    logStartOffset: 0,
    abortedTransactions: null,
    records: Buffer.alloc(0),
    ...changes,
  }
}

/** Reads all candidates. `changes` overrides the empty result of a partition. */
function read(context: FetchContext, changes: ReadonlyMap<number, Partial<PartitionData>> = new Map()): PartitionResult[] {
  return context.candidates().map((partition) => ({ partition, data: data(partition.partition, changes.get(partition.partition)) }))
}

const some = (...partitions: number[]): Map<number, Partial<PartitionData>> =>
  new Map(partitions.map((each) => [each, { records: Buffer.from('x') }]))
const indexes = (context: FetchContext): number[] => context.candidates().map(({ partition }) => partition)
const respondedPartitions = (response: { readonly responses?: readonly { readonly partitions: readonly PartitionData[] }[] }): number[] =>
  (response.responses ?? []).flatMap(({ partitions }) => partitions.map(({ partitionIndex }) => partitionIndex))

/** Opens a session for partitions 0, 1 and 2, none of which has records. */
function opened(sessions: FetchSessions, isFollower = true, now = 0): number {
  const context = sessions.open(request({ partitions: [[0, 5], [1, 5], [2, 5]] }), withIds, isFollower, now) // prettier-ignore
  const { sessionId } = context.respond(read(context), now)
  assert(sessionId !== undefined && sessionId > 0)
  return sessionId
}

test('the response to a full request has all its partitions and the id of a new session', () => {
  const sessions = newSessions()
  const context = sessions.open(request({ partitions: [[0, 5], [1, 6]] }), withIds, false, 0) // prettier-ignore
  assert.equal(context.kind, 'full')
  const response = context.respond(read(context), 0)
  assert.deepEqual(respondedPartitions(response), [0, 1])
  assert.equal(response.responses?.[0]?.topicId, topicA)
  assert.equal(sessions.size, 1)
})

test('an incremental response has only the partitions that changed', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const first = sessions.open(request({ id, epoch: 1 }), withIds, true, 1)
  assert.deepEqual(respondedPartitions(first.respond(read(first), 1)), [])
  for (const partition of [0, 1, 2]) sessions.touch(topicA, partition, 'state')
  const second = sessions.open(request({ id, epoch: 2 }), withIds, true, 2)
  const changes = new Map<number, Partial<PartitionData>>([[0, { highWatermark: 8 }], [1, { logStartOffset: 3 }]]) // prettier-ignore
  assert.deepEqual(respondedPartitions(second.respond(read(second, changes), 2)), [0, 1])
})

test('an unchanged partition becomes a candidate again only when it is touched', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const previous = sessions.open(request({ id, epoch: 1 }), withIds, true, 1)
  previous.respond(read(previous), 1)
  sessions.touch(topicA, 1, 'appended')
  sessions.touch(topicB, 2, 'appended')
  const next = sessions.open(request({ id, epoch: 2 }), withIds, true, 2)
  assert.deepEqual(indexes(next), [1])
  assert.deepEqual(respondedPartitions(next.respond(read(next, some(1)), 2)), [1])
})

for (const [kind, lateEpoch] of [
  ['full', 0],
  ['sessionless', -1],
] as const) {
  test(`after a late ${kind} fetch, the next request of that follower's session reads the partition again`, () => {
    const sessions = newSessions()
    const open = (options: RequestOptions): FetchContext => sessions.open(request(options), withIds, true, 0)
    const [waiting, other] = [2, 3].map((replicaId) => {
      const full = open({ replicaId, partitions: [[0, 5], [1, 5]] }) // prettier-ignore
      const { sessionId: id } = full.respond(read(full), 0)
      const context = open({ replicaId, id, epoch: 1 })
      context.markRead(read(context))
      return { replicaId, id, context }
    })
    assert(waiting !== undefined && other !== undefined)
    const late = open({ replicaId: 2, epoch: lateEpoch, partitions: [[1, 3]] })
    late.respond(read(late, some(1)), 0)
    const fetchOffsets = ({ replicaId, id }: typeof waiting, epoch: number): number[][] => {
      const context = open({ replicaId, id, epoch })
      const results = read(context)
      context.respond(results, 0)
      return results.map(({ partition }) => [partition.partition, partition.fetchOffset])
    }
    assert.deepEqual(indexes(waiting.context), [], 'a fetch acknowledges only on arrival')
    assert.deepEqual(fetchOffsets(waiting, 2), [[1, 5]])
    assert.deepEqual(fetchOffsets(waiting, 3), [])
    assert.deepEqual(fetchOffsets(other, 2), [])
  })
}

test('a partition that had records or an error stays a candidate until it has nothing new', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const previous = sessions.open(request({ id, epoch: 1, partitions: [[0, 5], [2, 5]] }), withIds, true, 1) // prettier-ignore
  const results = read(previous, new Map<number, Partial<PartitionData>>([[0, { records: Buffer.from('x') }], [2, { errorCode: 3, highWatermark: -1 }]])) // prettier-ignore
  assert.deepEqual(respondedPartitions(previous.respond(results, 1)), [0, 2])
  const next = sessions.open(request({ id, epoch: 2 }), withIds, true, 2)
  assert.deepEqual(indexes(next), [0, 2])
  assert.deepEqual(respondedPartitions(next.respond(read(next), 2)), [2], 'the client is notified when the error clears')
  assert.deepEqual(indexes(sessions.open(request({ id, epoch: 3 }), withIds, true, 3)), [2])
})

test('partitions that did not fit are read first next time, and those that returned data last', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const crowded = sessions.open(request({ id, epoch: 1, partitions: [[0, 5], [1, 5], [2, 5]] }), withIds, true, 1) // prettier-ignore
  const [first] = read(crowded, some(0))
  assert(first !== undefined)
  assert.deepEqual(respondedPartitions(crowded.respond([first], 1)), [0])
  assert.deepEqual(indexes(sessions.open(request({ id, epoch: 2, partitions: [[0, 6]] }), withIds, true, 2)), [1, 2, 0])
})

test('partitions that did not fit into a full response are candidates of the next request without being touched', () => {
  const sessions = newSessions()
  const context = sessions.open(request({ partitions: [[0, 5], [1, 5], [2, 5]] }), withIds, true, 0) // prettier-ignore
  const results = read(context, some(0)).map((result) => ({ ...result, isLeftOut: result.partition.partition > 0 }))
  const { sessionId: id } = context.respond(results, 0)
  assert.deepEqual(indexes(sessions.open(request({ id, epoch: 1, partitions: [[0, 6]] }), withIds, true, 1)), [1, 2, 0])
})

test('a partition that is touched between the read and the response stays a candidate', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const context = sessions.open(request({ id, epoch: 1, partitions: [[1, 5]] }), withIds, true, 1)
  const results = read(context)
  sessions.touch(topicA, 1, 'appended')
  context.markRead(results)
  assert.deepEqual(indexes(context), [1])
})

test('of two overlapping fetches, one that did not read a partition keeps it a candidate, unless the client forgot it', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const partitions = [[0, 6], [1, 6]] as const // prettier-ignore
  const first = sessions.open(request({ id, epoch: 1, partitions }), withIds, true, 0)
  const results = read(first, some(1))
  const second = sessions.open(request({ id, epoch: 2, partitions }), withIds, true, 0)
  assert.deepEqual(indexes(second), [0, 1])
  const third = sessions.open(request({ id, epoch: 3, forgotten: [1] }), withIds, true, 0)
  first.respond(results, 0)
  second.abandon()
  assert.deepEqual(indexes(third), [0])
})

test('touching wakes followers for appends and consumers for high watermarks, and both for changes of state', () => {
  for (const [isFollower, expected] of [
    [true, ['appended', 'state']],
    [false, ['highWatermark', 'state']],
  ] as const) {
    const sessions = newSessions()
    const id = opened(sessions, isFollower)
    const context = sessions.open(request({ id, epoch: 1 }), withIds, isFollower, 1)
    context.markRead(read(context))
    const woken: string[] = []
    let kind = ''
    context.watch({ onTouched: () => woken.push(kind), onSuperseded: () => assert.fail() })
    for (kind of ['appended', 'highWatermark', 'state'] as const) sessions.touch(topicA, 1, kind as 'state')
    assert.deepEqual(woken, expected)
    assert.deepEqual(indexes(context), [1])
    context.abandon()
    sessions.touch(topicA, 1, 'state')
    assert.deepEqual(woken, expected)
  }
})

test('a follower gets a new high watermark with the next records, or after its maximum wait', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  let epoch = 0
  const fetchAt = (now: number, ...withRecords: number[]): number[] => {
    const context = sessions.open({ ...request({ id, epoch: (epoch += 1) }), maxWaitMs: 500 }, withIds, true, now)
    const risen = ({ partition }: { readonly partition: number }): PartitionData =>
      data(partition, { highWatermark: partition === 2 ? 7 : 8, ...some(...withRecords).get(partition) })
    const results = context.candidates().map((partition) => ({ partition, data: risen(partition) }))
    return respondedPartitions(context.respond(results, now, risen))
  }
  fetchAt(1000)
  sessions.touch(topicA, 0, 'highWatermark')
  sessions.touch(topicA, 1, 'highWatermark')
  assert.deepEqual(fetchAt(1100), [], 'the high watermark may still be sent with records')
  sessions.touch(topicA, 0, 'appended')
  assert.deepEqual(fetchAt(1200, 0), [0])
  assert.deepEqual(fetchAt(1499), [])
  assert.deepEqual(fetchAt(1500), [1])
  assert.deepEqual(fetchAt(2500), [], 'each high watermark is sent once')
})

test('the offsets are sent again after a diverging epoch or a change of the leader epoch', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  let epoch = 0
  const fetchAt = (leaderEpoch: number, changes: Partial<PartitionData> = {}): readonly number[] => {
    const [topic] = request({ partitions: [[0, 5]] }).topics // prettier-ignore
    assert(topic !== undefined)
    const topics = [{ ...topic, partitions: topic.partitions.map((it) => ({ ...it, currentLeaderEpoch: leaderEpoch })) }]
    const context = sessions.open({ ...request({ id, epoch: (epoch += 1) }), topics }, withIds, true, 1)
    return respondedPartitions(context.respond(read(context, new Map([[0, changes]])), 1))
  }
  fetchAt(3)
  assert.deepEqual(fetchAt(3), [])
  assert.deepEqual(fetchAt(3, { divergingEpoch: { epoch: 1, endOffset: 4 } }), [0])
  assert.deepEqual(fetchAt(3), [0], 'the follower gets the high watermark after it truncates')
  assert.deepEqual(fetchAt(3), [])
  assert.deepEqual(fetchAt(4), [0])
})

test("eviction completes the session's waiting fetch, and a follower without a session is woken by the high watermark", () => {
  const sessions = newSessions(1)
  const id = opened(sessions, false)
  const waiting = sessions.open(request({ id, epoch: 1 }), withIds, false, 1)
  waiting.markRead(read(waiting))
  let woken = 0
  waiting.watch({ onTouched: () => assert.fail(), onSuperseded: () => (woken += 1) })
  const follower = sessions.open(request({ partitions: [[0, 5]] }), withIds, true, 2)
  assert.equal(follower.opensSession(2), true)
  follower.respond(read(follower), 2)
  assert.equal(woken, 1)
  const next = sessions.open(request({ partitions: [[0, 5]] }), withIds, true, 3)
  assert.equal(next.opensSession(3), false)
  next.markRead(read(next))
  next.watch({ onTouched: () => (woken += 1), onSuperseded: () => assert.fail() })
  sessions.touch(topicA, 0, 'highWatermark')
  assert.equal(woken, 2, 'the high watermark is not deferred without a session')
})

test('a full or sessionless request is also woken, until it is completed or abandoned', () => {
  for (const epoch of [0, -1]) {
    const sessions = newSessions()
    const context = sessions.open(request({ epoch, partitions: [[0, 5]] }), withIds, false, 0)
    context.markRead(read(context))
    let woken = 0
    context.watch({ onTouched: () => (woken += 1), onSuperseded: () => assert.fail() })
    sessions.touch(topicA, 0, 'highWatermark')
    assert.deepEqual([woken, indexes(context)], [1, [0]])
    context.abandon()
    sessions.touch(topicA, 0, 'highWatermark')
    assert.equal(woken, 1)
    assert.equal(sessions.size, 0)
  }
})

test('the next request of a session supersedes a waiting one, and the responses are in order', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const first = sessions.open(request({ id, epoch: 1 }), withIds, true, 1)
  first.markRead(read(first))
  const responses: (readonly number[])[] = []
  const waiter: FetchWaiter = {
    onTouched: () => assert.fail(),
    onSuperseded: () => responses.push(respondedPartitions(first.respond([], 2))),
  }
  first.watch(waiter)
  const second = sessions.open(request({ id, epoch: 2, partitions: [[3, 0]] }), withIds, true, 2)
  assert.deepEqual(responses, [[]])
  assert.deepEqual(respondedPartitions(second.respond(read(second, some(3)), 2)), [3])
})

test("session errors match Kafka's", () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const refusals: readonly (readonly [FetchRequest, number, ErrorCode])[] = [
    [request({ id: id ^ 1, epoch: 1 }), withIds, ErrorCode.FETCH_SESSION_ID_NOT_FOUND],
    [request({ id, epoch: 2 }), withIds, ErrorCode.INVALID_FETCH_SESSION_EPOCH],
    [request({ id, epoch: 1 }), withNames, ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR],
  ]
  for (const [fetchRequest, version, error] of refusals) {
    const context = sessions.open(fetchRequest, version, true, 1)
    assert.deepEqual([context.kind, context.errorCode], ['error', error])
    assert.deepEqual(context.respond([], 1), { errorCode: error, sessionId: 0, responses: [] })
  }
  assert.equal(sessions.open(request({ id, epoch: 1 }), withIds, true, 1).errorCode, ErrorCode.NONE)
})

test('a request with the final epoch closes its session and opens no new one', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const context = sessions.open(request({ id, epoch: -1, partitions: [[0, 5]] }), withIds, true, 1)
  assert.equal(context.kind, 'sessionless')
  assert.equal(context.respond(read(context), 1).sessionId, 0)
  assert.equal(sessions.size, 0)
  assert.equal(sessions.open(request({ id, epoch: 1 }), withIds, true, 1).errorCode, ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
})

test('forgotten partitions leave the session, and an empty session is closed', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const fewer = sessions.open(request({ id, epoch: 1, forgotten: [0, 1] }), withIds, true, 1)
  assert.deepEqual([fewer.size, indexes(fewer), sessions.partitions], [1, [2], 1])
  sessions.touch(topicA, 0, 'appended')
  assert.deepEqual(indexes(fewer), [2])
  fewer.abandon()
  assert.equal(sessions.open(request({ id, epoch: 2, forgotten: [2] }), withIds, true, 1).kind, 'sessionless')
  assert.equal(sessions.size, 0)
})

test('a throttled response is empty and leaves the session unchanged', () => {
  const sessions = newSessions()
  const id = opened(sessions)
  const context = sessions.open(request({ id, epoch: 1, partitions: [[1, 9]] }), withIds, false, 1)
  context.candidates()
  assert.deepEqual(context.throttled(), { errorCode: 0, sessionId: id, responses: [] })
  assert.deepEqual(indexes(sessions.open(request({ id, epoch: 2 }), withIds, false, 2)), [0, 1, 2]) // prettier-ignore
})

test('an unknown topic name is resolved again by later requests', () => {
  const ids = new Map<string, string>()
  const sessions = newSessions(10, ids)
  const first = sessions.open(request({ partitions: [[0, 5]], topic: 'b' }), withNames, false, 0)
  const unknown = new Map<number, Partial<PartitionData>>([[0, { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, highWatermark: -1 }]])
  const { sessionId: id } = first.respond(read(first, unknown), 0)
  ids.set('b', topicB)
  const second = sessions.open(request({ id, epoch: 1, topic: 'b' }), withNames, false, 1)
  assert.deepEqual(
    second.candidates().map(({ topicId }) => topicId),
    [topicB],
  )
  const response = second.respond(read(second), 1)
  assert.deepEqual([response.responses?.[0]?.topic, respondedPartitions(response)], ['b', [0]])
  sessions.touch(topicB, 0, 'highWatermark')
  assert.deepEqual(indexes(sessions.open(request({ id, epoch: 2 }), withNames, false, 2)), [0])
})

test("a full cache evicts a consumer's session for a follower, keeps young sessions, and evicts a stale session for any client", () => {
  const sessions = newSessions(1)
  const tries = (isFollower: boolean, count: number, now: number): boolean => {
    const partitions = Array.from({ length: count }, (_, i): [number, number] => [i, 0])
    const context = sessions.open(request({ partitions }), withIds, isFollower, now)
    return context.respond(read(context), now).sessionId !== 0
  }
  assert(tries(false, 2, 0))
  assert(!tries(false, 5, 1_000), 'the cached session is young')
  assert(tries(true, 1, 1_000), 'a follower evicts a consumer')
  assert(!tries(true, 9, 2_000), 'a young follower session is kept')
  assert(!tries(false, 9, 2_000), 'a consumer does not evict a follower')
  assert(tries(false, 1, 200_000), 'the cached session is stale')
  assert.deepEqual([sessions.size, sessions.evictions, sessions.partitions], [1, 2, 1])
})

test('an old session that is in use is evicted only for a larger one', () => {
  const sessions = newSessions(1)
  const id = opened(sessions, false, 0)
  sessions.open(request({ id, epoch: 1 }), withIds, false, 70_000)
  sessions.open(request({ id, epoch: 2 }), withIds, false, 130_000)
  const small = sessions.open(request({ partitions: [[0, 0]] }), withIds, false, 131_000)
  assert.equal(small.respond(read(small), 131_000).sessionId, 0)
  const large = sessions.open(request({ partitions: [[0, 0], [1, 0], [2, 0], [3, 0]] }), withIds, false, 131_000) // prettier-ignore
  assert.notEqual(large.respond(read(large), 131_000).sessionId, 0)
})

test('one append to a session of a thousand partitions yields one candidate', () => {
  const sessions = newSessions()
  const partitions = Array.from({ length: 1000 }, (_, i): [number, number] => [i, 0])
  const full = sessions.open(request({ partitions }), withIds, true, 0)
  const { sessionId: id } = full.respond(read(full), 0)
  const quiet = sessions.open(request({ id, epoch: 1 }), withIds, true, 0)
  quiet.markRead(read(quiet))
  assert.deepEqual(indexes(quiet), [])
  sessions.touch(topicA, 777, 'appended')
  assert.deepEqual(indexes(quiet), [777])
})

test('another principal can neither use nor close a session', () => {
  const sessions = new FetchSessions({
    slotsMax: 10,
    evictionMs: 120_000,
    entropy: { uint32: () => 7 },
    topics: { topicId: () => undefined, topicName: () => 't' },
  })
  const alice = { principal: 'User:alice', aclVersion: 0 }
  const bob = { principal: 'User:bob', aclVersion: 0 }
  const id = sessions.open(request({ partitions: [[0, 5]] }), withIds, false, 0, alice).respond([], 0).sessionId
  assert.equal(sessions.open(request({ id, epoch: 1 }), withIds, false, 1, bob).errorCode, ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
  sessions.open(request({ id, epoch: -1 }), withIds, false, 1, bob).abandon()
  assert.equal(sessions.open(request({ id, epoch: 1 }), withIds, false, 1, alice).errorCode, ErrorCode.NONE)
})

test("the limit on partitions applies to consumers' new and growing sessions, and stale sessions give way", () => {
  const sessions = new FetchSessions({ ...newSessions().options, partitionsMax: () => 3 })
  const id = opened(sessions, false)
  const refused = sessions.open(request({ partitions: [[0, 5]] }), withIds, false, 0)
  const response = refused.respond(read(refused), 0)
  assert.deepEqual([response.sessionId, respondedPartitions(response)], [0, [0]])
  opened(sessions, true)
  const grown = sessions.open(request({ id, epoch: 1, partitions: [[3, 5]] }), withIds, false, 0)
  assert.equal(grown.respond([], 0).errorCode, ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
  opened(sessions, false, 120_001)
  assert.equal(sessions.partitions, 3)
})
