import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ContainedErrors } from '../../base/containment.ts'
import { NO_NODE } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { WakeQueue } from '../scheduling/wake-queue.ts'
import { type MarkerOwner, MarkerSender } from './marker-sender.ts'

interface Sent {
  readonly brokerId: number
  /** `producerId:partition` for each marker. */
  readonly markers: readonly string[]
  respond(errorCode?: number): Promise<void>
  fail(error: Error): Promise<void>
}

/** Broker 1 sends markers for topic t, whose partition `i` has the leader `leaders[i]`. */
function setUp(leaders: readonly number[]) {
  const clock = new ManualClock()
  const partitions = leaders.map((leader) => ({ leader, leaderEpoch: 0 }))
  const sent: Sent[] = []
  const written: number[] = []
  const events: string[] = []
  const log = { write: (_level: string, event: string) => void events.push(event) }
  const wakeQueue = new WakeQueue(clock)
  const sender = new MarkerSender({
    brokerId: 1,
    clock,
    log,
    containedErrors: new ContainedErrors(log),
    wakeQueue,
    partition: (_topic, index) => partitions[index],
    write: (brokerId, { markers }) =>
      new Promise((resolve, reject) => {
        const entries = markers.map(({ producerId, topics }) => ({ producerId, indexes: topics.flatMap((it) => it.partitionIndexes) }))
        const results = (errorCode: number) =>
          entries.map(({ producerId, indexes }) => ({
            producerId,
            topics: [{ name: 't', partitions: indexes.map((partitionIndex) => ({ partitionIndex, errorCode })) }],
          }))
        sent.push({
          brokerId,
          markers: entries.flatMap(({ producerId, indexes }) => indexes.map((index) => `${producerId}:${index}`)),
          respond: (errorCode = ErrorCode.NONE) => (resolve({ markers: results(errorCode) }), clock.advance(1)),
          fail: (error) => (reject(error), clock.advance(1)),
        })
      }),
  })
  const owner: MarkerOwner = { coordinatorEpoch: 3, onWritten: ({ producerId }) => void written.push(producerId) }
  const send = (producerId: number, ...indexes: readonly number[]): void => {
    const topics = [{ topic: 't', partitions: indexes }]
    sender.send(owner, { transactionalId: `tx${producerId}`, producerId, producerEpoch: 0, committed: true, transactionVersion: 2, topics })
  }
  const elect = (index: number, leader: number): Promise<void> => {
    partitions[index] = { leader, leaderEpoch: (partitions[index]?.leaderEpoch ?? 0) + 1 }
    sender.onMetadata()
    return clock.advance(1)
  }
  const request = (index: number): Sent => sent.at(index) ?? assert.fail(`no request ${index}`)
  const summary = (from = 0): string[] => sent.slice(from).map((it) => `${it.brokerId} ${it.markers.join()}`)
  return { clock, wakeQueue, sender, owner, partitions, sent, written, events, send, elect, request, summary }
}

test('transactions with the same partitions share a request, and each completes with its last marker', async () => {
  const { clock, wakeQueue, send, request, summary, written } = setUp([1, 2, 2])
  send(10, 0, 1)
  send(11, 1)
  send(12, 2)
  send(13)
  await clock.advance(1)
  assert.deepEqual(summary(), ['1 10:0', '2 10:1,11:1', '2 12:2'])
  await request(1).respond()
  assert.deepEqual(written, [13, 11])
  await request(0).respond()
  await request(2).respond()
  assert.deepEqual(written, [13, 11, 10, 12])
  await clock.advance(1_000)
  assert.equal(wakeQueue.size, 0)
})

test('a leader change resends a marker at once, and the old response is ignored', async () => {
  const { clock, send, elect, request, summary, written, events } = setUp([2])
  send(10, 0)
  await clock.advance(1)
  await elect(0, 2)
  assert.equal(summary().length, 1, 'the request to the same broker is still in flight')
  await elect(0, NO_NODE)
  await clock.advance(5_000)
  await elect(0, 3)
  assert.deepEqual(summary(), ['2 10:0', '3 10:0'])
  await request(0).respond(ErrorCode.TRANSACTION_COORDINATOR_FENCED)
  await request(1).respond()
  assert.deepEqual([written, events], [[10], []])
})

test('errors are retried with a growing backoff, and a stuck transaction is logged every 30 s', async () => {
  const { clock, send, sent, request, written, events } = setUp([2])
  const errors = [
    ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.CORRUPT_MESSAGE,
    ErrorCode.UNKNOWN_SERVER_ERROR,
  ]
  send(10, 0)
  await clock.advance(1)
  await request(0).fail(new PeerError('ECLOSED', 'closed'))
  for (let round = 0; round < 650; round += 1) {
    await clock.advance(99)
    await request(-1).respond(errors[round % errors.length])
  }
  assert.ok(sent.length > 100 && sent.length < 140, `${sent.length} requests`)
  assert.deepEqual(events, ['transaction-markers-stuck', 'transaction-markers-stuck'])
  await clock.advance(500)
  await request(-1).respond()
  assert.deepEqual(written, [10])
})

test('a deleted partition needs no marker', async () => {
  const { clock, sender, partitions, send, written } = setUp([2, NO_NODE])
  send(10, 0, 1)
  await clock.advance(1)
  partitions.length = 0
  sender.onMetadata()
  await clock.advance(1)
  assert.deepEqual(written, [10])
})

test('a fencing error or a resignation drops the transaction without completing it', async () => {
  for (const error of [ErrorCode.TRANSACTION_COORDINATOR_FENCED, null]) {
    const { clock, sender, owner, send, sent, request, written, events } = setUp([2, 3])
    send(10, 0, 1)
    await clock.advance(1)
    await request(0).respond(ErrorCode.NOT_ENOUGH_REPLICAS)
    if (error === null) sender.cancel(owner)
    await request(1).respond(error ?? ErrorCode.NONE)
    await clock.advance(60_000)
    assert.deepEqual([sent.length, written, events], [2, [], error === null ? [] : ['transaction-marker-fenced']])
  }
})

test('a marker that is refused for its producer epoch counts as written, and the owner learns of the refusal', async (t) => {
  const { clock, owner, send, request, events } = setUp([2, 3])
  const onWritten = t.mock.method(owner, 'onWritten')
  send(10, 0, 1)
  await clock.advance(1)
  await request(0).respond(ErrorCode.INVALID_PRODUCER_EPOCH)
  assert.equal(onWritten.mock.callCount(), 0)
  await request(1).respond()
  assert.deepEqual([onWritten.mock.calls.map((it) => it.arguments[1]), events], [[true], ['transaction-marker-fenced']])
})

test('a partition that never responds occupies few requests and delays no other partition', async () => {
  const { clock, send, sent, request, written } = setUp([2, 2])
  for (let producerId = 100; producerId < 200; producerId += 1) {
    send(producerId, 0)
    await clock.advance(20)
  }
  assert.equal(sent.length, 8)
  send(10, 1)
  await clock.advance(1)
  assert.deepEqual(request(-1).markers, ['10:1'])
  await request(-1).respond()
  assert.deepEqual(written, [10])
  for (const each of sent) await each.respond()
  assert.equal(written.length, 101)
  assert.equal(sent.flatMap((it) => it.markers).length, 101, 'no marker is sent twice')
})

test('a bug in the local handler is contained and the marker is retried', async () => {
  const { clock, send, request, written, events } = setUp([1])
  send(10, 0)
  await clock.advance(1)
  await request(0).fail(new TypeError('a bug'))
  await clock.advance(10)
  await request(1).respond()
  assert.deepEqual([written, events], [[10], ['coordinator-failed']])
})
