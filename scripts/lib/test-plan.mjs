// Turns test files into jobs, and divides jobs into shards.
import { compiledPath } from './test-tiers.mjs'

/** @typedef {import('./test-jobs.mjs').Job} Job @typedef {import('./test-tiers.mjs').TestFile} TestFile */

const batchScript = 'scripts/lib/test-batch.mjs'

/** @param {Job} job */
export const isBatch = (job) => job.args[0] === batchScript

/** @param {TestFile[]} files @param {string} [newestNode] a binary; without it, each file runs once @returns {Job[]} */
export function jobsFor(files, newestNode) {
  if (newestNode === undefined) return groupIntoJobs(files)
  const tagOf = (file) => file.node ?? (file.needs.includes('only-cpu') ? 'newest' : undefined)
  const onOwnNode = groupIntoJobs(files.filter((file) => tagOf(file) !== 'newest'))
  const onNewestNode = groupIntoJobs(files.filter((file) => tagOf(file) !== undefined))
  return [...onOwnNode, ...onNewestNode.map((job) => ({ ...job, name: `${job.name} on the newest Node`, node: newestNode }))]
}

/** The unit tests of each directory of src/ share a process. @param {TestFile[]} files @returns {Job[]} */
function groupIntoJobs(files) {
  const jobs = new Map()
  for (const { path, needs, runsAlone, seconds } of files) {
    const isBackground = needs.includes('only-cpu')
    const sharesProcess = path.startsWith('src/') && !needs.includes('own-process') && !runsAlone
    const name = sharesProcess ? `${isBackground ? 'simulations' : 'unit tests'} of src/${path.split('/')[1]}` : path
    const job = jobs.get(name) ?? {
      name,
      args: sharesProcess ? [batchScript] : [],
      // Every Node process parses the extra certificates when it starts.
      env: needs.includes('npm-registry') ? {} : { NODE_EXTRA_CA_CERTS: undefined },
      load: runsAlone ? 1 : needs.includes('little-cpu') ? 1 / 3 : 1 / 2,
      seconds: 0,
      isBackground,
    }
    job.args.push(compiledPath(path))
    job.seconds += seconds
    jobs.set(name, job)
  }
  return [...jobs.values()]
}

/** An ensemble is three more JVMs, so these jobs run alone. @param {TestFile[]} files @param {string} [newestNode] @returns {Job[]} */
export function zooKeeperJobsFor(files, newestNode) {
  return jobsFor(files, newestNode).map((job) => ({
    ...job,
    name: `${job.name} over ZooKeeper`,
    load: 1,
    env: { ...job.env, ODRADEK_QUORUM: 'zookeeper' },
  }))
}

/** Gives each job, the largest first, to the shard with the least work. Every machine computes the same shards. @param {Job[]} jobs */
export function shardsOf(jobs, count) {
  const workOf = (job) => job.seconds * job.load
  const shards = Array.from({ length: count }, () => ({ work: 0, jobs: [] }))
  for (const job of jobs.toSorted((a, b) => workOf(b) - workOf(a))) {
    const smallest = shards.reduce((best, shard) => (shard.work < best.work ? shard : best))
    smallest.work += workOf(job)
    smallest.jobs.push(job)
  }
  return shards.map((shard) => shard.jobs)
}
