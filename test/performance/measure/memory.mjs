// Looks for leaks: tracks the resident memory and open files of three nodes while 5,000 records of 1 KiB per second are produced and
// consumed.
//   node test/performance/measure/memory.mjs [--minutes 60] [--warm-up 40] [--dir DIRECTORY] [--collect]      needs about 500 MB of disk per node
// By default the nodes are not instrumented, so the figures are those an operator sees. Every five minutes it prints the median resident
// and anonymous memory; the difference is the mapped executable, which the kernel pages in and out. The warm-up is long because V8 keeps
// compiling code that runs only every few seconds.
// If memory grows, --collect distinguishes garbage from a leak: it collects garbage in all threads every minute and reports the live memory
// instead.
import { readdirSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { generate } from '../../../bench/generator/generator.mjs'
import { Subject } from '../../../bench/subject.mjs'
import { median } from '../../../bench/results.mjs'
import { requireNoErrors } from '../../../bench/workload-helpers.mjs'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { sampleHeap, enableHeapSampling } from './heap.mjs'

const spanMinutes = 5
const requestsPerSecond = 500
const content = { batchBytes: 10_600, recordSize: 1024, codec: 'none' }
const limits = { maxWaitMs: 500, maxBytes: 52_428_800, partitionMaxBytes: 1_048_576 }
const topicSettings = { 'segment.bytes': 16_000_000, 'retention.bytes': 32_000_000 }

/** The slope of the least-squares line. @param {readonly (readonly [number, number])[]} points */
function slopeOf(points) {
  const mean = (/** @type {0 | 1} */ at) => points.reduce((sum, point) => sum + point[at], 0) / points.length
  const [x, y] = [mean(0), mean(1)]
  const covered = points.reduce((sum, [at]) => sum + (at - x) ** 2, 0)
  return points.reduce((sum, [at, value]) => sum + (at - x) * (value - y), 0) / covered
}

/** MiB by category. @typedef {Record<string, number>} Figures */

/** @param {import('../../rig/node.mjs').Node} node @returns {Promise<Figures>} */
async function afterCollection(node) {
  const { objects, buffers, heap } = await sampleHeap(node)
  return { objects: objects / 2 ** 20, buffers: buffers / 2 ** 20, 'outside the heaps': node.rssMiB() - heap / 2 ** 20 }
}

/** @param {import('../../rig/node.mjs').Node} node @returns {Promise<Figures>} */
async function fromOutside(node) {
  const anonymousKiB = /^RssAnon:\s*(\d+)/m.exec(await readFile(`/proc/${node.pid}/status`, 'utf8'))?.[1]
  return { resident: node.rssMiB(), anonymous: Number(anonymousKiB) / 1024 }
}

/**
 * Reduces several samples to one value per node and category.
 * @param {Figures[][]} samples @param {(series: number[]) => number} summary @returns {Figures[]}
 */
function summarized(samples, summary) {
  return samples[0].map((figures, node) =>
    Object.fromEntries(Object.keys(figures).map((name) => [name, summary(samples.map((sample) => sample[node][name]))])),
  )
}

/** @param {Figures[]} nodes */
const listed = (nodes) =>
  Object.keys(nodes[0])
    .map((name) => `${name} ${nodes.map((it) => it[name].toFixed(2)).join(', ')}`)
    .join('; ')

const values = optionsOf({
  minutes: { type: 'string', default: '60' },
  'warm-up': { type: 'string', default: '40' },
  dir: { type: 'string' },
  collect: { type: 'boolean', default: false },
})
const { figuresOf, everyMs } = values.collect ? { figuresOf: afterCollection, everyMs: 60_000 } : { figuresOf: fromOutside, everyMs: 5_000 }
const warmUpSpans = Math.ceil(Number(values['warm-up']) / spanMinutes)
const spans = Math.ceil(Number(values.minutes) / spanMinutes) + warmUpSpans
/** The load runs slightly longer than the sampling. */
const seconds = spans * spanMinutes * 60 + 20
const properties = { 'log.retention.check.interval.ms': 10_000, 'log.segment.delete.delay.ms': 1_000 }
const cluster = await startCluster({
  kind: 'odradek',
  properties,
  ...(values.collect ? { prepare: enableHeapSampling } : {}),
  ...(values.dir === undefined ? {} : { dir: values.dir }),
})
try {
  const subject = new Subject('odradek', cluster)
  const topic = await subject.topic(6, 'steady', topicSettings)
  const leaders = await subject.leaders(topic)
  const common = { topic, leaders, connections: 3, warmUpSeconds: 0, seconds }
  const load = Promise.all([
    generate({
      ...common,
      kind: 'produce',
      window: 5,
      content,
      idempotent: false,
      ratePerSecond: requestsPerSecond,
      bytesMax: Number.MAX_SAFE_INTEGER,
    }),
    generate({ ...common, kind: 'fetch', from: 'tail', limits }),
  ])
  const early = load.then(() => {
    throw new Error('the load generator stopped early')
  })
  early.catch(() => {})
  /** @type {Figures[][]} by span, then by node */
  const seen = []
  let until = performance.now()
  for (let span = 1; span <= spans; span += 1) {
    const samples = []
    while (samples.length * everyMs < spanMinutes * 60_000) {
      until += everyMs
      await Promise.race([sleep(Math.max(0, until - performance.now())), early])
      samples.push(await Promise.all(cluster.nodes.map(figuresOf)))
    }
    const usual = summarized(samples, median)
    const files = cluster.nodes.map(({ pid }) => readdirSync(`/proc/${pid}/fd`).length)
    process.stdout.write(
      `${span * spanMinutes} min, MiB: ${listed(usual)}; open files ${files.join(', ')}${span <= warmUpSpans ? ' (warm-up)' : ''}\n`,
    )
    if (span > warmUpSpans) seen.push(usual)
  }
  const [produced, fetched] = await load
  const slopes = summarized(seen, (series) => slopeOf(series.map((MiB, span) => [(span * spanMinutes) / 60, MiB])))
  process.stdout.write(`growth in MiB per hour: ${listed(slopes)}\n`)
  const { p50, p99, max } = requireNoErrors(produced).latency
  process.stdout.write(
    `${Math.round(produced.bytes / 1e6)} MB written, ${Math.round(requireNoErrors(fetched).bytes / 1e6)} MB read; produce latency p50 ${p50}, p99 ${p99}, max ${max} ms\n`,
  )
} finally {
  await cluster.stop()
}
process.exit(0)
