// A campaign worker (scripts/sim-campaign.mjs): runs each seed that its parent sends, and sends back the result.
import { pathToFileURL } from 'node:url'
import { join } from 'node:path'

const [dist, quorum, workload] = process.argv.slice(2)
const { runSeed, describeFailure } = await import(pathToFileURL(join(dist, 'sim', 'campaign', 'run-seed.js')).href)

async function runAndReport(seed) {
  const { report, failure } = await runSeed(seed, { overrides: { quorum, workload } })
  process.send({ seed, report, failure: failure === null ? null : { rule: failure.rule, description: describeFailure(failure) } })
}

process.on('message', (seed) => void runAndReport(seed))
