import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { archiveOf } from '../hosts/packed-release.ts'
import type { ApplyFlags } from './flags.ts'
import { archive, type Machine, World } from './model-fixture.test.ts'

const key = 'log.flush.interval.messages'
const never = '9223372036854775807'
const [baseline, next] = [archive('0.8.0'), archive('0.9.0')]
const [baselineArchive, nextArchive] = [await archiveOf(readFileSync(baseline), baseline), await archiveOf(readFileSync(next), next)]

function fsyncs(world: World, it: Machine): boolean {
  const byDefault = it.started?.release?.name === 'odradek-0.8.0' ? never : '1'
  return (world.defaults.get(key) ?? it.running(key) ?? byDefault) === '1'
}

/** Runs the command, and requires the mode of every running node after each of its steps. */
async function staysIn(mode: 'fsync' | 'replication', world: World, flags: Partial<ApplyFlags>): Promise<void> {
  world.onEvent = (event) => {
    for (const it of world.machines.filter((machine) => machine.started !== null))
      assert.equal(fsyncs(world, it), mode === 'fsync', `after ${event}`)
  }
  assert.equal(await world.apply(flags), 'ok', world.output)
  world.onEvent('the run')
  world.onEvent = () => {}
}

/** As `deploy init --durability replication` of 0.8.0 writes it: without the key. */
async function replicatedCluster(): Promise<World> {
  const world = new World(3, true, baselineArchive)
  world.commit({ [key]: undefined })
  await staysIn('replication', world, {})
  return world
}

async function newCluster(count = 3): Promise<World> {
  const world = new World(count, true, nextArchive)
  await staysIn('fsync', world, {})
  return world
}

async function isRefused(world: World, flags: Partial<ApplyFlags>, lines: string): Promise<void> {
  assert.equal(await world.apply(flags), 'failed', world.output)
  assert.ok(world.output.includes(`others of your choice:\n  ${lines}\n`), world.output)
  assert.deepEqual(world.events, [])
}

const threeHostLines = `--set ${key}=1 --set default.replication.factor=3 --set min.insync.replicas=2`

const keeping = { archive: next, set: [`${key}=${never}`] }

test('a cluster of 0.8.0 without the key is upgraded only with a choice', async () => {
  const world = await replicatedCluster()
  for (const flags of [{}, { save: true }, { dryRun: true }]) {
    assert.equal(await world.apply({ archive: next, ...flags }), 'failed')
    assert.match(world.output, new RegExp(`--unset ${key}, .*\\n.*--set ${key}=${never}`))
    assert.deepEqual(world.events, [])
  }
})

test('a cluster that has chosen replication keeps it in the upgrade, afterwards, and in the rollback', async () => {
  const world = await replicatedCluster()
  await staysIn('replication', world, keeping)
  await staysIn('replication', world, { cluster: world.checkout() })
  assert.deepEqual(world.events, [])
  await staysIn('replication', world, { rollback: true })
  assert.deepEqual([world.node(1).started?.release?.name, world.node(1).running(key)], ['odradek-0.8.0', undefined])
})

test('the upgrade of a secured cluster warns unless it has a metrics password, which the same update can set', async () => {
  const digestsKey = 'odradek.metrics.password.sha256'
  const digest = 'a'.repeat(64)
  const world = new World(3, false, baselineArchive)
  world.commit({ [digestsKey]: undefined })
  const warns = async (flags: Partial<ApplyFlags>): Promise<boolean> => {
    assert.equal(await world.apply(flags), 'ok', world.output)
    return world.output.includes('The cluster has no metrics password')
  }
  assert.equal(await warns({}), false)
  assert.equal(await warns({ archive: next, dryRun: true }), true)
  assert.equal(await warns({ archive: next, set: [`${digestsKey}=${digest}`] }), false)
  assert.deepEqual(
    world.machines.map((it) => it.running(digestsKey)),
    [digest, digest, digest],
  )
  assert.equal(await warns({ rollback: true }), false)
  assert.equal(world.node(1).running(digestsKey), undefined)
})

test('it keeps it if a pipeline discards each change of the directory, or saves the upgrade first', async () => {
  const discarding = await replicatedCluster()
  for (let run = 0; run < 2; run++) await staysIn('replication', discarding, { cluster: discarding.checkout(), ...keeping })
  const saving = await replicatedCluster()
  await staysIn('replication', saving, { save: true, ...keeping })
  await staysIn('replication', saving, {})
  assert.equal(saving.node(3).started?.release?.name, 'odradek-0.9.0')
})

test('it keeps it if the upgrade is killed at any step and repeated', async () => {
  for (const killAt of [1, 3, 6, 9]) {
    const world = await replicatedCluster()
    assert.equal(await world.apply(keeping, killAt), 'killed')
    await staysIn('replication', world, keeping)
  }
})

test('--unset makes it durable, in the upgrade or later', async () => {
  for (const runs of [[{ archive: next, unset: [key] }], [keeping, { unset: [key] }]]) {
    const world = await replicatedCluster()
    for (const flags of runs) assert.equal(await world.apply(flags), 'ok', world.output)
    await staysIn('fsync', world, { restart: true })
  }
})

test("the upgrade leaves an operator's cluster-wide value, and the value of a single host", async () => {
  const world = await replicatedCluster()
  world.defaults.set(key, '1')
  await staysIn('fsync', world, { dryRun: true, exitCode: true })
  await staysIn('fsync', world, { archive: next, unset: [key] })

  const mixed = await replicatedCluster()
  mixed.commit({ [key]: '1' }, 2)
  assert.equal(await mixed.apply({ archive: next }), 'ok', mixed.output)
  await staysIn('fsync', mixed, {})
})

test('a cluster of 0.7.0 has made no choice, and becomes durable', async () => {
  const world = await replicatedCluster()
  const path = join(world.directory, 'admin/cluster.json')
  const release = { name: 'odradek-0.7.0', digest: 'earlier' }
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), release }))
  assert.equal(await world.apply({ archive: next }), 'ok', world.output)
  await staysIn('fsync', world, {})
})

test('a durable cluster of 0.8.0 never runs without fsyncs in the upgrade and the rollback', async () => {
  const world = new World(3, true, baselineArchive)
  for (const flags of [{}, { archive: next }, { rollback: true }, { archive: next }, { archive: baseline }])
    await staysIn('fsync', world, flags)
  await isRefused(world, { unset: [key] }, `--set ${key}=1`)
})

test('a cluster that relies on the defaults goes to 0.8.0 only with their values', async () => {
  const world = await newCluster()
  for (const flags of [{}, { save: true }, { dryRun: true }]) await isRefused(world, { archive: baseline, ...flags }, threeHostLines)
  await staysIn('fsync', world, { archive: baseline, set: threeHostLines.split(' ').filter((it) => it !== '--set') })
  assert.equal(world.node(1).started?.release?.name, 'odradek-0.8.0')
  await staysIn('fsync', world, { rollback: true })

  const single = await newCluster(1)
  assert.equal(await single.apply({ archive: baseline }), 'failed')
  assert.match(single.output, /messages=1 --set offsets\.topic\.replication\.factor=1 /)
})

test('a commit that only names 0.8.0 is refused too', async () => {
  const world = await newCluster()
  const cluster = world.checkout()
  const path = join(cluster, 'admin/cluster.json')
  const release = { name: baselineArchive.name, digest: baselineArchive.digest }
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), release }))
  await isRefused(world, { cluster }, threeHostLines)
})
