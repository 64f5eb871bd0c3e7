// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { at, patient, startFixture, until } from './fixture.test.ts'

const hourMs = 3_600_000
const weekMs = 7 * 24 * hourMs

test('retention has run when advanceClock resolves, and the metadata is unchanged', async (t) => {
  const { host, client, createTopic, produce, values, partition } = await startFixture(t, { brokers: 3 })
  await createTopic({ 'retention.ms': String(2 * hourMs) })
  await produce('old')
  const before = partition()
  await host.advanceClock(hourMs)
  assert.deepEqual(await values(), ['old'])
  await host.advanceClock(weekMs)
  assert.equal(await client.listOffset(at, -2, patient), 1)
  await produce('new')
  assert.deepEqual(await values(1), ['new'])
  assert.deepEqual(partition(), before)
})

test('compaction has run when advanceClock resolves', async (t) => {
  const { host, client, createTopic, values } = await startFixture(t, { brokers: 1, config: { 'log.cleaner.backoff.ms': hourMs } })
  await createTopic({
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '0.01',
    'segment.ms': '1000',
    'message.timestamp.type': 'LogAppendTime',
  })
  for (const value of ['a', 'b', 'c']) {
    await client.produce(at, [{ key: Buffer.from('key'), value: Buffer.from(value) }], patient)
    await host.advanceClock(hourMs)
  }
  assert.equal((await values())[0], 'b')
})

test('sessions expire, and offsets expire only once their group has been empty for the retention period', async (t) => {
  const { host, peer, createTopic } = await startFixture(t, { brokers: 1, config: { 'offsets.retention.minutes': '10080' } })
  await createTopic()
  const broker = peer(1)
  const groupId = 'g'
  await until(async () => (await broker.request(apis.findCoordinator, 2, { key: groupId }, patient)).errorCode === ErrorCode.NONE)
  // A version 0 subscription to topic t. Offsets of other topics would expire even in a group with members.
  const protocols = [{ name: 'range', metadata: Buffer.from('000000000001000174ffffffff', 'hex') }]
  const join = { groupId, sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000, memberId: '', protocolType: 'consumer', protocols }
  const committed = async () =>
    (await broker.request(apis.offsetFetch, 5, { groupId, topics: [{ name: 't', partitionIndexes: [0] }] }, patient)).topics[0]
      ?.partitions[0]
  await until(async () => (await broker.request(apis.describeGroups, 4, { groups: [groupId] }, patient)).groups[0]?.errorCode === 0)
  const { memberId, generationId } = await broker.request(apis.joinGroup, 3, join, patient)
  await broker.request(apis.syncGroup, 3, { groupId, generationId, memberId, assignments: [] }, patient)
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 5, committedMetadata: '' }] }]
  await broker.request(apis.offsetCommit, 7, { groupId, generationIdOrMemberEpoch: generationId, memberId, topics }, patient)
  const members = async () => (await broker.request(apis.describeGroups, 4, { groups: [groupId] }, patient)).groups[0]?.members.length
  await host.advanceClock(400_000)
  assert.equal(await members(), 1)
  await host.advanceClock(2 * weekMs)
  assert.equal(await members(), 0)
  assert.equal((await committed())?.committedOffset, 5)
  await host.advanceClock(weekMs + hourMs)
  assert.equal((await committed())?.committedOffset, -1)
})

test('advanceClock does not wait for a paused broker, which catches up when it resumes', async (t) => {
  const { host, client, createTopic, produce } = await startFixture(t, { brokers: 1 })
  await createTopic()
  await produce('old')
  await host.pause(1)
  await host.advanceClock(2 * weekMs)
  assert.equal([...host.partitions(1)][0]?.log.logStartOffset, 0)
  await host.resume(1)
  await until(async () => (await client.listOffset(at, -2, patient)) === 1)
})

test('a broker that was down during advanceClock applies retention when it restarts', async (t) => {
  const { host, client, createTopic, produce } = await startFixture(t, { brokers: 1 })
  await createTopic()
  await produce('old')
  await host.kill(1)
  await host.advanceClock(2 * weekMs)
  await host.restart(1)
  assert.equal(await client.listOffset(at, -2, patient), 1)
})

test('a stall of the event loop does not count towards the timers of the nodes', async (t) => {
  let fired = false
  let arm = (): void => {}
  await startFixture(t, {
    brokers: 1,
    wrapHandlers: (_id, handlers, clock) => {
      arm = () => void clock.after(400, () => (fired = true))
      return handlers
    },
  })
  arm()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 450)
  await sleep(1)
  assert.equal(fired, false)
  await until(() => fired)
})
