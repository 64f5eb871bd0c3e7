// `odradek set-aside` after an unclean election among real nodes.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { cliFor } from '../rig/cli.mjs'
import { startCluster, until } from '../rig/cluster.mjs'

let cluster
after(() => cluster?.stop())

test('records that an unclean election drops fail health until they are recovered or discarded', async () => {
  cluster = await startCluster({ kind: 'odradek', security: 'plaintext', nodes: 3 })
  const cli = cliFor(`127.0.0.1:${cluster.node(1).port}`)
  const topics = ['orders', 'clicks']
  const configs = [
    { name: 'unclean.leader.election.enable', value: 'true' },
    { name: 'min.insync.replicas', value: '1' },
    // The tail then spans segments, which are linked.
    { name: 'segment.ms', value: '1' },
  ]
  const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }]
  const creations = topics.map((name) => ({ name, numPartitions: -1, replicationFactor: -1, assignments, configs }))
  await cluster.ask('createTopics', 7, { topics: creations, timeoutMs: 10_000, validateOnly: false })
  await cluster.waitInSync(...topics)
  const untilLeader = (id) =>
    until(
      `broker ${id} leads alone`,
      async () => {
        const partitions = await Promise.all(topics.map((it) => cluster.partitions(it, cluster.node(1))))
        return partitions.every(([{ leader, isr }]) => leader === id && isr.length === 1)
      },
      { timeoutMs: 60_000 },
    )

  for (const topic of topics) await cli.ok(`produce ${topic}`, { input: 'a\n' })
  cluster.node(3).kill('SIGTERM')
  await cluster.node(3).waitDown()
  await untilLeader(2)
  for (const topic of topics) for (const input of ['b\nc\n', 'd\n']) await cli.ok(`produce ${topic}`, { input })
  // The quorum stalls until broker 3 is back. Broker 2 has not checkpointed its last high watermark.
  cluster.node(2).kill()
  await cluster.node(2).waitDown()
  await cluster.node(3).restart()
  await untilLeader(3)
  await cluster.node(2).restart()
  await cluster.waitInSync(...topics)

  const health = await cli.run('health')
  assert.equal(health.status, 2)
  assert.match(health.stdout, /Broker 2 has set records aside .*orders-0 offsets 1 to 3/)
  assert.match(await cli.ok('set-aside list orders'), /\n[0-9a-f]{8} +orders +0 +1-3 .* 2 +truncated /)

  assert.match(await cli.ok('set-aside recover orders --into saved --dry-run'), /^Would recover/)
  assert.equal((await cli.json('set-aside recover orders --into saved')).records, 3)
  assert.equal(await cli.ok('set-aside recover orders --into saved'), 'No matching records are set aside.\n')
  assert.equal(await cli.ok('consume saved --from start --to-end'), 'b\nc\nd\n')

  assert.match((await cli.run('set-aside discard')).stderr, /Name a topic/)
  assert.match((await cli.run('set-aside discard clicks')).stderr, /pass --yes/)
  const [{ id, topic }, ...others] = await cli.json('set-aside list')
  assert.deepEqual([topic, others], ['clicks', []])
  await cli.ok(`set-aside discard --id ${id} --yes`)
  await until('the cluster is healthy', async () => (await cli.run('health')).status === 0)
})
