// Estimates the throughput of larger clusters from the CPU costs in a results file of `npm run bench -- --only raw,partitions`.
//   node bench/sizing.mjs --results FILE
//   --hosts 3,30 --brokers 8     the cluster sizes, and the brokers on each host; a broker uses one core
//   --replicas 1000              partition replicas on each broker
//   --consumers 2                the consumer groups that read every record
//   --utilization 0.5            the share of its core that a broker may use
import { fileURLToPath } from 'node:url'
import { optionsOf } from '../scripts/lib/options.mjs'
import { figureText, table } from './report.mjs'
import { readResults, summaryOf } from './results.mjs'
import { replicas as replicationFactor } from './subject.mjs'

/** @typedef {{ hosts: number, brokers: number, replicas: number, consumers: number, utilization: number }} Deployment */
/** @typedef {{ produceMsPerMB: number, fetchMsPerMB: number, brokerCores: number, replicaCores: number }} Costs the last two are idle costs */

const loads = [
  { name: 'partitions', title: '16 KB batches, 1,000 partitions' },
  { name: 'raw-16k', title: '16 KB batches, 6 partitions' },
  { name: 'raw-128k', title: '128 KB batches, 6 partitions' },
]

/** @param {import('./results.mjs').Results} results @param {string} load the name of a produce case @returns {Costs} */
export function costsOf(results, load) {
  const figure = (/** @type {string} */ name, /** @type {string[]} */ ...path) => {
    const summary = summaryOf(results, name, 'odradek', path)
    if (summary === null)
      throw new Error(`the results lack the case ${name} for odradek; add it with npm run bench -- --only ${name} --json FILE`)
    return summary.median
  }
  const [empty, idle] = [figure('partitions', 'emptyPercent') / 100, figure('partitions', 'idlePercent') / 100]
  return {
    produceMsPerMB: figure(load, 'brokers', 'cpuMsPerMB'),
    fetchMsPerMB: figure('raw-fetch', 'brokers', 'cpuMsPerMB'),
    brokerCores: empty / replicationFactor,
    replicaCores: Math.max(0, idle - empty) / figure('partitions', 'replicas'),
  }
}

/** The produced MB/s that use up the CPU budget, and the resulting MB/s on each host. @param {Costs} costs @param {Deployment} deployment */
export function estimate(costs, { hosts, brokers, replicas, consumers, utilization }) {
  const coresPerBroker = Math.max(0, utilization - costs.brokerCores - replicas * costs.replicaCores)
  // The produce cost already includes all replicas
  const produced = (1000 * hosts * brokers * coresPerBroker) / (costs.produceMsPerMB + consumers * costs.fetchMsPerMB)
  return {
    produced,
    diskPerHost: (replicationFactor * produced) / hosts,
    sentPerHost: ((replicationFactor - 1 + consumers) * produced) / hosts,
  }
}

function main() {
  const defaults = { results: '', hosts: '3,30', brokers: '8', replicas: '1000', consumers: '2', utilization: '0.5' }
  const values = optionsOf(Object.fromEntries(Object.entries(defaults).map(([name, text]) => [name, { type: 'string', default: text }])))
  const numberOf = (/** @type {string} */ name, text = values[name], least = 0) => {
    if (!(Number(text) >= least)) throw new Error(`--${name} must be a number of at least ${least}`)
    return Number(text)
  }
  if (values.results === '') throw new Error('--results must name a results file of npm run bench')
  const results = readResults(values.results)
  const given = Object.fromEntries(['brokers', 'replicas', 'consumers', 'utilization'].map((name) => [name, numberOf(name)]))
  const sizes = values.hosts.split(',').map((text) => numberOf('hosts', text, replicationFactor))
  const rows = loads.map(({ name, title }) => {
    const costs = costsOf(results, name)
    const estimates = sizes.map((hosts) => estimate(costs, { ...given, hosts }))
    const rates = [...estimates.map(({ produced }) => produced), estimates[0].diskPerHost, estimates[0].sentPerHost]
    return [title, `${figureText(costs.produceMsPerMB)} ms`, ...rates.map((rate) => `${figureText(rate)} MB/s`)]
  })
  const { fetchMsPerMB, brokerCores, replicaCores } = costsOf(results, 'partitions')
  const head = ['Load', 'CPU per produced MB', ...sizes.map((hosts) => `${hosts} hosts`), 'Disk writes per host', 'Network out per host']
  console.log(table(head, rows).join('\n'))
  console.log(`\nA fetched MB costs ${figureText(fetchMsPerMB)} ms. An idle broker uses ${figureText(100 * brokerCores)} % of a core,`)
  console.log(`and 1,000 idle replicas add ${figureText(100_000 * replicaCores)} %.`)
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    main()
  } catch (error) {
    console.error(error instanceof Error ? error.message : String(error))
    process.exitCode = 1
  }
}
