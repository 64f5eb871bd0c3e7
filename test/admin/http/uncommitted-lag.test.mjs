// @tier integration
// @seconds 5
// The command line, the HTTP API and the metrics agree on the lag of groups that have committed nothing.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { joinConsumerGroup, joinShareGroup, joinStreamsGroup, quickGroups } from '../../rig/group-members.mjs'
import '../../rig/kafkajs-guard.mjs'

const cluster = await startCluster({ kind: 'odradek', nodes: 1, security: 'plaintext', http: true, properties: quickGroups })
after(() => cluster.stop())
const { port, httpUrl } = cluster.nodes[0]
const cli = cliFor(cluster.bootstrap)
await cli.ok('topic create jobs -p 2')
for (const partition of [0, 1]) await cli.ok(`produce jobs -p ${partition}`, { input: 'job\n'.repeat(10) })
await cli.ok('topic delete-records jobs --partition 0 --before 3 -y')

async function joinClassicGroup(_port, groupId, _memberId, topic) {
  const consumer = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING }).consumer({ groupId, maxWaitTimeInMs: 50 })
  await consumer.subscribe({ topic })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  return () => consumer.disconnect()
}

async function lagOf(groupId) {
  const totals = (it) => [it.lag, it.uncommittedLag, it.unknownLagPartitions]
  const { groups } = await (await fetch(`${httpUrl}/api/v1/groups?topic=jobs`)).json()
  const metrics = await (await fetch(`${httpUrl}/metrics`)).text()
  return {
    described: totals(await cli.json(`group describe ${groupId}`)),
    listed: totals(groups.find((it) => it.groupId === groupId)),
    exported: new RegExp(`_lag_sum\\{\\w+="${groupId}".* (\\d+)`).exec(metrics)?.[1],
  }
}

for (const [type, join] of Object.entries({ classic: joinClassicGroup, consumer: joinConsumerGroup, streams: joinStreamsGroup })) {
  test(`a ${type} group lags from the log start, also after its members have left`, async () => {
    const leave = await join(port, type, 'a', 'jobs')
    const withMember = await lagOf(type).catch((error) => error)
    await leave()
    assert.deepEqual(withMember, { described: [17, 17, 0], listed: [17, 17, 0], exported: '17' })
    await cli.ok(`group reset ${type} --topic jobs:1 --to 8 --execute`)
    assert.deepEqual(await lagOf(type), { described: [9, 7, 0], listed: [9, 7, 0], exported: '9' })
    assert.match(await cli.ok(`group describe ${type}`), /^Lag +9 \(7 counted from the log start[^]*^jobs +0 +- +10 +7 +[\d.]+ /m)
  })
}

test('the lag of a share group is unknown until it has a start offset', async () => {
  await joinShareGroup(port, 'share', 'a', 'jobs')
  assert.deepEqual(await lagOf('share'), { described: [0, 0, 2], listed: [null, 0, 2], exported: undefined })
})
