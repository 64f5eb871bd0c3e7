// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { AssertionError } from '../../../base/assert.ts'
import type { Millis } from '../../../base/units.ts'
import { PeerError } from '../../../network/client/peer-error.ts'
import { ControllerStateMachine } from '../../../controller/state/controller-state-machine.ts'
import { GroupStateMachine } from '../../../coordinators/groups/group-state-machine.ts'
import { Segment } from '../../../log/segments/segment.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchAt } from '../../../sim/boundaries/requests.ts'
import { ask, createTopic, fetchRaw, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type LogLine, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import { LocalLog } from '../../../log/local-log.ts'
import { ReplicaCopy } from '../../replicas/moves/replica-copy.ts'
import { withoutFsync } from '../../../sim/without-fsync.ts'

const properties = {
  'log.dirs': '/data/%id/a,/data/%id/b',
  'log.roll.ms': '100',
  'log.cleanup.policy': 'compact,delete',
  'log.cleaner.backoff.ms': '100',
  'log.cleaner.min.cleanable.ratio': '0',
  'log.retention.check.interval.ms': '100',
  'log.flush.interval.ms': '1',
  'producer.id.expiration.check.interval.ms': '100',
  'odradek.log.scrub.interval.ms': '100',
  'offsets.topic.num.partitions': '2',
  'offsets.topic.replication.factor': '1',
}

function bug(): never {
  throw new AssertionError('injected bug')
}

async function setUp(deps: ClusterWorldOptions = { allowsContainedErrors: true }) {
  const lines: LogLine[] = []
  const world = new ClusterWorld(
    1,
    1,
    { ...withoutFsync, ...properties },
    { quorum: 'kraft', onLine: (line) => void lines.push(line), ...deps },
  )
  await world.startAll()
  const ids = { bad: await createTopic(world, 'bad', 1), good: await createTopic(world, 'good', 1) }
  const instance = world.node(1).incarnation ?? assert.fail('the node is down')
  const partition = (topic: string) => [...instance.broker.partitions].find((it) => it.topic === topic) ?? assert.fail(`no ${topic}`)
  const produce = (topic: string) => produceRaw(world, 1, { topic, partition: 0 }, batchAt(BigInt(world.clock.wall()), 'key', 'value'))
  const linesOf = (event: string) => lines.filter((line) => line.event === event)
  return { world, instance, ids, partition, produce, linesOf }
}

const tasks = [
  ['Compaction', 'clean'],
  ['Compaction', 'planCleaning'],
  ['Retention', 'deleteOldSegments'],
  ['Scrubbing', 'scrub'],
  ['Producer id expiry', 'expireProducers'],
] as const

for (const [task, method] of tasks) {
  test(`${task} that fails in ${method} backs off for that partition, continues for others and recovers`, async (t) => {
    const { world, instance, partition, produce, linesOf } = await setUp()
    const broken = t.mock.method(partition('bad').log, method, bug)
    const healthy = t.mock.method(partition('good').log, method)
    const run = async (ms: Millis): Promise<void> => {
      for (const end = world.clock.mono() + ms; world.clock.mono() < end; await world.clock.advance(200))
        for (const topic of ['bad', 'good']) assert.equal((await produce(topic)).errorCode, ErrorCode.NONE)
    }
    await run(6_000)
    const failures = linesOf('background-task-failed')
    assert.deepEqual(
      failures.map(({ message }) => message.split(' at the earliest')[0]),
      [1_000, 2_000, 4_000].map((ms) => `${task} failed for bad-0; retrying in ${ms} ms`),
    )
    assert.match(failures[0]?.message ?? '', /injected bug/)
    assert.equal(instance.broker.containedErrors.count('task'), 3)
    assert.ok(healthy.mock.callCount() > 10)
    broken.mock.restore()
    const repaired = t.mock.method(partition('bad').log, method)
    await run(3_000)
    assert.ok(repaired.mock.callCount() > 1)
    assert.equal(instance.broker.containedErrors.count('task'), 3)
  })
}

test('a failed flush.ms flush is retried', async (t) => {
  const { world, partition, produce, linesOf } = await setUp()
  t.mock.method(LocalLog.prototype, 'flush', bug, { times: 1 })
  await produce('bad')
  await world.until(() => partition('bad').log.flushedOffset === 1, 10_000)
  assert.match(linesOf('background-task-failed')[0]?.message ?? '', /^Flushing failed for bad-0/)
})

async function failMoveOnce(t: TestContext) {
  const cluster = await setUp()
  const { world, partition, produce, linesOf } = cluster
  await produce('bad')
  const source = partition('bad').directory.path
  const target = source.endsWith('a') ? '/data/1/b' : '/data/1/a'
  const moveTo = (path: string) => ask(world, 1, apis.alterReplicaLogDirs, { dirs: [{ path, topics: [{ name: 'bad', partitions: [0] }] }] })
  t.mock.method(ReplicaCopy.prototype, 'step', bug, { times: 1 })
  await moveTo(target)
  await world.until(() => linesOf('background-task-failed').length === 1, 1_000)
  assert.equal(partition('bad').directory.path, source)
  return { ...cluster, source, target, moveTo }
}

test('a move that fails starts again with a new copy', async (t) => {
  const { world, ids, partition, target } = await failMoveOnce(t)
  await world.until(() => partition('bad').directory.path === target, 5_000)
  assert.deepEqual(textsOf((await fetchRaw(world, 1, ids.bad, 0, 0)).records), ['value'])
})

test('a later request cancels the retry of a move', async (t) => {
  const { world, partition, source, moveTo } = await failMoveOnce(t)
  await moveTo(source)
  await world.clock.advance(5_000)
  assert.equal(partition('bad').directory.path, source)
})

test('an assertion in a request closes its connection only', async (t) => {
  const { world, instance, ids, partition, produce } = await setUp()
  await produce('bad')
  t.mock.method(partition('bad').log, 'readToSend', bug, { times: 1 })
  t.mock.method(partition('bad').log, 'appendAsLeader', bug, { times: 1 })
  await assert.rejects(fetchRaw(world, 1, ids.bad, 0, 0), PeerError)
  await assert.rejects(produce('bad'), PeerError)
  assert.equal(instance.broker.containedErrors.count('request'), 2)
  assert.equal((await produce('bad')).baseOffset, 1)
  assert.equal((await fetchRaw(world, 1, ids.bad, 0, 1)).records.length, 1)
})

const newTopic = (name: string) => ({
  topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  timeoutMs: 1_000,
})

test('the controller fails one request that it cannot decide', async (t) => {
  const { world, instance } = await setUp()
  const decide = t.mock.method(ControllerStateMachine.prototype, 'decide', bug)
  const failed = await ask(world, 1, apis.createTopics, newTopic('new'))
  decide.mock.restore()
  assert.equal(failed.topics[0]?.errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
  assert.ok(instance.controller.containedErrors.count('request') >= 1)
  assert.equal((await ask(world, 1, apis.createTopics, newTopic('new'))).topics[0]?.errorCode, ErrorCode.NONE)
})

test('a coordinator partition that fails is loaded again, and the others keep serving', async (t) => {
  const { world, instance } = await setUp()
  const [first = '', second = ''] = [0, 1].map((index) => ['a', 'b', 'c'].find((id) => partitionOfKey(id, 2) === index))
  const commit = async (groupId: string, committedOffset: number) => {
    const topics = [{ name: 'good', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
    return (await ask(world, 1, apis.offsetCommit, { groupId, topics }, 8)).topics[0]?.partitions[0]?.errorCode
  }
  await ask(world, 1, apis.findCoordinator, { coordinatorKeys: [first] })
  await world.clock.advance(500)
  assert.equal(await commit(first, 7), ErrorCode.NONE)
  t.mock.method(GroupStateMachine.prototype, 'decide', bug, { times: 1 })
  assert.equal(await commit(first, 8), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  assert.equal(await commit(second, 1), ErrorCode.NONE)
  // The first reload fails too.
  t.mock.method(GroupStateMachine.prototype, 'replay', bug, { times: 1 })
  await world.clock.advance(2_500)
  assert.equal(await commit(first, 9), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  await world.clock.advance(1_000)
  const fetched = await ask(world, 1, apis.offsetFetch, { groupId: first, topics: null }, 7)
  assert.equal(fetched.topics[0]?.partitions[0]?.committedOffset, 7)
  assert.equal(instance.broker.containedErrors.count('coordinator'), 2)
})

test('a contained error fails a simulation that does not expect one', async (t) => {
  const { world, partition } = await setUp({})
  t.mock.method(partition('bad').log, 'deleteOldSegments', bug)
  await assert.rejects(world.clock.advance(500), /contained an unexpected error.*injected bug/)
})

for (const broken of ['the replication state machine', 'a half-done append'] as const) {
  test(`an error in ${broken} ends the process, even within a request`, async (t) => {
    const { world, instance, partition } = await setUp({ survivesCrashes: true })
    const typeError = (): never => {
      throw new TypeError('injected bug')
    }
    if (broken === 'a half-done append') t.mock.method(Segment.prototype, 'noteBatch', typeError, { times: 1 })
    else t.mock.method(partition('bad').replica, 'step', typeError, { times: 1 })
    await assert.rejects(
      produceRaw(world, 1, { topic: 'bad', partition: 0 }, batchAt(BigInt(world.clock.wall()), 'key', 'value')),
      PeerError,
    )
    assert.match(instance.failure ?? '', /^FatalError in .*bad-0: TypeError: injected bug/)
  })
}
