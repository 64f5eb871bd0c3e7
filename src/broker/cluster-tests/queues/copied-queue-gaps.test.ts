// @tier integration
// @needs only-cpu
// A mirror notices that it has skipped a dead letter, also before the gap is in a broker's metadata.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLink } from '../../../admin/mirrors/links.ts'
import { failover } from '../../../admin/mirrors/switch-over.ts'
import { retryQueue } from '../../../admin/queues/retry-queue.ts'
import { openClient } from '../../../client/client.ts'
import { RejectJob } from '../../../client/worker/reject-job.ts'
import { mirrorOf } from '../../../metadata/mirrors.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { MirrorPartition } from '../../mirroring/fetch/mirror-partition.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

const syncMs = 5_000
const properties = Object.fromEntries(
  ['num.partitions', 'replication.factor', 'min.isr'].map((it) => [`share.coordinator.state.topic.${it}`, '1']),
)

function connect(world: ClusterWorld) {
  return world.run(openClient(world.clientPorts(), { bootstrap: world.endpoints, reporter: { emit() {}, onError() {} } }))
}

/** Rejects the available jobs, and returns their keys. */
async function work(world: ClusterWorld): Promise<string[]> {
  const client = await connect(world)
  const keys: string[] = []
  client.work('jobs', {}, ({ key }) => {
    keys.push(String(key))
    throw new RejectJob()
  })
  await world.clock.advance(syncMs)
  await world.run(client.close())
  return keys
}

test('a retried job survives a failover if the gap of its dead letter reaches the metadata late', async (t) => {
  let lagMs = 0
  const { east, west } = await startSites({ east: { properties }, west: { properties, metadataDelayMs: () => lagMs } })
  const letters = () => mirrorOf(west.node(1).incarnation?.broker.metadata.image ?? assert.fail('no broker'), 'dlq.jobs')
  // A pause would also stop the copy of the progress.
  const stalled = new Set<string>()
  t.mock.getter(MirrorPartition.prototype, 'isActive', function (this: MirrorPartition) {
    return !stalled.has(this.hosted.topic) && this.hosted.isLeader && mirrorStateOf(this.hosted)?.state === 'mirroring'
  })
  await east.run(createQueueWithoutTimers(east.admin(), { name: 'jobs', partitions: 1 }))
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['.*'] }))
  const client = await connect(east)
  await east.run(client.send('jobs', { key: 'mirrored', value: '' }))
  await work(east)
  await west.clock.advance(syncMs)
  stalled.add('dlq.jobs')
  await east.run(client.send('jobs', { key: 'skipped', value: '' }))
  assert.deepEqual(await work(east), ['skipped'])
  stalled.add('jobs')
  await east.run(retryQueue(east.admin(), 'jobs'))
  // A record after the gap hides it from the log's end.
  await east.run(client.send('dlq.jobs', { value: 'later' }))
  lagMs = 2 * syncMs
  stalled.delete('dlq.jobs')
  await west.clock.advance(syncMs)
  assert.deepEqual(letters()?.gaps, [])
  assert.equal(String(west.recordsOf(1, 'dlq.jobs', 0).at(-1)?.value), 'later')
  lagMs = 0
  await west.clock.advance(2 * syncMs)
  await west.run(failover(west.admin(), 'east'))
  assert.deepEqual(await work(west), ['skipped'])
})
