// @tier integration, full
// @needs only-cpu
// @seconds 7
// Each run has a fresh checkout, as in a pipeline.
import assert from 'node:assert/strict'
import { copyFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ownSupport } from '../../../admin/release-support.ts'
import { Prng } from '../../../base/prng.ts'
import { runsAllVariants } from '../../../sim/variants.ts'
import { readDescriptionIn, writeDescription } from '../cluster-directory.ts'
import type { ApplyFlags } from './flags.ts'
import { archive, faultKey, World } from './model-fixture.test.ts'

const laterKey = 'odradek.background.time.percent'
const first = archive('1.0.0', { ...ownSupport, keys: ownSupport.keys.filter((it) => it !== laterKey) })
const second = archive('1.1.0')
const [key, hours] = ['num.partitions', 'log.retention.hours']
const seeds = Number(process.env['ODRADEK_APPLY_SEEDS'] ?? (runsAllVariants ? 10 : 4))

async function installed(world = new World(), flags: Partial<ApplyFlags> = {}): Promise<World> {
  assert.equal(await world.apply(flags), 'ok', world.output)
  return world
}

async function job(world: World, flags: Partial<ApplyFlags> = {}): Promise<void> {
  assert.equal(await world.apply({ cluster: world.checkout(), ...flags }), 'ok', world.output)
}

async function isRefused(world: World, flags: Partial<ApplyFlags>, message: RegExp): Promise<void> {
  assert.equal(await world.apply({ cluster: world.checkout(), ...flags }), 'failed', world.output)
  assert.match(world.output, message)
  assert.deepEqual(world.events, [])
}

const retentions = (world: World): number[] => world.machines.map((it) => world.retentionHours(it))
const running = (world: World): string => [...new Set(world.machines.map((it) => `${it.started?.release?.name} ${it.running(key)}`))].join()
const switchOff = (world: World, id: number) => Object.assign(world.node(id), { started: null, isReachable: false })

test('commits apply without keys or secrets, and a run writes nothing locally', async () => {
  const world = await installed(new World(3, false), { archive: first, set: [`${faultKey}=s3cret`] })
  for (const value of ['4', '8', '4']) {
    const cluster = world.commit({ [key]: value })
    const content = () => [readdirSync(cluster, { recursive: true }), readFileSync(join(cluster, 'admin/cluster.json'), 'utf8')].join()
    const before = content()
    await isRefused(world, { cluster, dryRun: true, exitCode: true }, /differs/)
    assert.equal(world.exitCode, 2)
    await job(world, { cluster })
    await job(world, { cluster, dryRun: true, exitCode: true })
    assert.deepEqual([running(world), world.node(1).running(faultKey), content()], [`odradek-1.0.0 ${value}`, 's3cret', before])
    assert.doesNotMatch(before, /s3cret/)
  }
  await job(world, { set: [`${faultKey}=0ther`] })
  await job(world, { history: true, host: ['h1'] })
  assert.match(world.output, /password: \(hidden\) -> \(hidden\)[^]*8 -> 4[^]*4 -> 8/)
})

test('another machine continues or undoes an upgrade that is killed after any step', async () => {
  const world = await installed(new World(), { archive: first })
  const reverted = world.checkout()
  await installed(world, { archive: second, save: true })
  await isRefused(world, {}, /No host has odradek-1.1.0/)
  const cluster = world.checkout()
  copyFileSync(second, join(cluster, 'admin/download.tar.gz'))
  for (let steps = 1; (await world.apply({ cluster }, steps)) === 'killed'; steps += 1) {
    const { restarts } = world
    await job(world)
    assert.deepEqual([[...restarts, ...world.restarts], running(world)], [[2, 3, 1], 'odradek-1.1.0 undefined'])
    await job(world, { cluster: reverted })
    await world.apply({ cluster }, steps)
    await job(world, { rollback: true })
    assert.deepEqual([running(world), world.machines.some((it) => it.isDrained)], ['odradek-1.0.0 undefined', false])
  }
  assert.equal(running(world), 'odradek-1.1.0 undefined')
})

test('a commit that changes only the name of the release is refused', async () => {
  const world = await installed(new World(), { archive: first })
  const path = join(world.directory, 'admin/cluster.json')
  writeFileSync(path, readFileSync(path, 'utf8').replace('odradek-1.0.0', 'odradek-1.1.0'))
  await isRefused(world, {}, /names odradek-1.1.0, but has the digest of odradek-1.0.0/)
  await job(world, { archive: second })
})

test('a rollback undoes exactly the last change, whatever the checkout holds', async () => {
  const world = await installed(new World(), { archive: first })
  const outdated = world.checkout()
  for (const host of ['h1', 'h2', 'h3']) await installed(world, { archive: second, host: [host] })
  await installed(world, { set: [`${key}=4`] })
  await installed(world, { set: [`${key}=8`] })
  for (const cluster of [outdated, world.commit({ [hours]: '1' })]) {
    await job(world, { cluster, rollback: true })
    assert.deepEqual([running(world), retentions(world)], ['odradek-1.1.0 4', [168, 168, 168]])
  }
  assert.doesNotMatch(world.output, /history lacks/)
  world.node(1).edit('num.io.threads', '9')
  world.node(1).files = { ...world.node(1).files, 'applied.properties': world.node(1).config }
  await world.apply({ rollback: true, dryRun: true })
  assert.match(world.output, /history lacks/)
  for (const id of [1, 2]) world.node(id).isReachable = false
  await isRefused(world, { rollback: true }, /Too few hosts/)
})

test('a rollback does not return to a value that has failed', async () => {
  const world = await installed()
  for (const fault of ['crash', 'hang']) assert.equal(await world.apply({ cluster: world.commit({ [faultKey]: fault }) }), 'failed')
  await job(world, { rollback: true })
  assert.equal(world.node(2).running(faultKey), undefined)
})

test('the journal of release 0.6.0 still ends a drain and allows a rollback', async () => {
  const world = await installed(new World(), { archive: first })
  const { digest } = world.node(1).release ?? assert.fail()
  await installed(world, { archive: second, set: [`${key}=4`] })
  for (const it of world.machines) it.journal = undefined
  world.node(1).isDrained = true
  const undo = { settings: { [key]: { h1: null, h2: null, h3: null } }, release: { digest, featureLevels: {} } }
  writeFileSync(
    join(world.directory, 'admin/apply.json'),
    JSON.stringify({ undo, isUnfinished: false, failure: null, restarts: {}, drained: [1] }),
  )
  await installed(world)
  assert.deepEqual(world.events, ['undrain 1'])
  await installed(world, { rollback: true })
  assert.deepEqual([running(world), readDescriptionIn(world.directory).release?.name], ['odradek-1.0.0 undefined', 'odradek-1.0.0'])
})

test('the history survives a run with few hosts, a damaged copy and a full disk', async () => {
  const world = await installed()
  const reach = (...ids: number[]) => world.machines.forEach((it, at) => void (it.isReachable = ids.includes(at + 1)))
  reach(1)
  for (const value of ['200', '300', '400']) await world.apply({ cluster: world.commit({ [hours]: value }) })
  reach(2, 3)
  await world.apply({ cluster: world.commit({ [key]: '4' }) }, 1)
  reach(1, 2, 3)
  Object.assign(world.node(2), { journal: '{', isDiskFull: true })
  await job(world, { history: true })
  assert.match(world.output, /unfinished[^]*num.partitions/)
  await job(world)
  assert.match(world.output, /h2: ENOSPC/)
})

test('a host that is away gets a cluster-wide setting, and prevents a static one that protects data', async () => {
  const world = await installed(new World(5), { set: [`${hours}=1`] })
  switchOff(world, 5)
  await isRefused(world, { set: ['offsets.retention.minutes=99999'] }, /h5 would return with the old value/)
  await isRefused(world, { set: [`${hours}=720`], host: ['h1'] }, /h5 would return with the old value/)
  for (const [value, expected] of [[undefined, 168] as const, ['720', 720] as const]) {
    await world.apply({ cluster: world.commit({ [hours]: value }) })
    assert.deepEqual([new Set(retentions(world)), world.restarts], [new Set([expected]), []])
  }
})

test('a host that keeps its own longer retention loses no records when the others change', async () => {
  const world = await installed()
  await job(world, { cluster: world.commit({ [hours]: '720' }, 2) })
  await job(world, { cluster: world.commit({ [hours]: '200' }) })
  assert.deepEqual(retentions(world), [200, 720, 200])
  await isRefused(world, { cluster: world.commit({ [hours]: '100' }) }, /--allow-loss/)
})

test('a commit that deletes records needs more than --yes', async () => {
  const world = await installed()
  await job(world, { cluster: world.commit({ [hours]: '720' }) })
  await isRefused(world, { cluster: world.commit({ [hours]: '200' }) }, /7 records.*--allow-loss/)
  await job(world, { allowLoss: ['orders'] })
  await job(world, { set: [`${hours}=100`] })
  assert.deepEqual(retentions(world), [100, 100, 100])
})

test('a value from "config set --cluster" is overwritten only on request', async () => {
  const world = await installed()
  world.defaults.set('log.retention.ms', '-1').set('min.insync.replicas', '2')
  await job(world, { discardEdits: true })
  await installed(world, { set: ['min.insync.replicas=3'] })
  assert.deepEqual([...world.defaults.values()], ['-1', '3'])
  await isRefused(world, { cluster: world.commit({ [hours]: '720' }) }, /log.retention.ms was changed with "odradek config set --cluster"/)
  await isRefused(world, { cluster: world.directory, discardEdits: true }, /--allow-loss/)
  await installed(world, { keepEdits: true })
  assert.equal(readDescriptionIn(world.directory).settings['log.retention.ms'], '-1')
  world.defaults.set('min.insync.replicas', '1')
  await job(world)
  await isRefused(world, { dryRun: true, exitCode: true }, /edited in the cluster: min.insync.replicas: 3 -> 1/)
  world.defaults.delete('log.retention.ms')
  await job(world, { discardEdits: true })
  assert.deepEqual([retentions(world), world.defaults.get('min.insync.replicas')], [[Infinity, Infinity, Infinity], '3'])
})

test('--host writes a cluster-wide value only with the last host', async () => {
  const world = await installed()
  await installed(world, { set: [`${hours}=200`], host: ['h1'] })
  assert.deepEqual(retentions(world), [200, 168, 168])
  await job(world)
  await installed(world, { set: [`${hours}=300`], host: ['h1', 'h2'] })
  assert.match(world.output, /keeps its value in the metadata log/)
  await job(world, { host: ['h3'] })
  assert.deepEqual([retentions(world), world.restarts], [[300, 300, 300], []])
})

test('a cluster that was down gets its cluster-wide values in the same run', async () => {
  const world = await installed()
  await job(world, { cluster: world.commit({ [hours]: '200' }) })
  for (const it of world.machines) it.started = null
  await job(world, { cluster: world.commit({ [hours]: '300' }) })
  assert.deepEqual(retentions(world), [300, 300, 300])
})

test('while commits only raise the retention, no fault ever lowers it on any broker', async () => {
  for (let seed = 1; seed <= seeds; seed += 1) {
    const random = new Prng(seed)
    const world = await installed(new World(5))
    let floor = retentions(world)
    const check = (): void => {
      const now = retentions(world)
      assert.ok(
        now.every((it, at) => it >= (floor[at] ?? 0)),
        `seed ${seed}: ${floor.join()} -> ${now.join()}\n${world.events.join()}`,
      )
      floor = now
    }
    world.onEvent = check
    let [shared, own] = [168, 168]
    for (let run = 0; run < 7; run += 1) {
      const away = random.chance(0.4) ? switchOff(world, random.between(1, 5)) : null
      if (random.chance(0.7)) {
        shared = own + 10
        own = shared + (random.chance(0.4) ? 5 : 0)
        world.commit({ [hours]: String(shared), [key]: String(random.between(1, 2)) })
        world.commit({ [hours]: own === shared ? undefined : String(own) }, 2)
      }
      const host = random.chance(0.2) && { host: [`h${random.between(1, 5)}`] }
      await world.apply({ cluster: world.checkout(), ...host }, random.below(50))
      if (away !== null) world.start(Object.assign(away, { isReachable: true }))
      world.now += 2_000
      check()
    }
    await job(world)
    assert.deepEqual(retentions(world), [shared, own, shared, shared, shared], `seed ${seed}`)
    await job(world, { dryRun: true, exitCode: true })
  }
})

test('every difference is validated before the first change', async () => {
  const world = await installed(new World(), { archive: second })
  await isRefused(world, { set: ['message.max.bytes=666'] }, /controller refuses 666/)
  await isRefused(world, { set: [`${faultKey}=rejected`], dryRun: true }, /h3: bad value/)
  await isRefused(world, { archive: first, set: [`${laterKey}=50`] }, new RegExp(`lacks ${laterKey}`))
  world.releaseObstacles = ['It lacks a setting of payouts.']
  await isRefused(world, { archive: first }, /payouts/)
  world.releaseObstacles = 'a partition is offline'
  await isRefused(world, { archive: first }, /Cannot check.*offline/)
  await job(world, { archive: first, skipReleaseCheck: true, dryRun: true })
  const copy = `${world.directory}-copy`
  cpSync(world.directory, copy, { recursive: true })
  writeFileSync(join(copy, 'h1/server.properties'), 'log.retention.hour=-1\n', { flag: 'a' })
  await isRefused(world, { cluster: copy }, /server.properties:\d+: .*did you mean log.retention.hours/)
  world.commit({ 'log.flush.interval.message': '1' })
  for (const save of [false, true]) await isRefused(world, { save }, /cluster.json:\d+: .*did you mean log.flush.interval.messages/)
})

test('an outdated list of nodes is refused, and a joined node is never formatted again', async () => {
  const world = await installed()
  const [outdated, shortened] = [world.checkout(), world.checkout()]
  const description = readDescriptionIn(world.directory)
  writeDescription(shortened, { ...description, nodes: description.nodes.slice(0, 2) })
  await isRefused(world, { cluster: shortened }, /Node 3 is a member, but is not in/)
  const replacement = { directoryId: 'A'.repeat(22), isInitialVoter: false, isJoining: true }
  writeDescription(world.directory, {
    ...description,
    nodes: description.nodes.map((it) => (it.id === 3 ? { ...it, ...replacement } : it)),
  })
  const wipe = (id: number) => Object.assign(world.node(id), { files: {}, started: null, journal: undefined })
  wipe(3)
  await job(world)
  await job(world, { dryRun: true, exitCode: true })
  await isRefused(world, { cluster: outdated }, /node 3 has been replaced/)
  for (const id of [2, 3]) wipe(id)
  await isRefused(world, {}, /Node 2 is no longer installed[^]*Node 3 is no longer installed/)
})

test('no first voter is installed while another does not respond', async () => {
  const world = new World()
  world.node(3).isReachable = false
  await isRefused(world, { cluster: world.directory }, /needs all its hosts, and h3 did not respond/)
})

test('a node that is disabled and in maintenance stays down, unless --host names it', async () => {
  const world = await installed()
  Object.assign(world.node(3), { started: null, isEnabled: false, isDrained: true })
  await job(world)
  assert.deepEqual(world.events, [])
  await isRefused(world, { set: ['offsets.retention.minutes=99999'] }, /h3 would return/)
  await job(world, { host: ['h3'] })
  assert.deepEqual(world.restarts, [3])
})

test('a rollback returns to the value from "config set --cluster" that was in effect', async () => {
  for (const flags of [{ keepEdits: true }, { discardEdits: true, allowLoss: ['orders'] }, { set: [`${hours}=-1`] }]) {
    const world = await installed(new World(), { set: [`${hours}=1`] })
    world.defaults.set('log.retention.ms', '-1')
    world.commit({ [key]: '4' })
    await installed(world, flags)
    await job(world, { rollback: true })
    assert.deepEqual([world.node(1).running(key), world.retentionHours(world.node(1))], [undefined, Infinity], JSON.stringify(flags))
  }
})

test('a rollback returns to a cluster-wide value that a failed roll had put into effect', async () => {
  const world = await installed()
  assert.equal(await world.apply({ cluster: world.commit({ [hours]: '720', [faultKey]: 'crash' }) }), 'failed')
  await job(world, { cluster: world.commit({ [hours]: '900', [faultKey]: undefined }) })
  await isRefused(world, { rollback: true }, /7 records.*--allow-loss=orders /)
  await job(world, { rollback: true, allowLoss: ['orders'] })
  assert.deepEqual(retentions(world), [720, 720, 720])
})

test('the history shows the revert of a failed commit, and a plan names the rollback that it undoes', async () => {
  const world = await installed()
  await world.apply({ cluster: world.commit({ [faultKey]: 'crash' }) })
  await job(world, { cluster: world.commit({ [faultKey]: undefined }) })
  await job(world, { history: true })
  assert.match(world.output, /rolled back/)
  await job(world, { cluster: world.commit({ [key]: '4' }) })
  assert.doesNotMatch(world.output, /rolled back/)
  await job(world, { rollback: true })
  await job(world)
  assert.match(world.output, /repeats a change that was rolled back.*num.partitions/)
})

test('a host that is away gets the value that all others have in their files', async () => {
  const world = await installed()
  await installed(world, { set: [`${hours}=720`], host: ['h1', 'h2'] })
  switchOff(world, 3)
  await world.apply({ cluster: world.checkout() })
  assert.deepEqual([retentions(world), world.defaults.size], [[720, 720, 720], 1])
})

test('a kept cluster-wide value is deleted once the hosts differ, but not while one is away', async () => {
  const world = await installed(new World(5), { set: [`${hours}=1`] })
  world.defaults.set('log.retention.ms', '7200000')
  await installed(world, { keepEdits: true })
  await isRefused(world, { cluster: world.commit({ 'log.retention.ms': '5' }, 2) }, /--allow-loss/)
  await job(world, { cluster: world.commit({ 'log.retention.ms': '-1' }, 2), host: ['h2'] })
  world.node(5).isReachable = false
  await world.apply({ cluster: world.checkout() })
  assert.deepEqual(retentions(world), [2, 2, 2, 2, 2])
  world.node(5).isReachable = true
  await job(world)
  assert.deepEqual(retentions(world), [2, Infinity, 2, 2, 2])
})

test('a checkout with renewed keys still needs --allow-loss', async () => {
  const world = await installed()
  const cluster = world.commit({ [hours]: '1' })
  for (const host of ['h1', 'h2', 'h3']) cpSync(join(world.directory, host, 'node.json'), join(cluster, host, 'node.json'))
  await isRefused(world, { cluster }, /--allow-loss/)
})

test('commits apply to hosts of release 0.5.0 after one run', async () => {
  const world = await installed()
  for (const it of world.machines) it.files = Object.fromEntries(Object.entries(it.files).filter(([name]) => name !== 'applied.properties'))
  const [earlier, cluster] = [world.checkout(), world.commit({ [key]: '4' })]
  await isRefused(world, { cluster }, /h1: .*no record of its earlier settings/)
  await job(world, { cluster: earlier })
  await job(world, { cluster })
})

test('a leftover drain is drift, and so is a change that a skipped host lacks', async () => {
  const world = await installed()
  const outdated = world.checkout()
  await world.apply({ cluster: world.commit({ [key]: '4' }) }, 4)
  await isRefused(world, { cluster: outdated, dryRun: true, exitCode: true }, /left broker 2 in maintenance[^]*differs/)
  await job(world, { cluster: outdated })
  Object.assign(world.node(3), { started: null, isEnabled: false, isDrained: true })
  await job(world, { cluster: world.commit({ [key]: undefined, [hours]: '720' }) })
  await isRefused(world, { dryRun: true, exitCode: true }, /differs/)
})

test('a failed first set-up names both ways to correct it', async () => {
  const world = new World()
  assert.equal(await world.apply({ set: [`${faultKey}=crash`] }), 'failed')
  assert.match(world.output, /--all-at-once.*odradek deploy uninstall/)
  await installed(world, { unset: [faultKey], allAtOnce: true })
})

test('min.insync.replicas is not raised to a value that stops writes or the roll', async () => {
  const world = await installed()
  world.commit({ 'min.insync.replicas': '3' })
  await isRefused(world, { restart: true }, /never safe to stop with min.insync.replicas=3/)
  switchOff(world, 3)
  await isRefused(world, {}, /orders-0\) would fail/)
  await world.apply({ allowDowntime: true })
  assert.equal(world.defaults.get('min.insync.replicas'), '3')
})

test('a change whose effect on writes is unknown is refused', async () => {
  const world = await installed()
  world.commit({ 'min.insync.replicas': '1' })
  world.returnsPreview = false
  await isRefused(world, {}, /Cannot check the writes. --allow-downtime accepts that/)
  await world.apply({ allowDowntime: true })
  assert.equal(world.defaults.get('min.insync.replicas'), '1')
})

test("a deleted cluster-wide min.insync.replicas is judged by each host's own value", async () => {
  const world = await installed()
  await installed(world, { set: ['min.insync.replicas=1'] })
  world.commit({ 'min.insync.replicas': '4' }, 2)
  await isRefused(world, {}, /orders-0\) would fail/)
})

test('a cluster that does not return its settings is repaired, and the loss is then counted', async () => {
  const world = await installed()
  await job(world, { cluster: world.commit({ [hours]: '720' }) })
  world.returnsDefaults = false
  await isRefused(world, { dryRun: true, exitCode: true }, /settings are unknown/)
  world.node(3).started = null
  world.onEvent = (event) => void (world.returnsDefaults ||= event === 'restart 3')
  assert.equal(await world.apply({ cluster: world.commit({ [hours]: '200' }) }), 'failed')
  assert.match(world.output, /node 3 is in sync[^]*--allow-loss[^]*The metadata log keeps its values/)
  assert.deepEqual(retentions(world), [720, 720, 720])
})

test('a revert keeps a value that came without a restart, and drops an edit that the node never used', async () => {
  const world = await installed()
  await job(world, { cluster: world.commit({ [hours]: '720', 'log.roll.ms': '5000' }) })
  world.node(2).edit('log.roll.ms', 'invalid')
  await job(world, { cluster: world.commit({ [hours]: '900' }, 2), discardEdits: true })
  assert.deepEqual(
    [hours, 'log.roll.ms'].filter((it) => world.node(2).keptKeys.includes(it)),
    [hours],
  )
})

test("another cluster's history is ignored", async () => {
  const [world, other] = [await installed(), await installed()]
  await job(other, { set: [`${key}=4`] })
  world.node(1).journal = other.node(1).journal
  await isRefused(world, { rollback: true }, /no change to roll back/)
})

test('a value in the metadata log belongs to its run, also if that is killed or fails', async () => {
  const world = await installed()
  assert.equal(await world.apply({ set: [`${hours}=720`, `${faultKey}=crash`] }), 'failed')
  assert.equal(readDescriptionIn(world.directory).settings[hours], '720')
  assert.equal(await world.apply({ set: [`${hours}=800`], unset: [faultKey] }, 1), 'killed')
  await job(world, { set: [`${hours}=900`] })
})

test('a setting rolls if an older broker cannot change it while it runs', async () => {
  const world = await installed()
  world.changeableKeys.delete('log.retention.ms')
  await job(world, { set: [`${hours}=720`] })
  assert.deepEqual([world.defaults.size, world.restarts], [0, [2, 3, 1]])
})

test('a host that is away prevents the rollback of a static data setting', async () => {
  const world = await installed(new World(5))
  await job(world, { set: ['offsets.retention.minutes=5'] })
  switchOff(world, 5)
  await isRefused(world, { rollback: true }, /h5 would return with the old value/)
})

test('a new host does not get a CA that the others have withdrawn', async () => {
  const world = new World(3, false)
  await installed(world, { host: ['h1'] })
  const path = join(world.directory, 'h2/ca.pem')
  writeFileSync(path, readFileSync(join(new World(1, false).directory, 'h1/ca.pem'), 'utf8') + readFileSync(path, 'utf8'))
  await isRefused(world, { cluster: world.directory }, /h2: .*no longer trust/)
})
