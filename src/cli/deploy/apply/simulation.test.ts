// @tier integration, full
// @needs only-cpu
// @seconds 9
import assert from 'node:assert/strict'
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { runsAllVariants } from '../../../sim/variants.ts'
import { readCluster, writeCluster, writeHostFolder } from '../cluster-directory.ts'
import type { ApplyFlags } from './flags.ts'
import { archive, faultKey, World } from './model-fixture.test.ts'

const seeds = runsAllVariants ? 8 : 4
const key = 'num.partitions'
const [first, second, broken] = [archive('1.0.0'), archive('1.1.0'), archive('1.2.0-crash')]

async function installed(flags: Partial<ApplyFlags> = {}, world = new World()): Promise<World> {
  await succeeds(world, flags)
  return world
}

async function succeeds(world: World, flags: Partial<ApplyFlags> = {}): Promise<void> {
  assert.equal(await world.apply(flags), 'ok', world.output)
}

async function fails(world: World, flags: Partial<ApplyFlags>, message: RegExp): Promise<void> {
  assert.equal(await world.apply(flags), 'failed', world.output)
  assert.match(world.output, message)
}

async function isRefused(world: World, flags: Partial<ApplyFlags>, message: RegExp): Promise<void> {
  const before = contentOf(world)
  await fails(world, flags, message)
  assert.deepEqual([world.events, contentOf(world)], [[], before])
}

async function hasConverged(world: World, value: string | undefined, flags: Partial<ApplyFlags> = {}): Promise<void> {
  for (const it of world.machines) assert.deepEqual([world.isUp(it), it.undo, it.isDrained, it.running(key)], [true, null, false, value])
  await succeeds(world, flags)
  assert.deepEqual(world.events, [])
}

function contentOf({ directory }: World): string[] {
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((it) => join(directory, it))
  return paths.sort().map((it) => (statSync(it).isFile() ? readFileSync(it, 'latin1') : it))
}

const releasesOf = (world: World): string => [...new Set(world.machines.map((it) => it.started?.release?.name))].join()

test('a change that is killed after any step is continued or rolled back, and no node restarts twice', async () => {
  const world = await installed()
  for (let steps = 0; (await world.apply({ set: [`${key}=${steps + 2}`] }, steps)) === 'killed'; steps += 1) {
    const { restarts } = world
    await succeeds(world)
    assert.deepEqual([...restarts, ...world.restarts], [2, 3, 1])
    await world.apply({ set: [`${key}=100`] }, steps)
    await succeeds(world, { rollback: true })
    await hasConverged(world, String(steps + 2), { rollback: true })
  }
})

test('a killed --restart is continued', async () => {
  const world = await installed()
  for (let steps = 0; (await world.apply({ restart: true }, steps)) === 'killed'; steps += 1) {
    const { restarts } = world
    await succeeds(world, { restart: steps % 2 === 0 })
    assert.deepEqual([...restarts, ...world.restarts], [2, 3, 1])
  }
  await hasConverged(world, undefined)
})

test('a bad setting reaches one node, wherever the run is killed', async () => {
  const world = await installed()
  for (const fault of ['crash', 'hang']) {
    for (let steps = 3; (await world.apply({ set: [`${faultKey}=${fault}`] }, steps)) === 'killed'; steps += 1) {
      await fails(world, {}, /previous release and settings again.*still holds the change/)
      assert.ok(world.machines.every((it) => world.isUp(it)))
      await succeeds(world, { rollback: true })
    }
    assert.match(world.output, /password: \(not set\) -> \(hidden\)[^]*the last log line[^]*needs no rollback/)
    await hasConverged(world, undefined)
  }
})

test('random runs and faults never stop a node unsafely or lose an edit, and then converge', async () => {
  for (let seed = 1; seed <= seeds; seed += 1) {
    const random = new Prng(seed)
    const world = await installed(seed % 4 === 0 ? { archive: first } : {})
    const any = () => world.node(random.between(1, 3))
    const edited = any()
    for (let run = 0; run < 6; run += 1) {
      if (run === 2) edited.edit('log.retention.hours', '-1')
      for (const it of world.machines) it.isReachable = random.chance(0.85)
      world.onEvent = (event) => {
        if (/^(?:drain|restart|write)/.test(event) && random.chance(0.1)) any().started = null
      }
      const requests = [{}, { restart: true }, { set: [`${key}=${run + 2}`] }, { set: [`${faultKey}=crash`] }, { unset: [faultKey] }]
      const all = [...requests, { rollback: true }, ...(seed % 4 === 0 ? [{ archive: second }, { archive: broken }] : [])]
      await world.apply({ ...all[random.below(all.length)], keepEdits: random.chance(0.7) }, random.below(30))
      if (run >= 2) assert.match(edited.config + contentOf(world).join(), /log.retention.hours=-1/, `seed ${seed}`)
    }
    world.onEvent = () => {}
    for (const it of world.machines) it.isReachable = true
    await succeeds(world, { set: [`${key}=9`], unset: [faultKey], keepEdits: true, ...(seed % 4 === 0 && { archive: second }) })
    assert.equal(edited.running('log.retention.hours'), '-1', `seed ${seed}`)
    await hasConverged(world, '9')
  }
})

test('a failed release is withdrawn, and a rollback respects the features in use', async () => {
  const world = await installed({ archive: first })
  await isRefused(world, { rollback: true }, /no change to roll back/)
  await succeeds(world, { archive: second, host: ['h2'] })
  assert.deepEqual(world.restarts, [2])
  await succeeds(world)
  await fails(world, { archive: broken }, /h2: node 2 exited.*needs no rollback/)
  await hasConverged(world, undefined)
  assert.equal(releasesOf(world), 'odradek-1.1.0')
  world.releaseObstacles = ['metadata.version is at level 2']
  await isRefused(world, { rollback: true }, /metadata.version is at level 2/)
  world.releaseObstacles = []
  await succeeds(world, { rollback: true })
  await hasConverged(world, undefined, { rollback: true })
  assert.equal(releasesOf(world), 'odradek-1.0.0')
  world.node(1).release = { name: 'odradek-1.10.0', digest: 'by hand' }
  await isRefused(world, {}, /h1: The host was switched to odradek-1.10.0/)
})

test('only --set asks for a loss, and names limit even that', async () => {
  const world = await installed()
  const retention = () => world.retentionHours(world.node(1))
  const refusal = /7 records of topic orders.*--allow-loss=orders .*Nothing was changed/
  // As after a git pull into the complete directory.
  await succeeds(world, { set: ['log.retention.hours=100'], save: true })
  await succeeds(world, { dryRun: true })
  assert.match(world.output, /7 records[^]*--allow-loss=orders /)
  for (const flags of [{}, { set: [`${key}=2`] }, { allowLoss: ['scratch'] }, { set: ['log.retention.hours=50'], allowLoss: [] }])
    await isRefused(world, flags, refusal)
  await succeeds(world, { allowLoss: ['orders', 'scratch'] })
  assert.match(world.output, /does not need --allow-loss=scratch/)
  assert.equal(retention(), 100)
  await succeeds(world, { set: ['log.retention.hours=50'] })
  await succeeds(world, { set: ['log.retention.hours=720'] })
  await isRefused(world, { rollback: true }, refusal)
  await succeeds(world, { rollback: true, allowLoss: ['cluster.config'] })
  assert.equal(retention(), 50)
})

test('--set does not ask for the loss of a synonym that overrides it', async () => {
  const world = await installed()
  await succeeds(world, { set: ['log.retention.ms=5'], save: true })
  await isRefused(world, { set: ['log.retention.hours=720'] }, /7 records.*--allow-loss=orders /)
  await succeeds(world, { set: ['log.retention.hours=50'], unset: ['log.retention.ms'] })
  assert.equal(world.retentionHours(world.node(1)), 50)
})

test('a dry run, a missing confirmation and a refusal change nothing', async () => {
  const world = await installed()
  const before = contentOf(world)
  await succeeds(world, { set: ['log.retention.ms=5'], dryRun: true })
  assert.match(world.output, /log.retention.ms: \(not set\) -> 5[^]*7 records/)
  assert.equal(await world.apply({ set: [`${key}=2`] }, 0, false), 'failed')
  assert.deepEqual(contentOf(world), before)
  await isRefused(world, { set: [`${faultKey}=rejected`] }, /h3: bad value/)
  world.node(3).isLocked = true
  await isRefused(world, { restart: true }, /h3: no session/)
  world.node(3).isLocked = false
  cpSync(world.directory, `${world.directory}-old`, { recursive: true })
  await succeeds(world, { set: ['log.retention.hours=720'] })
  await isRefused(world, { cluster: `${world.directory}-old` }, /undoes the change of log.retention.hours[^]*7 records.*--allow-loss/)
  const file = join(world.directory, 'h1/server.properties')
  writeFileSync(file, readFileSync(file, 'utf8').replace('=/data', '=/other,/data'))
  await isRefused(world, {}, /log.dirs would separate node 1 from its data/)
})

test('an edit on a host is overwritten only on request, even if it is made during the run', async () => {
  const world = await installed()
  world.onEvent = (event) => {
    if (event === 'restart 2') world.node(3).edit(key, '5')
  }
  await fails(world, { set: [`${key}=2`] }, /h3: server.properties was edited during this run/)
  await isRefused(world, {}, /h3: num.partitions was edited on the host/)
  await succeeds(world, { discardEdits: true })
  await hasConverged(world, '2')
})

test('a failed change is not withdrawn from a host that was edited to its value', async () => {
  const world = await installed()
  world.node(1).edit(key, '5')
  world.start(world.node(1))
  Object.assign(world.node(3), { started: null, isReachable: false })
  await fails(world, { set: [`${key}=5`] }, /still holds the change/)
  world.node(3).isReachable = true
  await succeeds(world)
  await hasConverged(world, '5')
})

test('a certificate that was edited on a host is overwritten only on request', async () => {
  const world = await installed({}, new World(1, false))
  await succeeds(world)
  const { files } = world.node(1)
  world.node(1).files = { ...files, 'ca.pem': `${files['ca.pem']}${files['ca.pem']}` }
  await isRefused(world, {}, /h1: ca.pem was edited/)
  await succeeds(world, { discardEdits: true })
  assert.equal(world.node(1).files['ca.pem'], files['ca.pem'])
})

test('no node stops while another is down, and a recovering node is not restarted', async () => {
  const world = await installed()
  Object.assign(world.node(3), { started: null, isReachable: false, startMs: 30_000 })
  await fails(world, { restart: true }, /h3: not reached[^]*not safe to stop/)
  assert.deepEqual(world.restarts, [])
  world.node(3).isReachable = true
  await fails(world, { set: [`${key}=2`] }, /It keeps running/)
  await succeeds(world, { timeout: 60_000 })
  assert.deepEqual(world.restarts, [2, 1])
})

test('a node that fails during a drain prevents the stop', async () => {
  const world = await installed()
  world.onEvent = (event) => {
    if (event === 'drain 3') world.node(2).startMs = Infinity
  }
  await fails(world, { restart: true }, /not safe to stop/)
  assert.deepEqual([world.restarts, world.node(3).isDrained], [[2], false])
})

test('a cluster that is down is repaired, and running nodes need --all-at-once', async () => {
  const world = await installed()
  for (const fault of ['crash', 'hang']) {
    for (const it of world.machines) it.edit(faultKey, fault)
    for (const it of world.machines) world.start(it)
    if (fault === 'hang') await fails(world, { discardEdits: true }, /pass --all-at-once/)
    await succeeds(world, { discardEdits: true, allAtOnce: fault === 'hang' })
    await hasConverged(world, undefined)
  }
})

test('a wiped host is not formatted again, and a removed one is disabled unless it is gone', async () => {
  const world = await installed({}, new World(5))
  const { description, tls } = readCluster(world.directory)
  const { nodes } = description
  writeCluster(world.directory, { tls, description: { ...description, nodes: nodes.slice(0, 3), removedNodes: nodes.slice(3) } })
  world.node(5).isReachable = false
  await succeeds(world, { host: ['h4'] })
  assert.match(world.output, /removed node 4 is a member of the cluster again[^]*Nothing to change/)
  world.node(4).isMember = false
  await succeeds(world)
  assert.deepEqual(world.events, ['disable 4', 'write 1', 'write 2', 'write 3'])
  assert.match(world.node(1).config, /bootstrap.servers=h1:9093,h2:9093,h3:9093$/m)
  Object.assign(world.node(3), { files: {}, started: null })
  await isRefused(world, {}, /node join h3 --replace 3/)
})

test('a single host restarts only with --allow-downtime, and gets certificates without a restart', async () => {
  const world = await installed({}, new World(1, false))
  await isRefused(world, { restart: true }, /never safe to stop.*--allow-downtime/)
  await fails(world, { set: [`${faultKey}=hang`], allowDowntime: true }, /needs no rollback/)
  const cluster = readCluster(world.directory)
  for (const node of cluster.description.nodes) writeHostFolder(world.directory, cluster, node)
  await succeeds(world)
  assert.deepEqual(world.events, ['write 1'])
  assert.equal(world.node(1).files['node.pem'], readFileSync(join(world.directory, 'h1/node.pem'), 'utf8'))
})
