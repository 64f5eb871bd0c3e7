import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { writeAssignment } from '../../protocol/consumer-protocol.ts'
import { scriptedCluster } from './fixture.test.ts'
import { fetchAssignments } from './group-assignments.ts'

test('each type of group is described by its own API, and a group without a type is classic', async () => {
  const { cluster, b1 } = await scriptedCluster()
  const memberAssignment = writeAssignment(0, { assignedPartitions: [{ topic: 'classic', partitions: [1] }] })
  const reading = (topicName: string) => ({
    groups: [{ groupId: 'g', members: [{ assignment: { topicPartitions: [{ topicName, partitions: [1] }] } }] }],
  })
  b1.on(apis.describeGroups, () => ({
    groups: ['consumer', 'connect'].map((it) => ({ groupId: it, protocolType: it, members: [{ memberAssignment }] })),
  }))
  b1.on(apis.consumerGroupDescribe, () => reading('consumer'))
  b1.on(apis.shareGroupDescribe, () => reading('share'))
  const client = await cluster.connect()
  for (const type of ['', 'classic', 'consumer', 'share']) {
    const assigned = await cluster.run(fetchAssignments(client, 1, type, ['g'], {}))
    assert.deepEqual(
      [...assigned.values()].flat().map((it) => [it.topic, ...it.partitions]),
      [[type || 'classic', 1]],
    )
  }
})

test('a streams group also reads its repartition topics', async () => {
  const { cluster, b1 } = await scriptedCluster()
  const subtopologies = [{ sourceTopics: ['input'], repartitionSourceTopics: [{ name: 'g-repartition' }] }]
  b1.on(apis.streamsGroupDescribe, () => ({ groups: [{ groupId: 'g', topology: { subtopologies } }] }))
  const client = await cluster.connect()
  const assigned = await cluster.run(fetchAssignments(client, 1, 'streams', ['g'], {}))
  assert.deepEqual(
    assigned.get('g')?.map((it) => it.topic),
    ['input', 'g-repartition'],
  )
})
