import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { alterConfigs } from '../../network/client/configs.ts'
import { startCluster } from '../fixture.test.ts'
import { GroupStart } from './group-start.ts'

const keys = ['share.auto.offset.reset', 'share.isolation.level']

async function start() {
  const cluster = await startCluster()
  const { world, admin, run } = cluster
  await cluster.createTopic('jobs')
  const view = new ClusterView(admin, ['jobs'])
  await run(view.refresh())
  const deleteSettings = async (): Promise<void> => {
    const changes = keys.map((name) => ({ name, value: '', operation: 'delete' as const }))
    await run(alterConfigs(admin, [{ type: 'group', name: 'g', changes }]))
    await world.clock.advance(100)
  }
  return { ...cluster, deleteSettings, groupStart: new GroupStart(view, 'g', ['jobs'], (it) => assert.fail(it)) }
}

test("a broker gets no fetch while it lacks the group's settings", async () => {
  const { run, groupStart, deleteSettings } = await start()
  assert.deepEqual(await run(groupStart.prepare()), keys)
  await deleteSettings()
  await assert.rejects(run(groupStart.checkBroker(1)), { code: 'BROKER_NOT_AVAILABLE' })
})

test('an existing group keeps its isolation level', async () => {
  const { run, open, groupStart, deleteSettings } = await start()
  const worker = (await open()).client.work({ group: 'g', topics: ['jobs'] }, () => {})
  await run(worker.ready)
  await run(worker.close())
  await deleteSettings()
  assert.deepEqual(await run(groupStart.prepare()), ['share.auto.offset.reset'])
})
