// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLink } from '../../admin/mirrors/links.ts'
import { promote } from '../../admin/mirrors/switch-over.ts'
import { describeQueue } from '../../admin/queues/describe-queue.ts'
import { bootstrapServersOf, startSites } from '../../sim/scenario/sites.ts'
import { singleBrokerProperties } from '../../sim/single-broker.ts'
import { openClient } from '../client.ts'
import { createQueueWithoutTimers } from '../fixture.test.ts'

test('a redirected worker starts no second copy of a running job, although the topic has another id at the second site', async () => {
  const site = { properties: singleBrokerProperties }
  const { east, west } = await startSites({ east: site, west: site })
  await east.run(createQueueWithoutTimers(east.admin(), { name: 'jobs', partitions: 1 }))
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'] }))
  const reporter = { emit() {}, onError() {} }
  const client = await east.run(openClient(east.clientPorts('app'), { bootstrap: east.endpoints, clientId: 'app', reporter }))
  const started: string[] = []
  let endFirstCall = (): void => {}
  const firstCall = new Promise<void>((resolve) => (endFirstCall = resolve))
  client.work('jobs', { concurrency: 3 }, (job) => (started.push(String(job.value)) === 1 ? firstCall : undefined))
  await east.run(client.send('jobs', { value: 'long' }))
  await east.until(() => started.length === 1, 10_000)
  await west.clock.advance(3_000)

  await west.run(promote(west.admin(), 'east', { redirects: true }))
  assert.notEqual(west.image().topics.byName('jobs')?.id, east.image().topics.byName('jobs')?.id)
  // The second site delivers in offset order, so the worker has received the running job again when it starts this one.
  await west.run(client.send('jobs', { value: 'next' }))
  await west.until(() => started.includes('next'), 30_000)
  assert.deepEqual(started, ['long', 'next'])

  endFirstCall()
  await west.clock.advance(10_000)
  assert.deepEqual(started, ['long', 'next', 'long'])
  assert.equal((await west.run(describeQueue(west.admin(), 'jobs'))).waiting, 0)
})
