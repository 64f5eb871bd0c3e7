// `group` with share and streams groups. CLUSTER=kafka runs it against Apache Kafka.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { cliFor } from '../rig/cli.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { joinShareGroup, joinStreamsGroup, quickGroups } from '../rig/group-members.mjs'

const cluster = await startCluster({ nodes: 1, security: 'plaintext', properties: quickGroups })
after(() => cluster.stop())
const { port } = cluster.nodes[0]
const cli = cliFor(cluster.bootstrap)
await cli.ok('topic create jobs -p 1')
await cli.ok('produce jobs', { input: 'job\n'.repeat(10) })

async function assertRefused(words, message) {
  const { status, stderr } = await cli.run(words)
  assert.match(stderr, message)
  assert.notEqual(status, 0)
}

test('a share group is created by a reset, described with its lag, and reset and deleted once it is empty', async () => {
  assert.match(await cli.ok('group reset workers --share --topic jobs --to 4 --execute'), /START.*\njobs +0 +- +4 +6/)
  const leave = [await joinShareGroup(port, 'workers', 'a', 'jobs'), await joinShareGroup(port, 'workers', 'b', 'jobs')]
  assert.match(await cli.ok('group list --type share'), /^workers +share +Stable/m)
  assert.match(await cli.ok('group describe workers'), /START +END +LAG +LAG-SECONDS +MEMBERS\njobs +0 +4 +10 +6 +[\d.]+ +2\n/)
  await assertRefused('group reset workers --to start --execute', /active members/)
  await assertRefused('group delete workers -y', /active members/)

  for (const it of leave) await it()
  await cli.ok('group reset workers --shift-by -3 --execute')
  const { type, lag, partitions } = JSON.parse(await cli.ok('group describe workers -o json'))
  assert.deepEqual([type, lag, partitions[0].committedOffset], ['share', 9, 1])
  await cli.ok('group delete workers -y')
  await assertRefused('group describe workers', /workers/)
})

test('a streams group is described with its tasks, and reset and deleted once it is empty', async () => {
  const leave = await joinStreamsGroup(port, 'counter', 'a', 'jobs')
  assert.match(await cli.ok('group describe counter'), /Type +streams[^]*active:0_0\n/)
  const { members } = JSON.parse(await cli.ok('group describe counter -o json'))
  assert.deepEqual(members[0].assignment, [{ topic: 'jobs', partitions: [0] }])
  await assertRefused('group delete counter -y', /active members/)

  await leave()
  await assertRefused('group reset counter --share --topic jobs --to 7 --execute', /is a streams group, not a share group/)
  await cli.ok('group reset counter --topic jobs --to 7 --execute')
  assert.match(await cli.ok('group describe counter'), /^jobs +0 +7 +10 +3 /m)
  await cli.ok('group delete counter -y')
  assert.doesNotMatch(await cli.ok('group list'), /counter/)
})
