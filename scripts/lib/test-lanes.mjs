// Divides the machine into lanes of two cores, and runs a queue of jobs on them. Tests are written for a machine with two cores, so a larger
// machine runs as several such machines.
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { availableParallelism, totalmem } from 'node:os'

/**
 * @typedef {import('./test-jobs.mjs').Job} Job
 * @typedef {{ cpus?: number[] }} Lane its jobs are pinned to `cpus`, if it has any
 * @typedef {{ cores: number, memoryBytes: number, cpus?: number[] }} Machine `cpus` lists the CPUs to which a process can be pinned
 */

const coresPerLane = 2
/** For up to three test files, each of which may run a cluster of JVMs. */
const memoryBytesPerLane = 6 * 2 ** 30
/** test/rig/processes.mjs has 32 blocks of ports. A lane takes up to three, and some tests start programs that take their own. */
const lanesMax = 8

function readOrEmpty(path) {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/** Parses a list such as `0-3,8`. @param {string} list */
export function parseCpuList(list) {
  return list.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, at) => first + at)
  })
}

/** @returns {Machine} */
export function thisMachine() {
  const allowed = /^Cpus_allowed_list:\s*(\S+)/m.exec(readOrEmpty('/proc/self/status'))?.[1]
  const canPin = allowed !== undefined && spawnSync('taskset', ['--cpu-list', allowed, 'true']).status === 0
  return {
    cores: availableParallelism(),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
    cpus: canPin ? parseCpuList(allowed) : undefined,
  }
}

/** @param {Machine} machine @returns {Lane[]} */
export function lanesOf({ cores, memoryBytes, cpus }) {
  const count = Math.floor(Math.min(cores / coresPerLane, memoryBytes / memoryBytesPerLane, lanesMax))
  if (count <= 1) return [{}]
  // Cores beyond two for each lane are shared out too.
  const firstOf = (lane) => Math.floor((lane * (cpus?.length ?? 0)) / count)
  return Array.from({ length: count }, (_, lane) => ({ cpus: cpus?.slice(firstOf(lane), firstOf(lane + 1)) }))
}

/** Only pinning keeps the other lanes off the cores of a job that must run alone. @param {Job} job @param {Lane[]} lanes */
const takesAllLanes = (job, lanes) => job.load === 1 && !job.isBackground && lanes[0].cpus === undefined

/**
 * Large and long jobs go first, so that small ones fill the gaps at the end.
 * @template T @param {Job[]} jobs @param {Lane[]} lanes @param {(job: Job, lane: Lane) => Promise<T>} run @returns {Promise<T[]>}
 */
export function runQueue(jobs, lanes, run) {
  const ordered = jobs.toSorted((a, b) => b.load - a.load || b.seconds - a.seconds)
  return runInOrder(ordered, lanes, run)
}

/**
 * Starts each job as soon as its load fits into a lane. It takes the next job from `jobs` when the previous one has started.
 * @template T @param {Iterable<Job>} jobs @param {Lane[]} lanes @param {(job: Job, lane: Lane) => Promise<T>} run @returns {Promise<T[]>}
 */
export async function runInOrder(jobs, lanes, run) {
  /** @type {Map<Job, { taken: Lane[], result: Promise<T> }>} */
  const running = new Map()
  const loadOf = (lane) => [...running].reduce((sum, [job, { taken }]) => sum + (taken.includes(lane) ? job.load : 0), 0)
  const lanesFor = (job) => (takesAllLanes(job, lanes) ? lanes : lanes.toSorted((a, b) => loadOf(a) - loadOf(b)).slice(0, 1))
  const results = []
  for (const job of jobs) {
    while (lanesFor(job).some((lane) => loadOf(lane) + job.load > 1)) await Promise.race([...running.values()].map((it) => it.result))
    const taken = lanesFor(job)
    const result = run(job, taken[0]).finally(() => running.delete(job))
    running.set(job, { taken, result })
    results.push(result)
  }
  return Promise.all(results)
}

/** Errs on the long side, because it assumes that background jobs find no idle CPU time. @param {Job[]} jobs @param {Lane[]} lanes */
export function estimateSeconds(jobs, lanes) {
  const shareOf = (job) => (takesAllLanes(job, lanes) ? 1 : job.load / lanes.length)
  const total = jobs.reduce((sum, job) => sum + job.seconds * shareOf(job), 0)
  return Math.max(total, ...jobs.map((job) => job.seconds))
}
