// @tier integration
// @always lost records
// @seconds 35
// Corrupts files of a running, a stopped and a killed node. `node test/log/rot.mjs` runs thousands of corruptions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { underTest } from '../rig/cluster.mjs'
import { runCampaign } from './rot.mjs'

test(
  'corrupt files on one replica are never served, lose no records, and are repaired',
  { skip: underTest === 'kafka' && 'Kafka serves corrupt data' },
  async (t) => {
    const report = await runCampaign({
      corruptions: 45,
      seed: 7,
      partitions: 15,
      scrubIntervalMs: 2000,
      print: (line) => t.diagnostic(line),
    })
    assert.deepEqual(report.problems, [])
    assert.ok(report.corruptions >= 30)
  },
)
