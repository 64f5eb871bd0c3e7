// A campaign worker (scripts/lib/sim-campaign.mjs): runs each seed that its parent sends, and sends back the result.
import { loadRunner } from './sim-campaign.mjs'

const [dist, quorum, workload] = process.argv.slice(2)
const { runSeed, describeFailure } = await loadRunner(dist, workload)

async function runAndReport(seed) {
  const { report, failure } = await runSeed(seed, { overrides: { quorum, workload } })
  process.send({ seed, report, failure: failure === null ? null : { rule: failure.rule, description: describeFailure(failure) } })
}

process.on('message', (seed) => void runAndReport(seed))
