import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contextOf } from '../../sim/broker/fake-broker.ts'
import { StartupGate } from './startup-gate.ts'

test('early requests are handled in order when the gate opens; later requests are handled synchronously', async () => {
  const gate = new StartupGate()
  const seen: number[] = []
  const { describeCluster } = gate.guard({
    describeCluster: (_request, context) => {
      seen.push(context.correlationId)
      return { errorCode: 0, clusterId: 'c', controllerId: 1, brokers: [] }
    },
  })
  assert.ok(describeCluster !== undefined)
  const body = { includeClusterAuthorizedOperations: false, endpointType: 1, includeFencedBrokers: false }
  const early = [1, 2].map((correlationId) => describeCluster(body, { ...contextOf(1), correlationId }))
  await new Promise((resolve) => void setImmediate(resolve))
  assert.deepEqual(seen, [])
  gate.open()
  await Promise.all(early.map((it) => Promise.resolve(it)))
  assert.deepEqual(seen, [1, 2])
  assert.ok(!(describeCluster(body, { ...contextOf(1), correlationId: 3 }) instanceof Promise))
  assert.deepEqual(seen, [1, 2, 3])
})

test('a waiting produce blocks later requests on its connection until its handler has started', async () => {
  const gate = new StartupGate()
  const events: string[] = []
  const { produce } = gate.guard({
    produce: () => {
      events.push('begun')
      return { responses: [] }
    },
  })
  assert.ok(produce !== undefined)
  const { connection, ...context } = contextOf(12)
  const blockRequests = () => {
    events.push('blocked')
    return () => void events.push('taken')
  }
  const response = produce(
    { transactionalId: null, acks: 1, timeoutMs: 1_000, topicData: [] },
    { ...context, connection: { ...connection, blockRequests } },
  )
  gate.open()
  await response
  assert.deepEqual(events, ['blocked', 'begun', 'taken'])
})
