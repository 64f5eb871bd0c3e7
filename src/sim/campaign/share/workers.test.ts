// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../../scenario/seed-result.ts'
import { runSeed } from '../run-seed.ts'
import { drawShare, withoutQueueFeatures } from './options.ts'

test('workers that only start and close lose no lock, and use an attempt only for a job that has run', async () => {
  const workers = { consumers: 0, workers: 2, concurrency: 20, uptimeMs: 2_000, disruptions: ['close'] } as const
  const queue = { ...withoutQueueFeatures, ...workers, backoffMs: 100, backoffMsMax: 300, deliveryDelayMs: 200, finishedRetentionMs: 0 }
  const share = { ...drawShare(1), ...queue, failureProbability: 0.3, createsDeadLetterTopicLate: false }
  const cluster = {
    nodes: 3,
    partitions: 1,
    hasAdmin: false,
    hasBoundarySettings: false,
    healsInTwoSteps: false,
    faultsMs: 5_000,
    jitterMs: 0,
    diskDelayMs: 0,
  }
  const { report, failure } = await runSeed(1, { overrides: { ...cluster, workload: 'share', share }, plan: [] })
  if (failure !== null) assert.fail(describeFailure(failure))
  const countOf = (name: string): number => report?.outcomes.get(name) ?? 0
  for (const name of ['handlers that outlasted a lock duration', 'back-offs', 'dead letters', 'deleted records'])
    assert.ok(countOf(name) > 0, name)
  for (const name of ['lost locks', 'unconfirmed acknowledgements', 'attempts that no client saw']) assert.equal(countOf(name), 0, name)
})
