import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequestDraft, FetchResponse } from '../../protocol/messages/fetch.ts'
import type { PartitionData } from './fetch-sessions.ts'
import { type FetchAction, type PartitionToFetch, ReplicaFetcher } from './replica-fetcher.ts'
import { toResponse } from '../../sim/replication/fetch-messages.ts'

const topicId = 'topicAAAAAAAAAAAAAAAAA'
const brokerEpoch = 9
const retryBackoffMs = 100
const options = { replicaId: 2, maxWaitMs: 500, idleWaitMs: 2000, minBytes: 1, maxBytes: 1000, partitionMaxBytes: 100, retryBackoffMs }

function newFetcher(...partitions: readonly number[]): ReplicaFetcher {
  const fetcher = new ReplicaFetcher(options)
  for (const partition of partitions) fetcher.follow(at(partition))
  return fetcher
}

function at(partition: number, changes: Partial<PartitionToFetch> = {}): PartitionToFetch {
  return { topicId, partition, leaderEpoch: 3, logEndOffset: 10, logStartOffset: 0, lastEpoch: 2, ...changes }
}

const data = (partitionIndex: number, changes: Partial<PartitionData> = {}): PartitionData => ({
  partitionIndex,
  errorCode: 0,
  highWatermark: 8,
  logStartOffset: 0,
  abortedTransactions: null,
  records: Buffer.alloc(0),
  ...changes,
})
const response = (sessionId: number, ...partitions: readonly PartitionData[]): FetchResponse =>
  toResponse({ errorCode: 0, sessionId, responses: [{ topicId, partitions }] })
const errorResponse = (errorCode: ErrorCode): FetchResponse => toResponse({ errorCode, sessionId: 0, responses: [] })
const records = (text: string): Partial<PartitionData> => ({ records: Buffer.from(text) })

function sent(fetcher: ReplicaFetcher, now = 0): FetchRequestDraft {
  const request = fetcher.nextRequest(now, brokerEpoch)
  assert(request !== null, 'no request')
  return request
}
const named = (request: FetchRequestDraft): (readonly [number, number])[] =>
  request.topics.flatMap(({ partitions }) => partitions.map(({ partition, fetchOffset }): [number, number] => [partition, fetchOffset]))
const forgotten = (request: FetchRequestDraft): number[] =>
  (request.forgottenTopicsData ?? []).flatMap(({ partitions }) => [...(partitions ?? [])])
const types = (actions: readonly FetchAction[]): string[] => actions.map(({ type, partition }) => `${type} ${partition}`)

/** Returns a fetcher with an open session whose id is 77. */
function inSession(...partitions: readonly number[]): ReplicaFetcher {
  const fetcher = newFetcher(...partitions)
  sent(fetcher)
  fetcher.onResponse(0, response(77, ...partitions.map((partition) => data(partition))))
  return fetcher
}

test('partitions with a delayed start are added together when it is due, and do not delay other partitions', () => {
  const fetcher = inSession(0)
  fetcher.follow(at(1), 40)
  fetcher.follow(at(2), 40)
  assert.deepEqual(named(sent(fetcher, 1)), [])
  assert.equal(fetcher.wakeAt(), 40)
  assert.deepEqual(named(sent(fetcher, 40)), [
    [1, 10],
    [2, 10],
  ])
})

test("the first request has all partitions and the replica's identity, and later ones only the changes", () => {
  const fetcher = newFetcher(0, 1)
  const first = sent(fetcher)
  assert.deepEqual([first.sessionId, first.sessionEpoch, first.replicaState], [0, 0, { replicaId: 2, replicaEpoch: brokerEpoch }])
  assert.deepEqual(first.topics[0]?.partitions[0], {
    partition: 0,
    currentLeaderEpoch: 3,
    fetchOffset: 10,
    lastFetchedEpoch: 2,
    logStartOffset: 0,
    partitionMaxBytes: 100,
  })
  assert.deepEqual(types(fetcher.onResponse(1, response(77, data(0, records('xyz')), data(1)))), ['append 0', 'advance 1'])
  assert.equal(fetcher.nextRequest(2, brokerEpoch), null, 'no request is sent before the records are appended')
  fetcher.positioned(topicId, 0, 3, { logEndOffset: 13, logStartOffset: 0, lastEpoch: 3 })
  const second = sent(fetcher, 3)
  assert.deepEqual([second.sessionId, second.sessionEpoch, named(second)], [77, 1, [[0, 13]]])
  fetcher.onResponse(4, response(77))
  const third = sent(fetcher, 5)
  assert.deepEqual([third.sessionEpoch, named(third)], [2, []])
})

test('the next request is a full one if the leader opened no session or omitted a partition', () => {
  const fetcher = newFetcher(0, 1)
  sent(fetcher)
  fetcher.onResponse(0, response(0, data(0), data(1)))
  assert.deepEqual(named(sent(fetcher)), [[0, 10], [1, 10]]) // prettier-ignore
  fetcher.onResponse(0, response(77, data(0)))
  const third = sent(fetcher)
  assert.deepEqual([third.sessionId, third.sessionEpoch, named(third).length], [77, 0, 2])
})

test('session errors lead to a full request', () => {
  for (const [error, sessionId, pause] of [
    [ErrorCode.FETCH_SESSION_ID_NOT_FOUND, 0, 0],
    [ErrorCode.INVALID_FETCH_SESSION_EPOCH, 77, retryBackoffMs],
    [ErrorCode.UNKNOWN_SERVER_ERROR, 77, retryBackoffMs],
  ] as const) {
    const fetcher = inSession(0, 1)
    sent(fetcher)
    assert.deepEqual(fetcher.onResponse(0, errorResponse(error)), [])
    if (pause > 0) assert.equal(fetcher.nextRequest(pause - 1, brokerEpoch), null)
    const next = sent(fetcher, pause)
    assert.deepEqual([next.sessionId, next.sessionEpoch, named(next).length], [sessionId, 0, 2])
  }
})

test('a failure leads to a full request after a backoff, which closes the old session', () => {
  const fetcher = inSession(0)
  sent(fetcher)
  fetcher.onFailure(10)
  assert.equal(fetcher.wakeAt(), 10 + retryBackoffMs)
  const next = sent(fetcher, 10 + retryBackoffMs)
  assert.deepEqual([next.sessionId, next.sessionEpoch, named(next)], [77, 0, [[0, 10]]])
})

test('a diverging epoch is truncated before anything else is fetched', () => {
  const fetcher = inSession(0)
  sent(fetcher)
  const [action] = fetcher.onResponse(1, response(77, data(0, { divergingEpoch: { epoch: 1, endOffset: 6 } })))
  assert.deepEqual(action, { type: 'truncate', topicId, partition: 0, leaderEpoch: 3, epoch: 1, endOffset: 6 })
  assert.equal(fetcher.wakeAt(), Infinity)
  fetcher.positioned(topicId, 0, 3, { logEndOffset: 6, logStartOffset: 0, lastEpoch: 1 })
  assert.deepEqual(named(sent(fetcher)), [[0, 6]])
})

test('a partition with a retriable error leaves the session for a backoff, and a fenced one waits for metadata', () => {
  const fetcher = inSession(0, 1, 2)
  sent(fetcher)
  const actions = fetcher.onResponse(
    1,
    response(77, data(0, { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }), data(1, { errorCode: ErrorCode.FENCED_LEADER_EPOCH })),
  )
  assert.deepEqual(types(actions), ['refused 0', 'refused 1'])
  const next = sent(fetcher, 2)
  assert.deepEqual([named(next), forgotten(next)], [[], [0, 1]])
  fetcher.onResponse(3, response(77))
  assert.deepEqual(named(sent(fetcher, 1 + retryBackoffMs)), [[0, 10]])
  fetcher.onResponse(200, response(77))
  fetcher.follow(at(1, { leaderEpoch: 4 }))
  assert.deepEqual(named(sent(fetcher, 200)), [[1, 10]])
})

test('when all partitions are delayed, no request is sent until the first is due', () => {
  const fetcher = inSession(0)
  sent(fetcher)
  fetcher.onResponse(50, response(77, data(0, { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH })))
  assert.equal(fetcher.wakeAt(), 50 + retryBackoffMs)
  assert.equal(fetcher.nextRequest(149, brokerEpoch), null)
  const next = sent(fetcher, 150)
  assert.deepEqual([named(next), forgotten(next)], [[[0, 10]], []])
})

test('after OFFSET_OUT_OF_RANGE the follower uses the log start offset in the response, or asks the leader for its offsets', () => {
  const outOfRange = (logStartOffset: number): PartitionData =>
    data(0, { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE, highWatermark: -1, logStartOffset })
  const withOffset = inSession(0)
  sent(withOffset)
  assert.deepEqual(withOffset.onResponse(1, response(77, outOfRange(20))), [
    { type: 'startAt', topicId, partition: 0, leaderEpoch: 3, offset: 20 },
  ])
  const offsets: readonly (readonly [number, number, FetchAction['type'] | null])[] = [
    [20, 30, 'startAt'],
    [0, 7, 'truncateTo'],
    [0, 30, null],
  ]
  for (const [logStartOffset, logEndOffset, type] of offsets) {
    const fetcher = inSession(0)
    sent(fetcher)
    assert.deepEqual(types(fetcher.onResponse(1, response(77, outOfRange(-1)))), ['askLeaderOffsets 0'])
    const action = fetcher.leaderOffsets(2, topicId, 0, 3, { logStartOffset, logEndOffset })
    assert.equal(action?.type ?? null, type)
    assert.equal(fetcher.wakeAt(), type === null ? 2 + retryBackoffMs : Infinity)
  }
})

test('a failed action is retried after a backoff', () => {
  const fetcher = inSession(0)
  sent(fetcher)
  fetcher.onResponse(1, response(77, data(0, records('xyz'))))
  fetcher.failed(5, topicId, 0, 3)
  assert.deepEqual(named(sent(fetcher, 5 + retryBackoffMs)), [[0, 10]])
})

test('partition changes are sent in a second request while the first waits at the leader', () => {
  const fetcher = inSession(0, 1)
  sent(fetcher)
  assert.equal(fetcher.nextRequest(1, brokerEpoch), null)
  fetcher.follow(at(2))
  fetcher.unfollow(topicId, 1)
  const second = sent(fetcher, 2)
  assert.deepEqual([second.sessionEpoch, named(second), forgotten(second)], [2, [[2, 10]], [1]])
  fetcher.follow(at(3))
  assert.equal(fetcher.nextRequest(3, brokerEpoch), null, 'at most two requests are in flight')
  assert.deepEqual(types(fetcher.onResponse(4, response(77, data(0, records('x')), data(1, records('x'))))), ['append 0'])
  fetcher.positioned(topicId, 0, 3, { logEndOffset: 11, logStartOffset: 0, lastEpoch: 3 })
  assert.deepEqual(named(sent(fetcher, 5)), [[3, 10], [0, 11]]) // prettier-ignore
})

test('a response to a superseded position delivers only its high watermark', () => {
  const fetcher = inSession(0, 1)
  sent(fetcher)
  fetcher.follow(at(2))
  sent(fetcher)
  fetcher.onResponse(1, response(77, data(0, records('x'))))
  fetcher.positioned(topicId, 0, 3, { logEndOffset: 11, logStartOffset: 0, lastEpoch: 3 })
  sent(fetcher)
  const again = fetcher.onResponse(2, response(77, data(0, { ...records('x'), highWatermark: 11 }), data(2)))
  assert.deepEqual(types(again), ['advance 0', 'advance 2'])
  assert.deepEqual(types(fetcher.onResponse(3, response(77, data(0, records('y'))))), ['append 0'])
})

test('a response from an earlier leader epoch of a partition is ignored', () => {
  const fetcher = inSession(0)
  sent(fetcher)
  fetcher.follow(at(0, { leaderEpoch: 4 }))
  assert.deepEqual(fetcher.onResponse(1, response(77, data(0, records('x')))), [])
  assert.deepEqual(named(sent(fetcher)), [[0, 10]])
})

test("an idle partition's position is resent only after the maximum wait and after the previous response", () => {
  const fetcher = inSession(0, 1)
  fetcher.repeat(499, [at(0)])
  assert.deepEqual(named(sent(fetcher, 499)), [])
  fetcher.repeat(500, [at(0)])
  assert.deepEqual(named(sent(fetcher, 500)), [[0, 10]])
  fetcher.repeat(1_200, [at(0)])
  assert.equal(fetcher.nextRequest(1_200, brokerEpoch), null, 'the previous response is still pending')
  fetcher.onResponse(1_200, response(77))
  fetcher.onResponse(1_200, response(77))
  fetcher.repeat(1_200, [at(0)])
  assert.deepEqual(named(sent(fetcher, 1_200)), [[0, 10]])
})

/** Follows seven partitions with a limit of two. `exchange` completes one request, and returns its partitions. */
function limitedFetcher({ isLeaderKafka = false, sessionId = 77 } = {}) {
  const fetcher = Object.assign(new ReplicaFetcher({ ...options, additionsMax: 2 }), { isLeaderKafka })
  const followed = [0, 1, 2, 3, 4, 5, 6].map((partition) => at(partition))
  for (const partition of followed) fetcher.follow(partition)
  const exchange = (now: number): string => {
    const partitions = named(sent(fetcher, now)).map(([partition]) => partition)
    fetcher.onResponse(now, response(sessionId, ...partitions.map((partition) => data(partition))))
    return partitions.join()
  }
  return { fetcher, followed, exchange }
}

test('many new partitions are added over several requests, in order, unless the leader is Kafka or denies a session', () => {
  assert.deepEqual([0, 0, 0, 0].map(limitedFetcher().exchange), ['0,1,2,3', '4,5', '6', ''])
  assert.equal(limitedFetcher({ isLeaderKafka: true }).exchange(0), '0,1,2,3,4,5,6')
  assert.deepEqual([0, 0].map(limitedFetcher({ sessionId: 0 }).exchange), ['0,1,2,3', '0,1,2,3,4,5,6'])
})

test('after a failure or a session error, many partitions return over several requests', () => {
  const { fetcher, exchange } = limitedFetcher()
  for (let request = 0; request < 3; request++) exchange(0)
  fetcher.onFailure(0)
  assert.deepEqual([500, 500, 500].map(exchange), ['0,1,2,3', '4,5', '6'])
  sent(fetcher, 500)
  fetcher.onResponse(500, errorResponse(ErrorCode.FETCH_SESSION_ID_NOT_FOUND))
  assert.deepEqual([500, 500, 500].map(exchange), ['0,1,2,3', '4,5', '6'])
})

test('the positions of many replicas outside the ISR are resent in turns', () => {
  const { fetcher, followed, exchange } = limitedFetcher()
  for (let request = 0; request < 3; request++) exchange(0)
  const turns = [500, 1_000, 1_500, 2_000, 2_500].map((now) => {
    fetcher.repeat(now, followed)
    return exchange(now)
  })
  assert.deepEqual(turns, ['0,1', '2,3', '4,5', '6', '0,1'])
})

test('a thousand idle partitions produce an empty request', () => {
  const fetcher = inSession(...Array.from({ length: 1000 }, (_, i) => i))
  assert.equal(fetcher.size, 1000)
  assert.deepEqual(named(sent(fetcher)), [])
})

const after13 = { logEndOffset: 13, logStartOffset: 0, lastEpoch: 3 }

test('a partition is not acknowledged during its fsync, and leaves the session if the fsync is slow', () => {
  const fetcher = inSession(0, 1)
  sent(fetcher, 1)
  fetcher.onResponse(2, response(77, data(0, records('xyz'))))
  assert.equal(fetcher.flushing(2, topicId, 0, 3), true)
  assert.equal(fetcher.flushing(2, topicId, 0, 3), false, 'the partition is already flushing')
  assert.equal(fetcher.nextRequest(2, brokerEpoch), null)
  assert.equal(fetcher.wakeAt(), 5)
  const slow = sent(fetcher, 5)
  assert.deepEqual([named(slow), forgotten(slow)], [[], [0]])
  fetcher.positioned(topicId, 0, 3, after13)
  const done = sent(fetcher, 6)
  assert.deepEqual([named(done), forgotten(done)], [[[0, 13]], []])
})

test('a fast fsync costs no extra request', () => {
  const fetcher = inSession(0, 1)
  sent(fetcher, 1)
  fetcher.onResponse(2, response(77, data(0, records('xyz'))))
  fetcher.flushing(2, topicId, 0, 3)
  fetcher.positioned(topicId, 0, 3, after13)
  const next = sent(fetcher, 3)
  assert.deepEqual([named(next), forgotten(next)], [[[0, 13]], []])
})

test('a partition can change its epoch or be removed during its fsync', () => {
  const fetcher = inSession(0, 1)
  sent(fetcher, 1)
  fetcher.onResponse(2, response(77, data(0, records('xyz')), data(1, records('xyz'))))
  fetcher.flushing(2, topicId, 0, 3)
  fetcher.flushing(2, topicId, 1, 3)
  assert.equal(fetcher.wakeAt(), Infinity, 'there is no other partition to fetch')
  fetcher.unfollow(topicId, 1)
  fetcher.follow(at(0, { leaderEpoch: 4, logEndOffset: 12 }))
  fetcher.positioned(topicId, 0, 3, after13)
  const next = sent(fetcher, 3)
  assert.deepEqual([named(next), forgotten(next)], [[[0, 12]], [1]])
})

test('an idle fetcher uses the longer wait until a response has data or the driver forbids it', () => {
  const fetcher = inSession(0)
  const nothing = toResponse({ errorCode: 0, sessionId: 77, responses: [] })
  assert.equal(sent(fetcher).maxWaitMs, 500, 'the last response had data')
  fetcher.onResponse(500, nothing)
  assert.equal(sent(fetcher, 500).maxWaitMs, 2000)
  fetcher.onResponse(2500, nothing)
  assert.equal(fetcher.nextRequest(2500, brokerEpoch, false)?.maxWaitMs, 500, 'the driver forbids the idle wait')
  fetcher.onResponse(3000, response(77, data(0, { highWatermark: 9 })))
  assert.equal(sent(fetcher, 3000).maxWaitMs, 500)
})

test('a Kafka leader gets one request at a time, and never the idle wait', () => {
  const fetcher = inSession(0)
  fetcher.isLeaderKafka = true
  sent(fetcher)
  fetcher.onResponse(500, toResponse({ errorCode: 0, sessionId: 77, responses: [] }))
  assert.equal(sent(fetcher, 500).maxWaitMs, 500)
  fetcher.follow(at(1))
  assert.equal(fetcher.nextRequest(600, brokerEpoch), null)
  fetcher.onResponse(1000, response(77))
  assert.deepEqual(named(sent(fetcher, 1000)), [[1, 10]])
})

test('the next request to a Kafka leader waits for an fsync, because a long poll would delay the acknowledgement', () => {
  const fetcher = inSession(0, 1)
  fetcher.isLeaderKafka = true
  sent(fetcher, 1)
  fetcher.onResponse(2, response(77, data(0, records('xyz'))))
  fetcher.flushing(2, topicId, 0, 3)
  assert.equal(fetcher.wakeAt(), 502)
  fetcher.positioned(topicId, 0, 3, after13)
  assert.deepEqual(named(sent(fetcher, 40)), [[0, 13]])
})

/** The backoffs after each of seven consecutive failures of `count` partitions, then after a success and another failure. */
function backoffsOf(count: number, kind: 'connection' | 'partitions'): number[] {
  const partitions = [...Array(count).keys()]
  const fetcher = inSession(...partitions)
  const respond = (errorCode: ErrorCode): unknown =>
    fetcher.onResponse(now, response(77, ...partitions.map((it) => data(it, { errorCode }))))
  const backoffs: number[] = []
  let now = 0
  for (let attempt = 0; attempt < 9; attempt += 1) {
    sent(fetcher, now)
    if (attempt === 7) {
      respond(ErrorCode.NONE)
      continue
    }
    if (kind === 'connection') fetcher.onFailure(now)
    else respond(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    backoffs.push((fetcher.wakeAt() - now) / retryBackoffMs)
    now = fetcher.wakeAt()
  }
  return backoffs
}

test('consecutive failures double the backoff, up to a limit that grows with the number of partitions', () => {
  for (const kind of ['connection', 'partitions'] as const) {
    assert.deepEqual(backoffsOf(200, kind), [1, 1, 1, 1, 1, 1, 1, 1])
    assert.deepEqual(backoffsOf(1_000, kind), [1, 2, 4, 5, 5, 5, 5, 1])
    assert.deepEqual(backoffsOf(5_000, kind), [1, 2, 4, 8, 16, 20, 20, 1])
  }
})

test('many throttled replicas that get quota together are added over several requests', () => {
  const { fetcher, followed, exchange } = limitedFetcher()
  for (const it of followed) fetcher.throttle(it.topicId, it.partition, it.leaderEpoch)
  for (const it of followed) fetcher.positioned(it.topicId, it.partition, it.leaderEpoch, it, 100)
  assert.deepEqual([0, 0, 0, 0].map(exchange), ['0,1,2,3', '4,5', '6', ''])
})
