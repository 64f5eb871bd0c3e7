import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rateLimitKey } from '../config/queue-rate-limit.ts'
import type { ConfigResource } from '../network/client/configs.ts'
import { timersPendingKey } from '../protocol/queues/job-timers.ts'
import { buildBatch } from '../protocol/records/batch-builder.ts'
import { produceRaw } from '../sim/cluster-requests.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'
import { changeConfigs } from './propagation.ts'
import { createQueue } from './queues/create-queue.ts'
import { setQueuePaused } from './queues/pause-queue.ts'
import { discardDeadJobs } from './queues/retry-queue.ts'
import {
  keysAfter050,
  obstaclesOf,
  ownSupport,
  readUsage,
  releasedSupport,
  releaseObstacles,
  releaseWarnings,
  type Support,
} from './release-support.ts'
import { deleteTopic } from './topic-changes.ts'
import { describeTopic } from './topics.ts'

const { '0.5.0': v050, '0.6.0': v060 } = releasedSupport
const cluster = { type: 'broker', name: '' } as const

async function start(nodes = 1) {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((it) => [
    [`${it}.num.partitions`, '1'] as const,
    [`${it}.replication.factor`, '1'] as const,
  ])
  const world = new ClusterWorld(nodes, 1, { ...Object.fromEntries(internal), 'transaction.state.log.min.isr': '1' }, { controllers: 1 })
  await world.startAll()
  const admin = world.admin()
  const set = (resource: ConfigResource, name: string, value?: string) => {
    const change = value === undefined ? ({ name, operation: 'delete' } as const) : ({ name, operation: 'set', value } as const)
    return world.run(changeConfigs(admin, { ...resource, changes: [change] }))
  }
  const found = async (target: Support, leaving?: string[]) => (await world.run(releaseObstacles(admin, target, leaving))).join('\n')
  return { world, admin, set, found }
}

test('paused queues and timer topics prevent a return to 0.5.0, until the named steps are done', async () => {
  const { world, admin, set, found } = await start()
  await world.run(createQueue(admin, { name: 'payouts' }))
  await world.run(createQueue(admin, { name: 'reminders', jobDelays: true }))
  await world.run(setQueuePaused(admin, 'payouts', true))
  const text = await found(v050)
  assert.match(
    text,
    /timer topic of payouts .*config delete --group.*\n.*run the jobs of payouts\..*\n.*delayed jobs in reminders\.timers\./,
  )
  assert.equal(obstaclesOf(await world.run(readUsage(admin, keysAfter050)), v050).join('\n'), text)
  assert.equal(await found(ownSupport), '')
  await world.run(setQueuePaused(admin, 'payouts', false))
  await set({ type: 'group', name: 'payouts' }, timersPendingKey)
  await world.run(describeTopic(admin, 'reminders.timers').then((it) => deleteTopic(admin, it)))
  assert.equal(await found(v050), '')
})

test('a rate limit, a pending timer topic and a discarded job prevent a return to 0.6.0, but a pause does not', async () => {
  const { world, admin, set, found } = await start()
  const group = { type: 'group', name: 'jobs' } as const
  await world.run(createQueue(admin, { name: 'jobs' }))
  await world.run(setQueuePaused(admin, 'jobs', true))
  await set(group, rateLimitKey, '10/1m')
  const letters = ['kept', 'unwanted'].map((value, offset) => ({
    value: Buffer.from(value),
    headers: Object.entries({ topic: 'jobs', group: 'jobs', partition: 0, offset }).map(([key, it]) => ({
      key: `__dlq.errors.${key}`,
      value: Buffer.from(String(it)),
    })),
  }))
  await produceRaw(world, 1, { topic: 'dlq.jobs', partition: 0 }, buildBatch({ timestamp: 7 }, letters))
  await world.run(discardDeadJobs(admin, 'jobs', { match: 'unwanted' }))
  assert.match(await found(v060), /^.*topic of jobs .*--job-delays.*\n.*rate limit of jobs\..*\n.*jobs of jobs as dead.*--compact"\.$/)
  assert.deepEqual(obstaclesOf(await world.run(readUsage(admin)), ownSupport), [])
  await set(group, rateLimitKey)
  await world.run(createQueue(admin, { name: 'jobs', jobDelays: true }))
  await world.run(discardDeadJobs(admin, 'jobs', { ids: [] }, { compact: true }))
  assert.equal(await found(v060), '')
  assert.match((await world.run(releaseWarnings(admin, v060))).join('\n'), /running for jobs\.\n.*explicit rights for jobs\./)
  assert.deepEqual(await world.run(releaseWarnings(admin, ownSupport)), [])
})

test('feature levels and effective broker settings count, even while a broker hangs', async () => {
  const { world, set, found } = await start(2)
  await set(cluster, 'log.retention.ms', '1000')
  await set(cluster, 'key.of.a.plugin', 'x')
  await set(cluster, 'listener.name.plaintext.max.connection.creation.rate', '100')
  assert.equal(await found(v050), '')
  const withRange = (min: number, max: number) => ({ ...v060, features: [{ name: 'metadata.version', min, max }, ...v060.features] })
  assert.match(await found(withRange(7, 30)), /^metadata.version is at level .*downgrade --feature metadata.version=30"\.$/)
  assert.match(await found(withRange(90, 99)), /upgrade --feature metadata.version=90/)
  const key = 'odradek.queue.timers.enable'
  await set(cluster, key, 'false')
  assert.equal(await found(v060, [key]), '')
  await set({ type: 'broker', name: '2' }, key, 'true')
  assert.match(await found(v060, [key]), /set for broker 2\. /)
  world.freeze(2)
  assert.match(await found(v060), /set for the cluster defaults\. Run "odradek config delete --cluster odradek.queue.timers.enable"/)
  world.kill(1)
  await assert.rejects(found(v060), { name: 'AdminError' })
})
