// Measures the cost of metrics on three Odradek brokers. It needs an idle machine.
//   node bench/metrics.mjs --case scrape         the duration of GET /metrics on a broker with --partitions 1000 replicas
//   node bench/metrics.mjs --case throughput     produce throughput without the HTTP listener, and with every node scraped
//   --rounds 5 --seconds 6 --batch-bytes 16000 --scrape-every-ms 1000     for the throughput case; each measurement has a new cluster
//   --modes off                                  only without the listener; with ODRADEK_DIST, this measures another build
// A broker counts requests and bytes in both modes, so only a build without metrics shows the cost of counting.
import { setTimeout as sleep } from 'node:timers/promises'
import { optionsOf } from '../scripts/lib/options.mjs'
import { startCluster } from '../test/rig/cluster.mjs'
import { generate } from './generator/generator.mjs'
import { properties, Subject } from './subject.mjs'

const warmUpScrapes = 10
const measuredScrapes = 50
const scrapePauseMs = 100

const values = optionsOf({
  case: { type: 'string', default: 'scrape' },
  partitions: { type: 'string', default: '1000' },
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '6' },
  'batch-bytes': { type: 'string', default: '16000' },
  'scrape-every-ms': { type: 'string', default: '1000' },
  modes: { type: 'string', default: 'off,scraped' },
})

/** @param {readonly number[]} figures */
const medianOf = (figures) => figures.toSorted((a, b) => a - b)[figures.length >> 1] ?? NaN

/** @param {readonly number[]} figures @param {string} unit */
const summaryOf = (figures, unit) =>
  `median ${medianOf(figures).toFixed(1)} ${unit} (${Math.min(...figures).toFixed(1)} to ${Math.max(...figures).toFixed(1)})`

/** @param {{ httpUrl: string }} node */
async function scrape({ httpUrl }) {
  const response = await fetch(`${httpUrl}/metrics`)
  if (!response.ok) throw new Error(`GET /metrics returned status ${response.status}`)
  return response.text()
}

/** @template T @param {boolean} http @param {(subject: Subject) => Promise<T>} measure */
async function withCluster(http, measure) {
  const cluster = await startCluster({ kind: 'odradek', properties, http })
  try {
    return await measure(new Subject('odradek', cluster))
  } finally {
    await cluster.stop()
  }
}

/** @param {Subject} subject */
async function measureScrapes(subject) {
  await subject.topic(Number(values.partitions))
  const times = []
  let text = ''
  for (let count = 0; count < warmUpScrapes + measuredScrapes; count += 1) {
    await sleep(scrapePauseMs)
    const startedAt = performance.now()
    text = await scrape(subject.cluster.node(1))
    if (count >= warmUpScrapes) times.push(performance.now() - startedAt)
  }
  const series = text.match(/^\w/gm)?.length
  process.stdout.write(`${values.partitions} partitions, ${series} series, ${text.length} bytes: ${summaryOf(times, 'ms')}\n`)
}

/** Returns MB/s. @param {Subject} subject @param {boolean} isScraped */
async function measureThroughput(subject, isScraped) {
  const topic = await subject.topic(6)
  const scrapeAll = () => Promise.all(subject.cluster.nodes.map(scrape))
  if (isScraped) await scrapeAll()
  const timer = isScraped ? setInterval(() => void scrapeAll(), Number(values['scrape-every-ms'])) : undefined
  const { bytes, seconds } = await generate({
    kind: 'produce',
    topic,
    leaders: await subject.leaders(topic),
    connections: 3,
    window: 5,
    content: { batchBytes: Number(values['batch-bytes']), recordSize: 100, codec: 'none' },
    idempotent: false,
    ratePerSecond: 0,
    warmUpSeconds: 3,
    seconds: Number(values.seconds),
    bytesMax: 4e9,
  })
  clearInterval(timer)
  // Lets a running scrape finish before the nodes stop.
  if (isScraped) await scrapeAll()
  return bytes / 1e6 / seconds
}

async function compareThroughput() {
  const results = new Map(values.modes.split(',').map((mode) => [mode, /** @type {number[]} */ ([])]))
  if ([...results.keys()].some((mode) => mode !== 'off' && mode !== 'scraped')) throw new Error('--modes takes off, scraped or both')
  for (let round = 0; round < Number(values.rounds); round += 1) {
    for (const [mode, rates] of round % 2 === 0 ? results : [...results].toReversed())
      rates.push(await withCluster(mode === 'scraped', (subject) => measureThroughput(subject, mode === 'scraped')))
  }
  for (const [mode, rates] of results) process.stdout.write(`${mode}: ${summaryOf(rates, 'MB/s')}\n`)
  const ratio = medianOf(results.get('scraped') ?? []) / medianOf(results.get('off') ?? [])
  if (results.size === 2) process.stdout.write(`scraping costs ${((1 - ratio) * 100).toFixed(1)} % of throughput\n`)
}

if (values.case === 'scrape') await withCluster(true, measureScrapes)
else if (values.case === 'throughput') await compareThroughput()
else throw new Error('--case must be scrape or throughput')
process.exit(0)
