// Turns test files into jobs, and divides jobs into shards.
import { compiledPath, tiers } from './test-tiers.mjs'

/** @typedef {import('./test-jobs.mjs').Job} Job @typedef {import('./test-tiers.mjs').TestFile} TestFile */

const batchScript = 'scripts/lib/test-batch.mjs'
/** A batch of this length takes no more files. A longer one could be left at the end of a run, on one core. */
const fullBatchSeconds = 400

/** @param {Job} job */
export const isBatch = (job) => job.args[0] === batchScript

/** The unit tests of each directory of src/ share a process. @param {TestFile[]} files @returns {Job[]} */
export function jobsFor(files) {
  const jobs = new Map()
  for (const { path, needs, runsAlone, seconds } of files) {
    const isBackground = needs.includes('only-cpu')
    const sharesProcess = path.startsWith('src/') && !needs.includes('own-process') && !runsAlone
    const group = sharesProcess ? `${isBackground ? 'simulations' : 'unit tests'} of src/${path.split('/')[1]}` : path
    let name = group
    for (let part = 2; jobs.get(name)?.seconds >= fullBatchSeconds; part += 1) name = `${group}, part ${part}`
    const job = jobs.get(name) ?? {
      name,
      args: sharesProcess ? [batchScript] : [],
      // Every Node process parses the extra certificates when it starts.
      env: needs.includes('npm-registry') ? {} : { NODE_EXTRA_CA_CERTS: undefined },
      load: runsAlone ? 1 : needs.includes('little-cpu') ? 1 / 3 : 1 / 2,
      seconds: 0,
      isBackground,
      isSimulation: isBackground,
    }
    job.args.push(compiledPath(path))
    job.seconds += seconds
    jobs.set(name, job)
  }
  return [...jobs.values()]
}

/** An ensemble is three more JVMs, so these jobs run alone. @param {TestFile[]} files @returns {Job[]} */
export function zooKeeperJobsFor(files) {
  return jobsFor(files).map((job) => ({
    ...job,
    name: `${job.name} over ZooKeeper`,
    load: 1,
    env: { ...job.env, ODRADEK_QUORUM: 'zookeeper' },
  }))
}

/** @returns {Job} */
export function checkJob() {
  return { name: 'npm run check', args: ['scripts/check.mjs', '--prepared'], load: 1, seconds: 90, isBackground: true }
}

/** Runs the files as CI does: each in its own tiers, with that tier's sizes. @param {TestFile[]} files */
export function jobsAsInCi(files) {
  return ['quick', 'integration'].flatMap((tier) => {
    const sizes = Object.fromEntries(Object.entries(tiers[tier]).map(([name, value]) => [name, process.env[name] ?? value]))
    const jobs = [
      ...jobsFor(files.filter((file) => file.tiers.includes(tier))),
      ...zooKeeperJobsFor(files.filter((file) => file.zooKeeperTiers.includes(tier))),
    ]
    return jobs.map((job) => ({ ...job, env: { ...sizes, ODRADEK_TIER: tier, ...job.env } }))
  })
}

/**
 * Gives each job, the largest first, to the shard with the least work. Background jobs are balanced apart, because they run beside the
 * others. Every machine computes the same shards. @param {Job[]} jobs @returns {Job[][]}
 */
export function shardsOf(jobs, count) {
  const workOf = (job) => job.seconds * job.load
  const shards = Array.from({ length: count }, () => ({ foreground: 0, background: 0, jobs: [] }))
  for (const job of jobs.toSorted((a, b) => workOf(b) - workOf(a))) {
    const queue = job.isBackground ? 'background' : 'foreground'
    const smallest = shards.reduce((best, shard) => (shard[queue] < best[queue] ? shard : best))
    smallest[queue] += workOf(job)
    smallest.jobs.push(job)
  }
  return shards.map((shard) => shard.jobs)
}
