import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { archiveOf } from '../hosts/packed-release.ts'
import type { ApplyFlags } from './flags.ts'
import { archive, World } from './model-fixture.test.ts'

const [old, baseline, next] = [archive('0.7.0'), archive('0.8.0'), archive('0.9.0')]
const oldArchive = await archiveOf(readFileSync(old), old)
const baselineArchive = await archiveOf(readFileSync(baseline), baseline)
const releasesOf = (world: World): string => world.machines.map((it) => it.started?.release?.name.replace('odradek-', '')).join()

/** The nodes of `oldIds` run 0.7.0, and the others 0.8.0. The model fails a test that starts a later release beside 0.7.0. */
async function cluster(...oldIds: number[]): Promise<World> {
  const world = new World(3, true, baselineArchive)
  await succeeds(world, { archive: baseline })
  for (const it of oldIds.map((id) => world.node(id))) {
    it.archives.push(oldArchive)
    it.release = oldArchive
    world.start(it)
  }
  world.now += 10_000
  return world
}

async function succeeds(world: World, flags: Partial<ApplyFlags>): Promise<void> {
  assert.equal(await world.apply(flags), 'ok', world.output)
}

async function isRefused(world: World, flags: Partial<ApplyFlags>, message: RegExp): Promise<void> {
  const stored = () => [readFileSync(join(world.directory, 'admin/cluster.json'), 'utf8'), ...world.machines.map((it) => it.journal)]
  const before = stored()
  assert.equal(await world.apply(flags), 'failed', world.output)
  assert.match(world.output, message)
  assert.deepEqual([world.events, stored()], [[], before])
}

test('an old cluster is not rolled, also if it is half upgraded or does not report its releases', async () => {
  const ways = /run a release before 0.8.0.*roll to 0.8.0 first, with the command of commit cd42720a9.*--all-at-once/
  await isRefused(await cluster(1, 2), { archive: next }, ways)
  const world = await cluster(1, 2, 3)
  for (const flags of [{}, { dryRun: true }, { host: ['h1'] }, { skipReleaseCheck: true }])
    await isRefused(world, { archive: next, ...flags }, ways)
  world.returnsReleases = false
  await isRefused(world, { archive: next }, ways)
})

test('a stop that leaves out an old node is refused, and names that node', async () => {
  const world = await cluster(1, 2, 3)
  const flags = { archive: next, allAtOnce: true }
  const remedy = /run a release before 0.8.0.*commit cd42720a9.*leaves out h3, so let the run reach it, or stop it yourself\. Both/
  await isRefused(world, { ...flags, host: ['h1', 'h2'] }, remedy)
  world.node(3).isReachable = false
  await isRefused(world, flags, remedy)
  await isRefused(world, { archive: next }, /leaves out h3, .* and pass --all-at-once\./)
  world.node(3).isReachable = true
  await succeeds(world, flags)
})

test('an old node that cluster.json lacks stops the run', async () => {
  const world = await cluster()
  world.otherNodes.set(4, 'old')
  for (const allAtOnce of [false, true]) await isRefused(world, { archive: next, allAtOnce }, /Node 4 runs a release before 0.8.0.*stop it/)
  world.otherNodes.set(4, 'kafka')
  await succeeds(world, { archive: next })
})

test('the last old node needs a stop if the cluster cannot spare it, as after an interrupted stop', async () => {
  for (const downIds of [[1, 2], [1]]) {
    const world = await cluster(...downIds, 3)
    for (const id of downIds) world.node(id).started = null
    await isRefused(world, { archive: next }, /h3 runs a release before 0.8.0.*: pass --all-at-once\./)
    await isRefused(world, { archive: next, host: ['h1'] }, /h3 runs a release before 0.8.0.*: pass --all-at-once without --host\./)
    await succeeds(world, { archive: next, allAtOnce: true })
    assert.equal(releasesOf(world), '0.9.0,0.9.0,0.9.0')
  }
})

test('each replacement of an old release warns of the stored data, and that there is no rollback', async () => {
  const warning = /Warning: This run replaces a release before 0.8.0 on (.*), and there is no rollback.*upgrade.md#steps-for-stored-data/
  const warnedHosts = async (world: World, flags: Partial<ApplyFlags>) => {
    await succeeds(world, { archive: next, ...flags })
    return warning.exec(world.output)?.[1]
  }
  assert.equal(await warnedHosts(await cluster(1, 2, 3), { allAtOnce: true }), 'h1, h2, h3')
  assert.equal(await warnedHosts(await cluster(3), { host: ['h3'] }), 'h3')
  assert.equal(await warnedHosts(await cluster(), {}), undefined)
  const down = await cluster(1, 2, 3)
  for (const it of down.machines) it.started = null
  assert.equal(await warnedHosts(down, {}), 'h1, h2, h3')
})

test('a stop ends every old node before the first start, wherever the run is killed', async () => {
  for (let killAt = 1; ; killAt++) {
    const world = await cluster(1, 2, 3)
    const flags = { archive: next, allAtOnce: true }
    const outcome = await world.apply(flags, killAt)
    if (outcome === 'killed') await succeeds(world, flags)
    assert.equal(releasesOf(world), '0.9.0,0.9.0,0.9.0')
    if (outcome === 'killed') continue
    assert.deepEqual(world.events.slice(0, 3), ['stop 1', 'stop 2', 'stop 3'])
    return isRefused(world, { rollback: true }, /Odradek 0.7.0 is too old/)
  }
})

test('a node that fails after the stop does not return to its old release', async () => {
  const world = await cluster(1, 2, 3)
  assert.equal(await world.apply({ archive: archive('0.9.0-crash'), allAtOnce: true }), 'failed')
  assert.match(world.output, /It keeps the new release/)
  assert.match(world.output, /Try again with "odradek deploy[^"]*"\.$/)
  assert.doesNotMatch(world.output, /deploy rollback/)
  assert.equal(releasesOf(world), '0.9.0-crash,0.9.0-crash,0.9.0-crash')
  await succeeds(world, { archive: next, allAtOnce: true })
  assert.match(world.output, /Warning: The last change failed\. /)
})

test('a host that has missed the upgrade is replaced alone, or together with the others while it is down', async () => {
  const world = await cluster(3)
  await isRefused(world, { archive: next }, /h3 runs a release before 0.8.0.*--host h3\./)
  world.node(3).isReachable = false
  await isRefused(world, { archive: next }, /h3 runs a release before 0.8.0.*stop it/)
  world.node(3).isReachable = true
  await succeeds(world, { archive: next, host: ['h3'] })
  assert.equal(releasesOf(world), '0.8.0,0.8.0,0.9.0')

  const other = await cluster(3)
  other.node(3).started = null
  await succeeds(other, { archive: next })
  assert.equal(releasesOf(other), '0.9.0,0.9.0,0.9.0')
})

test('a host that nothing shows causes a warning, and the next run replaces its old release without a flag', async () => {
  const world = await cluster(3)
  Object.assign(world.node(3), { isReachable: false, started: null })
  assert.equal(await world.apply({ archive: next, allAtOnce: true }), 'failed')
  assert.match(world.output, /Warning: The release of h3 is unknown/)
  world.node(3).isReachable = true
  world.start(world.node(3))
  await succeeds(world, {})
  assert.deepEqual([releasesOf(world), world.restarts], ['0.9.0,0.9.0,0.9.0', [3]])
})

test('a cluster rolls from 0.8.0 and back, but no further', async () => {
  const world = await cluster()
  await succeeds(world, { archive: next })
  await succeeds(world, { rollback: true })
  assert.equal(releasesOf(world), '0.8.0,0.8.0,0.8.0')
  for (const flags of [{}, { save: true }, { skipReleaseCheck: true, allAtOnce: true }])
    await isRefused(world, { archive: old, ...flags }, /^Odradek 0.7.0 is too old.*commit cd42720a9/)
})
