import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { type BatchOptions, buildBatch } from '../../../protocol/records/batch-builder.ts'
import { contextOf } from '../../../sim/broker/fake-broker.ts'
import { KafkajsConnections } from './kafkajs-connections.ts'
import { kafkajsVersions } from '../../api/kafkajs-recognition.ts'

function setUp() {
  const connections = new KafkajsConnections()
  const closeListeners: (() => void)[] = []
  const onClose = (run: () => void) => {
    closeListeners.push(run)
    return () => {}
  }
  const connection = { ...contextOf(0).connection, onClose }
  const contextAt = (apiVersion: number) => ({ ...contextOf(apiVersion), connection })
  const produce = (options: BatchOptions = {}) => {
    const records = buildBatch({ leaderEpoch: 0, producerEpoch: 0, timestamp: 1, ...options }, [{ key: null, value: null }])
    const topicData = [{ name: 'orders', topicId: NO_UUID, partitionData: [{ index: 0, records }] }]
    return connections.observeProduce({ transactionalId: null, acks: -1, timeoutMs: 1, topicData }, contextAt(kafkajsVersions.produce))
  }
  return { connections, closeListeners, contextAt, produce }
}

test('an idempotent kafkajs producer is reported, and forgotten when its connection closes', () => {
  const { connections, closeListeners, produce } = setUp()
  assert.equal(produce()?.role, 'plain')
  assert.deepEqual(connections.unprotectedProducers(), [])
  const connection = produce({ producerId: 7 })
  assert.ok(connection)
  assert.deepEqual(connections.unprotectedProducers(), [{ clientId: connection.clientId, host: connection.host }])
  for (const run of closeListeners) run()
  assert.deepEqual(connections.unprotectedProducers(), [])
})

test('one request with another version excludes the connection', () => {
  for (const [api, version] of [
    ['apiVersions', 0],
    ['apiVersions', 3],
    ['metadata', 1],
    ['metadata', 7],
    ['initProducerId', 0],
  ] as const) {
    const { connections, contextAt, produce } = setUp()
    connections.observe(api, contextAt(version))
    assert.equal(produce(), null, `${api} v${version}`)
  }
})

test('a first batch with -1 for an epoch or the timestamp excludes the connection', () => {
  for (const options of [{ leaderEpoch: -1 }, { producerEpoch: -1 }, { timestamp: -1 }]) {
    const { produce } = setUp()
    assert.equal(produce(options), null)
    assert.equal(produce(), null)
  }
})
