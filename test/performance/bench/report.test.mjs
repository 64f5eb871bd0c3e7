// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chart } from '../../../bench/chart.mjs'
import { figureText, report } from '../../../bench/report.mjs'
import { pageFileOf } from '../../../bench/run.mjs'
import { measurement, resultsOf } from './sample-results.mjs'

/** The table's rows, without its head. @param {string} page */
const rows = (page) =>
  page
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .slice(2)
const cpu = (/** @type {number} */ cpuMsPerMB) => ({ details: { brokers: { cpuMsPerMB } } })
const kills = (/** @type {number[]} */ ...outages) => ({ details: { kills: outages.map((ms) => ({ ms })) } })

test('a rate is better when higher, a cost when lower, and a lost case is marked', () => {
  const { page, svg } = report(resultsOf(measurement('raw-16k', 'kafka', 100, cpu(30)), measurement('raw-16k', 'odradek', 80, cpu(10))))
  assert.deepEqual(rows(page), [
    '| Produce 16 KB batches | 80 MB/s | 100 MB/s | **1.25 × worse** |',
    '| Broker CPU, producing 16 KB batches | 10 ms/MB | 30 ms/MB | 3.0 × better |',
  ])
  assert.match(page, /^Kafka 2 is ahead in: Produce 16 KB batches\.$/m)
  assert.match(svg, /<rect class="lost"[^]*<rect class="won"/)
})

test('another build is compared as Kafka is, with the median and range of its rounds', () => {
  const rounds = [10, 40, 20].map((value, at) => measurement('raw-16k', '/old/dist', value, { round: at + 1 }))
  const { page, svg } = report(resultsOf(measurement('raw-16k', 'bare', 90), ...rounds, measurement('raw-16k', 'odradek', 30)))
  assert.deepEqual(rows(page), ['| Produce 16 KB batches | 30 MB/s | 20 MB/s (10–40) | 90 MB/s | within the noise |'])
  assert.match(svg, /<path class="range" d="M[\d.]+ /)
})

test('no lead is claimed over a system that did as well during its warm-up', () => {
  const reportWith = (/** @type {number} */ value) => {
    const warmUp = { windows: [{ value: 20 }, { value }], seconds: 25, isCapped: false }
    return report(resultsOf(measurement('end-to-end-p99', 'odradek', 6), measurement('end-to-end-p99', 'kafka', 12, { warmUp })))
  }
  assert.match(rows(reportWith(5).page)[0], /\| within the noise \|$/)
  assert.doesNotMatch(reportWith(5).svg, /<rect/)
  assert.match(rows(reportWith(7).page)[0], /\| 2\.0 × better \|$/)
})

test('a failed case is named, and has no ratio and no bar', () => {
  const failed = measurement('failover', 'kafka', null, { why: 'not finished\nmore' })
  const { page, svg } = report(resultsOf(measurement('failover', 'odradek', 150, kills(100, 150, 400)), failed))
  assert.deepEqual(rows(page), ['| Write outage after kill -9 of the leader | 150 ms (100–400, 3 kills) | failed | – |'])
  assert.match(page, /^> Failed: failover, kafka, round 1: not finished$/m)
  assert.doesNotMatch(svg, /<rect/)
})

test('both configurations of Kafka are compared with the same kills of Odradek', () => {
  const kafka = [measurement('failover', 'kafka', 10_000, kills(10_000)), measurement('failover-tuned', 'kafka', 2000, kills(2000))]
  assert.deepEqual(rows(report(resultsOf(measurement('failover', 'odradek', 200, kills(200)), ...kafka)).page), [
    '| Write outage after kill -9 of the leader | 200 ms (1 kill) | 10,000 ms (1 kill) | 50 × better |',
    "| Write outage after kill -9, Kafka with Odradek's timeouts | 200 ms (1 kill) | 2,000 ms (1 kill) | 10 × better |",
  ])
})

test('the warm-up windows are listed, and a capped warm-up is marked beside its figure', () => {
  const warmUp = { windows: [{ value: 5 }, { value: 7 }], seconds: 25, isCapped: true }
  const { page } = report(resultsOf(measurement('raw-16k', 'kafka', 18, { warmUp })))
  assert.match(page, /^> The time limit ended the warm-up.*: raw-16k \(kafka\)\.$/m)
  assert.equal(rows(page)[0], '| Produce 16 KB batches | – | 18 MB/s (warm-up capped) | – |')
  assert.equal(rows(page).at(-1), '| Produce 16 KB batches | Kafka 2 | 25 s | 5; 7 MB/s | 18 MB/s |')
})

test('the report states the length of the windows and of the shared warm-up', () => {
  const { page } = report(resultsOf(measurement('lz4', 'kafka', 18, { windowSeconds: 6, sharedWarmUpSeconds: 210.4 })))
  assert.match(page, /in windows of 6 s\.\n.*Kafka 2 warmed up for 210 s\./)
})

test('only a disturbed or quick run has warnings', () => {
  const pageWith = (/** @type {object} */ rest) => report(resultsOf(measurement('raw-16k', 'odradek', 1, rest))).page
  assert.doesNotMatch(pageWith({ elections: 0, scale: 1, fileSystem: 'ext4' }), /^>/m)
  assert.match(pageWith({ strangers: 0.5 }), /^> Other processes .*: raw-16k \(odradek\)\.$/m)
  assert.match(pageWith({ idleCores: 1 }), /^> The idle cluster used more/m)
  assert.match(pageWith({ elections: 1 }), /^> A controller was elected/m)
  assert.match(pageWith({ fileSystem: 'tmpfs' }), /^> Data on tmpfs/m)
  assert.match(report({ ...resultsOf(), quick: true }).page, /^> This was a quick run/m)
})

test('an outage is in the table, but not in the chart', () => {
  const both = (name) => [measurement(name, 'odradek', 200), measurement(name, 'kafka', 400)]
  const { page, svg } = report(resultsOf(...both('failover'), ...both('raw-16k')))
  assert.match(page, /Write outage.*2\.0 × better/)
  assert.match(svg, /Produce 16 KB batches/)
  assert.doesNotMatch(svg, /outage/)
})

test('the chart draws ratios of 0.5 and 2 with equal length, and escapes titles', () => {
  const lines = [
    { title: 'a < b', better: 2 },
    { title: 'c', better: 0.5 },
  ]
  const svg = chart(lines, 'all & nothing')
  const lengths = [...svg.matchAll(/<rect [^>]* width="([\d.]+)"/g)].map(([, length]) => Number(length))
  assert.ok(Math.abs((lengths[0] ?? 0) - (lengths[1] ?? 1)) < 0.2, lengths.join())
  assert.ok(svg.includes('a &lt; b') && svg.includes('all &amp; nothing'))
})

test('figures have three significant digits', () => {
  assert.deepEqual([3_123_456.7, 123.4, 12.345, 0.012345, 0].map(figureText), ['3,120,000', '123', '12.3', '0.0123', '0'])
})

test('reports go to .build/bench, and a quick run does not overwrite a full report', () => {
  assert.match(pageFileOf({ quick: false }), /\.build.bench.benchmarks\.md$/)
  assert.match(pageFileOf({ quick: true }), /\.build.bench.quick\.md$/)
})
