import assert from 'node:assert/strict'
import test from 'node:test'
import { ClusterImage } from '../metadata/image.ts'
import { newRecord } from '../metadata/new-record.ts'
import type { RecordDraft } from '../metadata/record-types.ts'
import { brokerStatus, namedPartitionsMax } from './broker-status.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAABAA'

function statusOf(partitions: readonly Partial<RecordDraft<'partition'>>[], registration = { brokerEpoch: 5, fenced: false }) {
  const image = new ClusterImage()
  image.apply(
    newRecord('registerBroker', 30, { brokerId: 1, incarnationId: topicId, endPoints: [], features: [], rack: null, ...registration }),
  )
  image.apply(newRecord('topic', 30, { name: 't', topicId }))
  for (const [partitionId, it] of partitions.entries())
    image.apply(
      newRecord('partition', 30, {
        topicId,
        partitionId,
        replicas: [1, 2],
        isr: [2],
        leader: 2,
        addingReplicas: [],
        removingReplicas: [],
        ...it,
      }),
    )
  return brokerStatus({
    nodeId: 1,
    image,
    lifecycle: { state: 'running', brokerEpoch: 5 },
    isIsolated: false,
    leaseLeftMs: 1,
    offlineDirectories: 0,
  })
}

test('replicas that are being added and partitions without a leader do not count as out of sync', () => {
  const partitions = [{}, { isr: [1, 2] }, { replicas: [2, 3] }, { leader: -1 }, { addingReplicas: [1] }, { removingReplicas: [1] }]
  assert.deepEqual(statusOf(partitions).outOfSync, { count: 2, partitions: ['t-0', 't-5'] })
})

test('the status counts all partitions and names a few', () => {
  const { count, partitions } = statusOf(Array.from({ length: 50 }, () => ({}))).outOfSync
  assert.deepEqual([count, partitions.length], [50, namedPartitionsMax])
})

test('a broker is running only once its own metadata shows this incarnation as unfenced', () => {
  assert.equal(statusOf([]).state, 'running')
  assert.equal(statusOf([], { brokerEpoch: 5, fenced: true }).state, 'fenced')
  assert.equal(statusOf([], { brokerEpoch: 2, fenced: false }).state, 'fenced')
})
