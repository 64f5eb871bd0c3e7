// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup } from '../../../admin/backup/create.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { start } from './backup-restore-fixture.test.ts'

test("a backup and a restore that name only a queue's topic bring the whole queue", async () => {
  const { world, store, restore, read, produce } = await start(1, { 'share.coordinator.state.topic.min.isr': '1' })
  const admin = world.admin()
  const queue = { name: 'jobs', attempts: 3, backoffMs: 700, delayMs: 60_000 }
  await world.run(createQueue(admin, queue))
  await produce('dlq.jobs')
  await world.run(createBackup(admin, store, { topics: ['jobs'] }))
  await world.run(deleteQueue(admin, await world.run(planQueueDeletion(admin, 'jobs'))))
  assert.deepEqual((await restore({ topics: ['jobs'] })).failed, [])
  assert.equal((await world.run(createQueue(admin, queue))).created, false)
  assert.deepEqual(await read('dlq.jobs'), ['0:new'])
})
