import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { AssignmentQueue, type QueuedReplica } from './assignment-queue.ts'

const isrChange = { leader: 1, leaderEpoch: 1 }
const election = { leader: 2, leaderEpoch: 2 }

function replicaOf(topic: string, changes: Partial<QueuedReplica> = {}): QueuedReplica {
  return { topic, isLeader: false, lastAppendAt: -Infinity, replica: { leaderEpoch: 1 }, ...changes }
}

function createQueue() {
  const clock = new ManualClock()
  const assigned: string[] = []
  return { clock, assigned, queue: new AssignmentQueue(clock, ({ topic }) => void assigned.push(topic), 1) }
}

test('replicas with traffic come first, then new leader epochs, then ISR changes', async () => {
  const { clock, assigned, queue } = createQueue()
  queue.add(replicaOf('shrunk', { isLeader: true }), isrChange)
  queue.add(replicaOf('elected', { lastAppendAt: clock.mono() - 60_000 }), election)
  queue.add(replicaOf('busy', { lastAppendAt: clock.mono() }), isrChange)
  queue.start()
  assert.deepEqual(assigned, ['busy'])
  await clock.advance(10)
  assert.deepEqual(assigned, ['busy', 'elected', 'shrunk'])
})

test('a deposed leader, a leaderless replica and an internal topic never wait', () => {
  const { assigned, queue } = createQueue()
  queue.add(replicaOf('deposed', { isLeader: true }), election)
  queue.add(replicaOf('leaderless'), { leader: -1, leaderEpoch: 2 })
  queue.add(replicaOf(OFFSETS_TOPIC), election)
  assert.deepEqual(assigned, ['deposed', 'leaderless', OFFSETS_TOPIC])
})

test('a requested replica is assigned at once, and only once for several changes', async () => {
  const { clock, assigned, queue } = createQueue()
  const requested = replicaOf('requested')
  queue.add(replicaOf('other'), election)
  queue.add(requested, isrChange)
  queue.add(requested, election)
  assert.deepEqual([queue.finishOne(requested), queue.finishOne(requested)], [true, false])
  queue.start()
  await clock.advance(10)
  assert.deepEqual(assigned, ['requested', 'other'])
})

test('a cleared queue assigns nothing more', async () => {
  const { clock, assigned, queue } = createQueue()
  for (const topic of ['a', 'b']) queue.add(replicaOf(topic), election)
  queue.start()
  queue.clear()
  await clock.advance(10)
  assert.deepEqual(assigned, ['a'])
})

test('unchanged replicas keep their places when all are queued again', async () => {
  const { clock, assigned, queue } = createQueue()
  const replicas = [replicaOf('a'), replicaOf('b'), replicaOf('c')]
  for (let change = 0; change < 2; change++) {
    for (const replica of replicas) queue.addUnchanged(replica)
    queue.start()
  }
  assert.deepEqual(assigned, ['a'])
  await clock.advance(10)
  assert.deepEqual(assigned, ['a', 'b', 'c', 'a'])
})
