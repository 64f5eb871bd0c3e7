// @tier integration
// @needs only-cpu
// @seconds 20
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../../scenario/seed-result.ts'
import type { CombinedOptions } from '../options.ts'
import { runSeed } from '../run-seed.ts'
import { type BackupOptions, drawBackups } from './options.ts'

async function reportOf(seed: number, overrides: Partial<CombinedOptions>, changes: Partial<BackupOptions>) {
  const backups = { ...drawBackups(seed, true), pauseMsMax: 200, ...changes }
  const { report, failure } = await runSeed(seed, { overrides: { workload: 'backups', brokers: 3, backups, ...overrides } })
  if (failure !== null) assert.fail(describeFailure(failure))
  assert.ok((report?.outcomes.get('restored transfers') ?? 0) > 0)
  return report
}

test('backups that are taken during faults restore to consistent clusters', async () => {
  const rounds = ['single', 'twice', 'interrupted', 'besidePrune'] as const
  const changes = { rounds, keepLast: 100, prefersFaults: true, isTellerVersion2: false, isAccountantVersion2: true }
  // In a rare seed, every run that meets a fault fails or has omissions.
  for (const seed of [1, 2, 3]) {
    const report = await reportOf(seed, { steps: ['nodeFault', 'absence'] }, changes)
    if (report?.outcomes.has('restores of a backup from a fault') === true) return
  }
  assert.fail('no backup that was taken during a fault has been restored')
})

test('backups restore over ZooKeeper, and a seed determines every byte', async () => {
  const rounds = ['single', 'besidePrune'] as const
  const changes = { rounds, keepLast: 2, earlierRestores: 0, isTellerVersion2: true, isAccountantVersion2: false }
  const run = () => reportOf(2, { quorum: 'zookeeper', steps: ['nodeFault'] }, changes)
  assert.equal((await run())?.digest, (await run())?.digest)
})
