// @tier integration
// @needs only-cpu
// @seconds 6
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../../campaign/run-seed.ts'
import type { QueueRunOptions } from './options.ts'
import { runSeed } from './run-seed.ts'

async function digestOf(seed: number, overrides: Partial<QueueRunOptions>): Promise<string | undefined> {
  const { report, failure } = await runSeed(seed, { overrides })
  if (failure !== null) assert.fail(describeFailure(failure))
  assert.ok((report?.outcomes?.get('attempts') ?? 0) > 0)
  return report?.digest
}

test('a queue stays whole through switches of sites and a restore', async () => {
  await digestOf(1, { steps: ['promotion', 'failover', 'redirect', 'restore'] })
})

test('deploys, leader moves, resets and busy handlers cost no attempt', async () => {
  await digestOf(2, { steps: ['brokerRestart', 'deploy', 'reset', 'busyHandlers'], workers: 1, concurrency: 12 })
})

test('unclean elections from A to B and back delete no unfinished job, and a seed determines every byte', async () => {
  const run = () => digestOf(3, { steps: ['uncleanReturn'] })
  assert.equal(await run(), await run())
})
