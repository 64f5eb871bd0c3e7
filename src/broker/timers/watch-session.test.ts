import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import { type WatchedPosition, WatchSession } from './watch-session.ts'

type PartitionData = FetchResponse['responses'][number]['partitions'][number]

const topicId = 'id'
const unchanged: PartitionData = {
  partitionIndex: 0,
  errorCode: ErrorCode.NONE,
  highWatermark: 5,
  lastStableOffset: 5,
  logStartOffset: 0,
  divergingEpoch: { epoch: -1, endOffset: -1 },
  currentLeader: { leaderId: -1, leaderEpoch: -1 },
  snapshotId: { endOffset: -1, epoch: -1 },
  abortedTransactions: null,
  preferredReadReplica: -1,
  records: null,
}

function at(partition: number, changes: Partial<WatchedPosition> = {}): WatchedPosition {
  return { topic: 't', topicId, partition, fetchOffset: 5, currentLeaderEpoch: 1, lastFetchedEpoch: 1, ...changes }
}

function response(parts: readonly Partial<PartitionData>[], changes: Partial<FetchResponse> = {}): FetchResponse {
  const responses = [{ topic: '', topicId, partitions: parts.map((it) => ({ ...unchanged, ...it })) }]
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, sessionId: 7, responses, nodeEndpoints: [], ...changes }
}

/** The partitions 0 and 1 are suspended, and the first request is in flight. */
function start() {
  const session = new WatchSession()
  const resumed: number[] = []
  const offer = (position: WatchedPosition): boolean => session.offer(position, () => resumed.push(position.partition))
  const next = () => {
    const request = session.nextRequest()
    return (
      request && {
        session: [request.sessionId, request.sessionEpoch],
        added: request.topics.flatMap((it) => it.partitions.map((own) => own.partition)),
        forgotten: request.forgottenTopicsData.flatMap((it) => it.partitions),
      }
    )
  }
  assert.deepEqual([offer(at(0)), offer(at(1)), offer(at(0))], [false, false, false], 'an unsent position suspends no feed')
  assert.deepEqual(next(), { session: [0, 0], added: [0, 1], forgotten: [] })
  assert.deepEqual([offer(at(0)), offer(at(1))], [true, true])
  return { session, resumed, offer, next }
}

for (const [name, parts] of [
  ['omits the partition', []],
  ['repeats the position', [{ records: Buffer.alloc(0) }]],
  ['shows an open transaction', [{ highWatermark: 9 }]],
  ["shows a new leader's lower high watermark", [{ highWatermark: 3, lastStableOffset: 3 }]],
  ['names another partition', [{ partitionIndex: 2, lastStableOffset: 9 }]],
] as const)
  test(`a feed stays suspended if the response ${name}`, () => {
    const { session, resumed, next } = start()
    session.onResponse(response(parts))
    assert.deepEqual([resumed, next()], [[], { session: [7, 1], added: [], forgotten: [] }])
  })

for (const [name, part] of [
  ['records', { records: Buffer.alloc(1) }],
  ['records that did not fit', { lastStableOffset: 6 }],
  ['an error', { errorCode: ErrorCode.FENCED_LEADER_EPOCH }],
  ['a truncation', { divergingEpoch: { epoch: 0, endOffset: 3 } }],
] as const)
  test(`a response with ${name} resumes only that feed, and the session forgets it`, () => {
    const { session, resumed, offer, next } = start()
    session.onResponse(response([part, { partitionIndex: 1 }]))
    assert.deepEqual([resumed, next()], [[0], { session: [7, 1], added: [], forgotten: [0] }])
    assert.equal(offer(at(0)), false)
  })

for (const [name, changes] of [
  ['rejected', { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND }],
  ['not cached', { sessionId: 0 }],
] as const)
  test(`a session that is ${name} resumes all feeds, and takes no more`, () => {
    const { session, resumed, offer, next } = start()
    session.onResponse(response([], changes))
    assert.deepEqual([resumed, offer(at(0)), next()], [[0, 1], false, null])
  })

for (const change of [{ fetchOffset: 4 }, { currentLeaderEpoch: 2 }, { lastFetchedEpoch: 0 }])
  test(`another position is sent before it suspends the feed: ${JSON.stringify(change)}`, () => {
    const { session, offer, next } = start()
    offer(at(2))
    next()
    assert.equal(offer(at(2, change)), false)
    session.onResponse(response([]))
    assert.deepEqual(next(), { session: [7, 2], added: [2], forgotten: [] })
    assert.equal(offer(at(2, change)), true)
  })

test('a partition that is dropped and offered again is sent again, and not forgotten', () => {
  const { session, offer, next } = start()
  session.onResponse(response([]))
  session.drop(at(0))
  assert.equal(offer(at(0)), false)
  assert.deepEqual(next(), { session: [7, 1], added: [0], forgotten: [] })
})

test('a second feed of a partition resumes the first', () => {
  const { resumed, offer } = start()
  assert.deepEqual([offer(at(0)), resumed], [false, [0]])
})
