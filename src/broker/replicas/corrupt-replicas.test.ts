import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TestController } from '../../controller/state/fixture.test.ts'
import type { CorruptLogError } from '../../log/outcomes.ts'
import { DIRECTORY_LOST, type PartitionImage } from '../../metadata/partition-image.ts'
import { FakeControllers } from '../../sim/fake-controllers.ts'
import { CorruptReplicas, staleFetchMsMax } from './corrupt-replicas.ts'

/** Broker 2 is a corrupt follower and has reported its replica at time 0. */
function setUp() {
  const metadata = new TestController().up(1, 2)
  metadata.createTopic('t', [[1, 2]])
  const inSync = metadata.image.topics.byName('t')?.partitions[0]
  assert.ok(inSync !== undefined)
  const reports: string[] = []
  const corruptReplicas = new CorruptReplicas(2, { report: (it) => void reports.push(it.directory) }, new FakeControllers().ports.log)
  const replica = { name: 't-0', topicId: inSync.topicId, partition: 0, markCorrupt: () => {} }
  corruptReplicas.onCorruption(replica, new Error('bad checksum') as CorruptLogError)
  const step = (now: number, state: PartitionImage) => corruptReplicas.nextStep(now, replica, state)
  assert.equal(step(0, inSync), 'report-lost')
  const lost: PartitionImage = { ...inSync, isr: [1], directories: inSync.directories.with(1, DIRECTORY_LOST) }
  return { step, lost, reports }
}

test('a new leader epoch lets a LOST replica be replaced at once', () => {
  const { step, lost } = setUp()
  assert.equal(step(1, { ...lost, leaderEpoch: lost.leaderEpoch + 1 }), 'set-aside')
})

test('without a new leader epoch, as under a Kafka controller, a LOST replica is replaced once its old fetches have expired', () => {
  const { step, lost, reports } = setUp()
  assert.deepEqual([step(500, lost), step(499 + staleFetchMsMax, lost)], ['report-lost', 'report-lost'])
  assert.equal(step(500 + staleFetchMsMax, lost), 'set-aside')
  assert.deepEqual(reports, [DIRECTORY_LOST])
})

test('a replica that Kafka has put in the ELR is kept and reported again', () => {
  const { step, lost, reports } = setUp()
  const eligible = { ...lost, eligibleLeaderReplicas: [2] }
  assert.deepEqual([step(500, eligible), step(2 * staleFetchMsMax, eligible)], ['report-lost', 'report-lost'])
  assert.deepEqual(reports, [DIRECTORY_LOST, DIRECTORY_LOST])
})
