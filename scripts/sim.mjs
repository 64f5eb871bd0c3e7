// npm run sim: runs the simulations over more seeds than `npm test` does: the Raft quorum, one partition's replication, a log that loses
// power, the journal, elections after a data loss, and consumer groups. A failure prints its seed and its event log.
//   npm run sim -- --seeds 5000 --from 1      (default: 1000 seeds)
//   npm run sim -- --only groups              (quorum, voters, replication, log, journal, elections or groups)
// Whole clusters with clients:
//   npm run sim -- --kind cluster --minutes 30 [--jobs 2]            a campaign; it starts after the last recorded seed, or at --from N
//   … --ledger                                                       append the campaign's results to .build/sim/results-QUORUM.md
//   npm run sim -- --kind cluster --seed 17 [--explain | --shrink]   one seed: its result, its timeline, or the fewest faults that fail it
//   … --quorum zookeeper                                             use a simulated ZooKeeper ensemble, and inject faults into it too
//   … --workload NAME                                                one of these; * marks those that --shrink supports
import { join, resolve } from 'node:path'
import { optionsOf } from './lib/options.mjs'
import { root } from './lib/paths.mjs'
import { runCampaign, runOne } from './lib/sim-campaign.mjs'
import { commandFor, runSeeds } from './lib/sim-seeds.mjs'
import { coreSimulations, describeWorkloads, workloads } from './lib/sim-workloads.mjs'
import { prepare } from './prepare.mjs'

const seedsPerRound = 200
const options = /** @type {const} */ ({
  seeds: { type: 'string' },
  from: { type: 'string' },
  only: { type: 'string' },
  kind: { type: 'string' },
  quorum: { type: 'string', default: 'kraft' },
  workload: { type: 'string', default: 'mixed' },
  minutes: { type: 'string' },
  jobs: { type: 'string' },
  seed: { type: 'string' },
  explain: { type: 'boolean', default: false },
  shrink: { type: 'boolean', default: false },
  ledger: { type: 'boolean', default: false },
})
const values = optionsOf(options, process.argv.slice(2), describeWorkloads())
const { seeds: seedsGiven, from: fromGiven, minutes, jobs, seed, quorum, workload } = values
if (![seedsGiven, fromGiven, jobs, seed].every((it) => it === undefined || (Number.isSafeInteger(Number(it)) && Number(it) > 0))) {
  process.stderr.write('usage: npm run sim -- [--seeds N] [--from N] [--only NAME | --kind cluster ...]   (N is a positive integer)\n')
  process.exit(64)
}
if (quorum !== 'kraft' && quorum !== 'zookeeper') {
  process.stderr.write('--quorum takes kraft or zookeeper\n')
  process.exit(64)
}
if (!Object.hasOwn(workloads, workload)) {
  const names = Object.keys(workloads)
  process.stderr.write(`--workload takes ${names.slice(0, -1).join(', ')} or ${names.at(-1)}\n`)
  process.exit(64)
}
if (values.shrink && workloads[workload].shrinks === undefined) {
  process.stderr.write(`--shrink needs a fault plan or independent steps, which the ${workload} workload does not have\n`)
  process.exit(64)
}

/** An immediate exit would drop the output that a pipe has not accepted yet. @param {number} status */
const exitAfterOutput = (status) => new Promise(() => process.stdout.write('', () => process.exit(status)))

const seeds = Number(seedsGiven ?? '1000')
const from = Number(fromGiven ?? '1')
if (process.env.ODRADEK_DIST === undefined) prepare()
const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
const only = values.kind ?? values.only
if (only === 'cluster' || workload !== 'mixed' || seed !== undefined || minutes !== undefined) {
  if (seed !== undefined)
    await exitAfterOutput(await runOne({ dist, quorum, workload, seed: Number(seed), explain: values.explain, shrinks: values.shrink }))
  const limits = {
    from: fromGiven === undefined ? null : from,
    count: seedsGiven === undefined && minutes !== undefined ? Infinity : seeds,
    minutes: minutes === undefined ? null : Number(minutes),
    jobs: jobs === undefined ? null : Number(jobs),
  }
  await exitAfterOutput(await runCampaign({ dist, quorum, workload, ...limits, savesResults: values.ledger }))
}
const simulations = Object.keys(coreSimulations).filter((name) => only === undefined || only === name)
if (simulations.length === 0) {
  process.stderr.write(`--only takes ${Object.keys(coreSimulations).join(', ')} or cluster\n`)
  process.exit(64)
}

/** Exits at the first failure. @param {string} name @param {number} first @param {number} count */
async function runCoreSimulation(name, first, count) {
  let next = first
  const take = () => (next < first + count ? next++ : null)
  await runSeeds({ dist, workload: name }, take, ({ seed: failed, failure }) => {
    if (failure === null) return
    process.stdout.write(`${name}, seed ${failed}:\n${failure.description}\nTo reproduce: ${commandFor({ workload: name }, failed)}\n`)
    process.exit(1)
  })
}

const begin = performance.now()
for (let first = from; first < from + seeds; first += seedsPerRound) {
  const count = Math.min(seedsPerRound, from + seeds - first)
  const times = []
  for (const name of simulations) {
    const start = performance.now()
    await runCoreSimulation(name, first, count)
    times.push(`${name} ${((performance.now() - start) / 1000).toFixed(1)} s`)
  }
  process.stdout.write(
    `seeds ${first} to ${first + count - 1} passed: ${times.join(', ')}; ${((performance.now() - begin) / 1000).toFixed(0)} s in total\n`,
  )
}
