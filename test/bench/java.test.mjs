import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { consumerFigures, endToEndFigures, payloads, producerFigures, producerPerf } from '../../bench/java.mjs'

/** Recorded output of Kafka's tools. @param {string} name */
const sample = (name) => readFileSync(new URL(`samples/${name}.txt`, import.meta.url), 'utf8')

test('the steady-state summary of ProducerPerformance is used', () => {
  assert.deepEqual(producerFigures(sample('producer-perf-warm-up')), {
    records: 4500,
    recordsPerSecond: 7120.253165,
    latency: { p50: 341, p99: 447, p999: 450, max: 450 },
  })
})

test('without a warm-up, the only summary is used and progress lines are ignored', () => {
  const latency = { p50: 139, p99: 224, p999: 224, max: 597 }
  assert.deepEqual(producerFigures(sample('producer-perf')), { records: 20_000, recordsPerSecond: 20_242.91498, latency })
})

test('the fetch rate of ConsumerPerformance is used', () => {
  assert.deepEqual(consumerFigures(sample('consumer-perf')), { records: 20_444, recordsPerSecond: 176_241.3793 })
})

test('the average and the percentiles of EndToEndLatency are parsed', () => {
  assert.deepEqual(endToEndFigures(sample('end-to-end')), { average: 9.7263, latency: { p50: 7, p99: 89, p999: 89 } })
})

test('output without figures causes an error that quotes the output', () => {
  assert.throws(() => producerFigures('Exception in thread'), /no summary: Exception in thread/)
  assert.throws(() => consumerFigures('start.time, end.time\n'), /no figures/)
  assert.throws(() => endToEndFigures(''), /no figures/)
})

test("ProducerPerformance gets acks=all and the case's settings", () => {
  const given = { bootstrap: 'h:1', topic: 't', records: 11, warmUp: 1, payloadFile: '/f', throughput: -1, properties: ['linger.ms=10'] }
  const args = producerPerf(given)
  assert.deepEqual(args.slice(args.indexOf('--command-property')), [
    '--command-property',
    'bootstrap.servers=h:1',
    'acks=all',
    'linger.ms=10',
  ])
  assert.equal(args[args.indexOf('--warmup-records') + 1], '1')
})

test('the payload file has lines of random letters of the requested size', () => {
  const lines = readFileSync(payloads(7), 'latin1').split('\n')
  assert.equal(lines.pop(), '')
  assert.ok(lines.length >= 10_000 && lines.every((line) => /^[A-Z]{7}$/.test(line)))
  assert.ok(new Set(lines).size > 9_000)
})
