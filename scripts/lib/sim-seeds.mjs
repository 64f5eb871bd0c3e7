// Runs the seeds of one simulation in a worker. Workers are processes and not threads, so they do not contend for memory.
import { fileURLToPath } from 'node:url'
import { SimulationProcess } from './simulation-process.mjs'

/**
 * @typedef {{ dist: string, workload: string, quorum?: string }} Simulation a core simulation has no `quorum`
 * @typedef {{ seed: number, cpuMs: number, report: object | null, failure: { rule: string, description: string } | null }} SeedResult
 * Only a cluster that passed has a `report`.
 * @typedef {{ signal?: AbortSignal, isLowPriority?: boolean, limitMs?: number }} Options `signal` ends the run, and drops the running seed
 */

const workerScript = fileURLToPath(new URL('./sim-worker.mjs', import.meta.url))
/** The slowest seeds take about a minute. */
const seedMsMax = 10 * 60_000
/** Each multiple of this number runs twice, to check determinism. */
const repeatEvery = 100

/**
 * The command that runs one seed again. State that leaks between seeds shows only after the earlier ones of its process, from `first` on.
 * @param {Omit<Simulation, 'dist'>} simulation @param {number} seed @param {number} [first]
 */
export function commandFor({ workload, quorum }, seed, first = seed) {
  const range = `--from ${first} --seeds ${seed - first + 1}`
  if (quorum === undefined) return `npm run sim -- --only ${workload} ${range}`
  const choices = (quorum === 'kraft' ? '' : ` --quorum ${quorum}`) + (workload === 'mixed' ? '' : ` --workload ${workload}`)
  return `npm run sim -- --kind cluster${choices} ${first === seed ? `--seed ${seed} --explain` : `${range} --jobs 1`}`
}

/** Runs seeds one after another. It is usable until a seed has failed. */
class Worker {
  hasEnded = false

  /** @param {Simulation} simulation @param {Options} options */
  constructor({ dist, workload, quorum }, options) {
    const args = [workerScript, dist, workload, ...(quorum === undefined ? [] : [quorum])]
    this.process = new SimulationProcess(args, { limitMs: seedMsMax, ...options })
    this.process.child.on('message', (message) => this.deliver(message))
    this.process.child.on('close', () => {
      this.hasEnded = true
      this.deliver(null)
    })
    this.loaded = this.nextMessage()
  }

  /** Null if the process ends first. */
  nextMessage() {
    return this.hasEnded ? Promise.resolve(null) : new Promise((resolve) => (this.deliver = resolve))
  }

  /** A crash or a hang is a failure of the seed. @param {number} seed @returns {Promise<SeedResult>} */
  async run(seed) {
    let result = null
    if ((await this.loaded) !== null) {
      // If the process has ended meanwhile, its end reports that.
      this.process.child.send(seed, () => {})
      result = await this.nextMessage()
    }
    if (result !== null) return result
    const { hasTimedOut, errorOutput, ended } = this.process
    const event = hasTimedOut ? 'exceeds its time limit' : `ends its process (${await ended})`
    return {
      seed,
      cpuMs: 0,
      report: null,
      failure: { rule: hasTimedOut ? 'hang' : 'crash', description: `seed ${seed} ${event}\n${errorOutput}` },
    }
  }

  async close() {
    this.process.child.kill('SIGKILL')
    await this.process.ended
  }
}

/**
 * Repeats a seed in a fresh process. State that leaks from one seed to the next would make failures irreproducible.
 * @param {Simulation} simulation @param {SeedResult} first @param {Options} options @returns {Promise<SeedResult>}
 */
async function confirmDigest(simulation, first, options) {
  const worker = new Worker(simulation, options)
  const alone = await worker.run(first.seed)
  await worker.close()
  const digest = alone.report?.digest ?? alone.failure.rule
  if (digest === first.report.digest) return first
  const description = `seed ${first.seed} has digest ${digest} in a fresh process, but ${first.report.digest} after other seeds: state leaks between seeds`
  return { ...first, report: null, failure: { rule: 'determinism', description } }
}

/**
 * Runs seeds until `take` returns null. A failed seed may leave work behind in its process, so the next one gets a new worker.
 * @param {Simulation} simulation @param {() => number | null} take @param {(result: SeedResult) => void} onResult @param {Options} options
 */
export async function runSeeds(simulation, take, onResult, options = {}) {
  let worker = null
  for (let seed = take(); seed !== null; seed = take()) {
    worker ??= new Worker(simulation, options)
    let result = await worker.run(seed)
    if (result.report !== null && seed % repeatEvery === 0) result = await confirmDigest(simulation, result, options)
    if (options.signal?.aborted) break
    onResult(result)
    if (result.failure === null) continue
    await worker.close()
    worker = null
  }
  await worker?.close()
}
