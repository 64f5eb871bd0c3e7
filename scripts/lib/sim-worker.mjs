// A worker of scripts/lib/sim-seeds.mjs: runs each seed that its parent sends, and sends back the result.
import { coreSimulations, loadRunner, loadSimulation } from './sim-workloads.mjs'

const [dist, workload, quorum] = process.argv.slice(2)

async function loadCoreSimulation() {
  const simulate = await coreSimulations[workload]((module) => loadSimulation(dist, module))
  return async (seed) => {
    try {
      await simulate(seed)
      return { report: null, failure: null }
    } catch (error) {
      return { report: null, failure: { rule: 'an invariant', description: error instanceof Error ? error.message : String(error) } }
    }
  }
}

async function loadClusterSimulation() {
  const { runSeed, describeFailure } = await loadRunner(dist, workload)
  return async (seed) => {
    const { report, failure } = await runSeed(seed, { overrides: { quorum, workload } })
    return { report, failure: failure === null ? null : { rule: failure.rule, description: describeFailure(failure) } }
  }
}

const run = await (quorum === undefined ? loadCoreSimulation() : loadClusterSimulation())

async function runAndReport(seed) {
  const before = process.cpuUsage()
  const result = await run(seed)
  const { user, system } = process.cpuUsage(before)
  process.send({ seed, cpuMs: (user + system) / 1000, ...result })
}

process.on('message', (seed) => void runAndReport(seed))
process.send('loaded')
