// Starts this build on a fixture of a simulated cluster.
import assert from 'node:assert/strict'
import { load } from '../../rig/build.mjs'
import { passphrase } from './backup.mjs'
import { restore } from './simulated-storage.mjs'

const { ClusterWorld } = await load('sim/cluster-world.js')
const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')
const { planBackupRestore } = await load('admin/backup/restore-plan.js')
const { runBackupRestore } = await load('admin/backup/restore.js')

export async function startOnDisks(stored, settings, options) {
  const world = new ClusterWorld(3, 2, settings, options)
  await world.clock.advance(stored.stoppedAt - world.clock.wall())
  await restore(world, ZooKeeperClient, stored)
  await world.startAll()
  await world.clock.advance(2000)
  return world
}

/** Starts an empty cluster, and restores the backup in the fixture's bucket. */
export async function startFromBackup(stored, settings, options) {
  const world = new ClusterWorld(3, 2, settings, options)
  await world.clock.advance(stored.stoppedAt - world.clock.wall())
  await restore(world, ZooKeeperClient, { znodes: [], disks: [], objects: stored.objects })
  await world.startAll()
  const [admin, store] = [world.admin(), world.bucket.open()]
  const plan = await world.run(planBackupRestore(admin, store, { passphrase }))
  assert.deepEqual((await world.run(runBackupRestore(admin, store, plan))).failed, [])
  // The brokers now move the overdue jobs, and a job can be counted in neither topic at that moment.
  await world.clock.advance(2000)
  return world
}
