import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { contextOf } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { cacheLifetimeMs, LibrdkafkaReconnect, waitAfterFailoverMs, waitMaxMs } from './librdkafka-reconnect.ts'

const broker = { id: 1, epoch: 5, fenced: false }
const producer = { transactionalId: 'writer', producerId: 7, producerEpoch: 0 }
const partitionOf = (groupId: string) => (groupId === 'readers' ? 4 : 5)

function setUp(softwareName = 'librdkafka', softwareVersion = '2.12.1', errorCode: ErrorCode = ErrorCode.NONE) {
  const clock = new ManualClock()
  const state = { hasCoordinator: true, disconnects: 0, close: () => {} }
  const reconnect = new LibrdkafkaReconnect({ clock, log: { write: () => {} }, hasCoordinator: () => state.hasCoordinator, partitionOf })
  reconnect.onBrokers([broker])
  const respond = () => ({ errorCode })
  const handlers = reconnect.wrap({
    addOffsetsToTxn: respond,
    addPartitionsToTxn: respond,
    txnOffsetCommit: () => ({ topics: [] }),
    endTxn: respond,
  })
  const connection = {
    ...contextOf(0).connection,
    softwareName,
    softwareVersion,
    disconnect: () => void (state.disconnects += 1),
    onClose(run: () => void) {
      state.close = run
      return () => {}
    },
  }
  const context = { ...contextOf(0), connection }
  return {
    state,
    reconnect,
    addOffsets: (groupId = 'readers') => handlers.addOffsetsToTxn({ ...producer, groupId }, context),
    verify(name: string, partition: number) {
      const transactions = [{ ...producer, verifyOnly: true, topics: [{ name, partitions: [partition] }] }]
      const unused = { v3AndBelowTransactionalId: '', v3AndBelowProducerId: 0, v3AndBelowProducerEpoch: 0, v3AndBelowTopics: [] }
      return handlers.addPartitionsToTxn({ ...unused, transactions }, contextOf(5))
    },
    commitOffsetsHere() {
      const member = { groupId: 'readers', generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
      return handlers.txnOffsetCommit({ ...producer, ...member, topics: [] }, contextOf(3))
    },
    commit: () => handlers.endTxn({ ...producer, committed: true }, context),
    async disconnectsAfter(ms: number) {
      await clock.advance(ms)
      return state.disconnects
    },
  }
}

for (const [name, version, expected] of [
  ['librdkafka', '2.10.0', 1],
  ['librdkafka', '2.8.0', 0],
  ['confluent-kafka-javascript', '1.11.1-librdkafka-2.16.0', 1],
  ['confluent-kafka-python', '2.10.0-rdkafka-2.8.0', 0],
  ['confluent-kafka-go', '2.12.0', 1],
  ['binding', 'v1.0-rdkafka-ruby-v0.22-librdkafka-v2.11.0', 1],
  ['apache-kafka-java', '4.1.0', 0],
  ['', '', 0],
] as const) {
  test(`a stalled producer of "${name} ${version}" is ${expected === 1 ? 'disconnected once' : 'not disconnected'}`, async () => {
    const client = setUp(name, version)
    await client.addOffsets()
    assert.equal(await client.disconnectsAfter(3 * waitMaxMs), expected)
  })
}

for (const [change, brokers, waitMs] of [
  ['is fenced', [{ ...broker, fenced: true }], waitAfterFailoverMs],
  ['is unregistered', [], waitAfterFailoverMs],
  ['restarts', [{ ...broker, epoch: 6 }], waitAfterFailoverMs],
  ['joins', [broker, { ...broker, id: 2 }], waitMaxMs],
] as const) {
  test(`a stalled producer is disconnected ${waitMs} ms after a broker ${change}`, async () => {
    const client = setUp()
    await client.addOffsets()
    client.reconnect.onBrokers(brokers)
    assert.equal(await client.disconnectsAfter(waitMs - 1), 0)
    assert.equal(await client.disconnectsAfter(1), 1)
  })
}

test('a commit ends the wait, and the next wait is still short', async () => {
  const client = setUp()
  await client.addOffsets()
  client.reconnect.onBrokers([])
  await client.commit()
  assert.equal(await client.disconnectsAfter(waitMaxMs), 0)
  await client.addOffsets()
  assert.equal(await client.disconnectsAfter(waitAfterFailoverMs), 1)
})

test("the wait is long again when the client's cache has expired", async () => {
  const client = setUp()
  client.reconnect.onBrokers([])
  assert.equal(await client.disconnectsAfter(cacheLifetimeMs), 0)
  await client.addOffsets()
  assert.equal(await client.disconnectsAfter(waitMaxMs - 1), 0)
})

test('the connection stays open until the group has had a coordinator for a whole wait', async () => {
  const client = setUp()
  client.reconnect.onBrokers([])
  client.state.hasCoordinator = false
  await client.addOffsets()
  assert.equal(await client.disconnectsAfter(5 * waitAfterFailoverMs), 0)
  client.state.hasCoordinator = true
  assert.equal(await client.disconnectsAfter(waitAfterFailoverMs), 0)
  assert.equal(await client.disconnectsAfter(waitAfterFailoverMs), 1)
})

for (const coordinator of ['this broker', 'another broker']) {
  test(`a slow transaction keeps its connection once its offsets have reached ${coordinator}`, async () => {
    const client = setUp()
    client.reconnect.onBrokers([])
    await client.addOffsets()
    await (coordinator === 'this broker' ? client.commitOffsetsHere() : client.verify(OFFSETS_TOPIC, 4))
    assert.equal(await client.disconnectsAfter(waitMaxMs), 0)
    await client.addOffsets()
    assert.equal(await client.disconnectsAfter(waitMaxMs), 0, 'later offsets of the transaction are not verified')
    await client.commit()
    await client.addOffsets()
    assert.equal(await client.disconnectsAfter(waitMaxMs), 1)
  })
}

test('records and the offsets of another group do not end the wait', async () => {
  const client = setUp()
  await client.addOffsets('others')
  await client.verify(OFFSETS_TOPIC, 5)
  await client.addOffsets()
  await client.verify(OFFSETS_TOPIC, 5)
  await client.verify('orders', 4)
  assert.equal(await client.disconnectsAfter(waitMaxMs), 1)
})

test('the wait starts again if a broker stops after the offsets have arrived', async () => {
  const client = setUp()
  await client.addOffsets()
  await client.verify(OFFSETS_TOPIC, 4)
  client.reconnect.onBrokers([])
  assert.equal(await client.disconnectsAfter(waitAfterFailoverMs), 1)
})

test('a failed AddOffsetsToTxn starts no wait', async () => {
  const client = setUp('librdkafka', '2.12.1', ErrorCode.NOT_COORDINATOR)
  await client.addOffsets()
  assert.equal(await client.disconnectsAfter(waitMaxMs), 0)
})

test('the wait ends when the connection closes', async () => {
  const client = setUp()
  await client.addOffsets()
  client.state.close()
  assert.equal(await client.disconnectsAfter(waitMaxMs), 0)
})
