// @tier integration, full
// @needs only-cpu
// @seconds 60
// Runs `npm run sim -- --kind cluster` over the first ODRADEK_CLUSTERS seeds, and a fifth as many in ZooKeeper mode.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { constants, setPriority } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../../../scripts/lib/paths.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

const dist = process.env.ODRADEK_DIST ?? join(root, 'dist')
const seeds = Number(process.env.ODRADEK_CLUSTERS ?? '200')
// Loading and optimizing the broker costs each worker as much as several seeds.
const jobs = runsAllVariants ? [] : ['--jobs', '1']

// Timing-sensitive tests run at the same time, so the simulation processes inherit a low priority.
setPriority(constants.priority.PRIORITY_LOW)

/** @returns {Promise<{ status: number | null, out: string }>} */
function simulate(...args) {
  const child = spawn(process.execPath, [join(root, 'scripts', 'sim.mjs'), '--kind', 'cluster', ...jobs, ...args], {
    env: { ...process.env, ODRADEK_DIST: dist },
  })
  let out = ''
  child.stdout.on('data', (bytes) => (out += bytes))
  child.stderr.on('data', (bytes) => (out += bytes))
  return new Promise((resolve) => child.on('close', (status) => resolve({ status, out })))
}

test(`${seeds} clusters survive their faults, lose no acknowledged record and recover`, async (t) => {
  const { status, out } = await simulate('--seeds', String(seeds))
  t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
  assert.equal(status, 0, out)
})

test(`${Math.ceil(seeds / 5)} ZooKeeper-mode clusters survive node and ensemble faults`, async (t) => {
  const { status, out } = await simulate('--quorum', 'zookeeper', '--seeds', String(Math.ceil(seeds / 5)))
  t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
  assert.equal(status, 0, out)
})

for (const [quorum, count] of [
  ['kraft', seeds],
  ['zookeeper', Math.ceil(seeds / 3)],
]) {
  test(`${count} ${quorum} clusters keep their records through restores, missing volumes and power losses`, async (t) => {
    const { status, out } = await simulate('--workload', 'restores', '--quorum', quorum, '--seeds', String(count))
    const totals = out.trimEnd().split('\n').at(-1) ?? ''
    t.diagnostic(totals)
    assert.equal(status, 0, out)
    assert.match(totals, /\d+ unclean recoveries/)
  })
}

// In the integration tier, src/sim/blackouts/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', 4 * Math.floor(seeds / 16)],
  ['zookeeper', 2 * Math.floor(seeds / 16)],
].filter(([, runs]) => runs > 0)) {
  test(`${count} ${quorum} clusters serve every record that a replica has kept through a blackout`, async (t) => {
    const { status, out } = await simulate('--workload', 'blackouts', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/retention/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', Math.floor(seeds / 16)],
  ['zookeeper', Math.floor(seeds / 32)],
].filter(([, runs]) => runs > 0)) {
  test(`${count} ${quorum} clusters expire records on time, although one broker has a wrong clock or setting`, async (t) => {
    const { status, out } = await simulate('--workload', 'retention', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/combined/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', Math.floor(seeds / 16)],
  ['zookeeper', Math.floor(seeds / 32)],
].filter(([, runs]) => runs > 0)) {
  test(`${count} ${quorum} clusters run all features through absences, reassignments and recoveries`, async (t) => {
    const { status, out } = await simulate('--workload', 'combined', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/combined/backups/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', Math.floor(seeds / 16)],
  ['zookeeper', Math.floor(seeds / 32)],
].filter(([, runs]) => runs > 0)) {
  test(`the backups of ${count} ${quorum} clusters under faults restore to consistent clusters`, async (t) => {
    const { status, out } = await simulate('--workload', 'backups', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/transaction-loss/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', 4 * Math.floor(seeds / 16)],
  ['zookeeper', 2 * Math.floor(seeds / 16)],
].filter(([, runs]) => runs > 0)) {
  test(`the transactions of ${count} ${quorum} clusters recover after their coordinator's log has lost records`, async (t) => {
    const { status, out } = await simulate('--workload', 'transaction-loss', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/backup-timer/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', 8 * Math.floor(seeds / 16)],
  ['zookeeper', 2 * Math.floor(seeds / 16)],
].filter(([, runs]) => runs > 0)) {
  test(`the backup timers of ${count} ${quorum} clusters keep their last good backups through disasters`, async (t) => {
    const { status, out } = await simulate('--workload', 'backup-timer', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/campaign/share/delays/simulation.test.ts runs the only seeds.
const delaySeeds = 4 * Math.floor(seeds / 16)
if (delaySeeds > 0) {
  test(`${delaySeeds} queues run each delayed job once, through kills, pauses and purges`, async (t) => {
    const { status, out } = await simulate('--workload', 'share-delays', '--seeds', String(delaySeeds))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/leader-changes/simulation.test.ts runs the only seeds.
const leaderChangeSeeds = 4 * Math.floor(seeds / 16)
for (const workload of leaderChangeSeeds > 0 ? ['stalled-disks', 'planned-work'] : []) {
  test(`${leaderChangeSeeds} clusters keep their records and serve writes under ${workload}`, async (t) => {
    const { status, out } = await simulate('--workload', workload, '--seeds', String(leaderChangeSeeds))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

// In the integration tier, src/sim/combined/queues/simulation.test.ts runs the only seeds.
for (const [quorum, count] of [
  ['kraft', 8 * Math.floor(seeds / 16)],
  ['zookeeper', 2 * Math.floor(seeds / 16)],
].filter(([, runs]) => runs > 0)) {
  test(`the queues of ${count} ${quorum} clusters lose no job in switches of sites, restores and elections`, async (t) => {
    const { status, out } = await simulate('--workload', 'queues', '--quorum', quorum, '--seeds', String(count))
    t.diagnostic(out.trimEnd().split('\n').at(-1) ?? '')
    assert.equal(status, 0, out)
  })
}

test('--explain prints a description of the run, a legend and the timeline', async () => {
  const { status, out } = await simulate('--seed', '1', '--explain')
  assert.equal(status, 0, out)
  for (const part of [
    /^The cluster: \d nodes/m,
    /^The faults: for /m,
    /^How to read it/m,
    / s {2}fault /,
    /recovered after/,
    /seed 1 passed/,
  ])
    assert.match(out, part)
})
