// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { costsOf, estimate } from '../../../bench/sizing.mjs'
import { measurement, resultsOf } from './sample-results.mjs'

const results = resultsOf(
  measurement('partitions', 'odradek', 1, { details: { brokers: { cpuMsPerMB: 8 }, emptyPercent: 15, idlePercent: 30, replicas: 3000 } }),
  measurement('raw-fetch', 'odradek', 1, { details: { brokers: { cpuMsPerMB: 1 } } }),
)
const deployment = { hosts: 3, brokers: 2, replicas: 1000, consumers: 2, utilization: 0.6 }

test('the CPU that idle brokers and replicas leave is divided by the cost of writing and reading a MB', () => {
  // Six brokers have 0.6 - 0.05 - 0.05 cores each, and a MB costs 8 + 2 × 1 ms
  const { produced, diskPerHost, sentPerHost } = estimate(costsOf(results, 'partitions'), deployment)
  assert.deepEqual([produced, diskPerHost, sentPerHost].map(Math.round), [300, 300, 400])
  assert.equal(estimate(costsOf(results, 'partitions'), { ...deployment, replicas: 100_000 }).produced, 0)
})

test('a missing case is named', () => {
  assert.throws(() => costsOf(results, 'raw-16k'), /lack the case raw-16k/)
})
