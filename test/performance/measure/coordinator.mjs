// Measures how long a group is unavailable after kill -9 of its coordinator, with many commits in one partition of __consumer_offsets.
//   node test/performance/measure/coordinator.mjs [--commits 5000000] [--idle-seconds 20] [--no-standby]
// The cleaner is off, so every commit stays in the log. The commits arrive at full speed; standbys catch up during --idle-seconds.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { ErrorCode } from '../../rig/build.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { connect } from '../../rig/wire.mjs'

const values = optionsOf({
  commits: { type: 'string', default: '5000000' },
  'idle-seconds': { type: 'string', default: '20' },
  'no-standby': { type: 'boolean', default: false },
})
const topic = 'consumed'
const offsetsTopic = '__consumer_offsets'
const partitionIndexes = Array.from({ length: 100 }, (_, index) => index)
const groupIds = Array.from({ length: 50 }, (_, index) => `group-${index}`)
const commitsPerRound = groupIds.length * partitionIndexes.length
const rounds = Math.ceil(Number(values.commits) / commitsPerRound)
const failoverMsMax = 120_000
const print = (text) => process.stdout.write(`${text}\n`)

async function commit(wire, groupId, committedOffset) {
  const partitions = partitionIndexes.map((partitionIndex) => ({ partitionIndex, committedOffset, committedMetadata: '' }))
  const request = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: topic, partitions }] }
  const { topics } = await wire.call('offsetCommit', 8, request, 30_000)
  assert.equal(topics[0].partitions[0].errorCode, ErrorCode.NONE)
}

/** Whether the broker serves all groups. Throws if it returns anything but their last offsets. */
async function servesGroups(wire) {
  const request = { groups: groupIds.map((groupId) => ({ groupId, topics: [{ name: topic, partitionIndexes: [0] }] })) }
  const { groups } = await wire.call('offsetFetch', 8, request, 30_000)
  if (groups.some((group) => group.errorCode !== ErrorCode.NONE)) return false
  for (const group of groups) assert.equal(group.topics[0].partitions[0].committedOffset, rounds)
  return true
}

const cluster = await startCluster({
  properties: {
    'offsets.topic.num.partitions': 1,
    'log.cleaner.enable': 'false',
    ...(values['no-standby'] ? { 'odradek.coordinator.standby.min.bytes': -1 } : {}),
  },
})
try {
  const numbers = { numPartitions: partitionIndexes.length, replicationFactor: 3 }
  await cluster.ask('createTopics', 6, { topics: [{ name: topic, ...numbers, assignments: [], configs: [] }], timeoutMs: 10_000 })
  await cluster.ask('findCoordinator', 4, { keyType: 0, coordinatorKeys: groupIds.slice(0, 1) })
  await cluster.waitInSync(topic, offsetsTopic)
  const coordinator = await cluster.leaderOf(offsetsTopic)
  const wire = await connect(coordinator.port)
  const startedAt = performance.now()
  for (let offset = 1; offset <= rounds; offset += 1) await Promise.all(groupIds.map((groupId) => commit(wire, groupId, offset)))
  wire.close()
  print(`${rounds * commitsPerRound} commits written in ${((performance.now() - startedAt) / 1000).toFixed(1)} s`)
  await sleep(Number(values['idle-seconds']) * 1000)

  const survivors = await Promise.all(cluster.nodes.filter((node) => node !== coordinator).map((node) => connect(node.port)))
  const killedAt = performance.now()
  coordinator.kill('SIGKILL')
  while (!(await Promise.all(survivors.map(servesGroups))).includes(true)) {
    assert.ok(performance.now() - killedAt < failoverMsMax, 'no broker serves the groups')
    await sleep(10)
  }
  print(`groups are served ${(performance.now() - killedAt).toFixed(0)} ms after kill -9 of their coordinator`)
  for (const survivor of survivors) survivor.close()
} finally {
  await cluster.stop()
}
