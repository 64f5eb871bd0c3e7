// @tier integration
// @alone limits an outage
// @seconds 10
// kafkajs consumers follow their group's coordinator to another broker. Without help they crash, and wait for their old sessions to expire.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import '../../rig/kafkajs-guard.mjs'
import { applyLayout, createOffsetsTopic, groupCoordinatedBy } from '../../system/chaos/layout.mjs'
import { startCluster, underTest, until } from '../../rig/cluster.mjs'

const topic = 'orders'
const skip = underTest === 'kafka' && 'Kafka leaves kafkajs with its old coordinator'

async function startMember(cluster, groupId, clientId) {
  const kafka = new Kafka({ clientId, brokers: cluster.bootstrapList, logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100, heartbeatInterval: 100 })
  const member = { consumer, ids: new Set(), joins: 0, heartbeats: 0 }
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    member.ids.add(payload.memberId)
    member.joins += 1
  })
  consumer.on(consumer.events.HEARTBEAT, () => (member.heartbeats += 1))
  await consumer.subscribe({ topics: [topic] })
  await consumer.run({ eachMessage: async () => {} })
  return member
}

async function waitForHeartbeats(members) {
  for (const member of members) member.heartbeats = 0
  await until('all members send heartbeats', () => members.every(({ heartbeats }) => heartbeats >= 5))
}

for (const signal of ['SIGKILL', 'SIGTERM']) {
  void test(`after ${signal} of their coordinator, members keep their ids, and other groups do not rejoin`, { skip }, async (t) => {
    const cluster = await startCluster({ properties: { 'group.initial.rebalance.delay.ms': 500, 'offsets.topic.num.partitions': 3 } })
    const members = []
    t.after(async () => {
      await Promise.allSettled(members.map(({ consumer }) => consumer.disconnect()))
      await cluster.stop()
    })
    await createOffsetsTopic(cluster)
    const { group, roles } = await applyLayout(cluster, 'apart', [topic])
    const groups = [await groupCoordinatedBy(cluster, roles.leader.id), group, group]
    members.push(...(await Promise.all(groups.map((groupId, at) => startMember(cluster, groupId, `client-${at}`)))))
    await waitForHeartbeats(members)

    roles.coordinator.kill(signal)
    await roles.coordinator.waitDown()
    await waitForHeartbeats(members)
    assert.deepEqual(
      members.map(({ ids }) => ids.size),
      [1, 1, 1],
    )
    assert.equal(members[0].joins, 1)
  })
}
