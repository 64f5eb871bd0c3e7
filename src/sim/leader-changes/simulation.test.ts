// @tier integration
// @needs only-cpu
// @seconds 12
// @always lost records
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure, type SeedResult } from '../scenario/seed-result.ts'
import { runSeed as runPlannedWork } from './planned-work.ts'
import { runSeed as runStalledDisks } from './stalled-disks.ts'

function check({ report, failure }: SeedResult): void {
  if (failure !== null) assert.fail(describeFailure(failure))
  assert.ok((report?.acknowledged ?? 0) > 0)
}

test('moving a sole replica below min.insync.replicas loses no record with acks=1, and refuses no write with acks=all', async () => {
  check(await runPlannedWork(1, { overrides: { steps: ['move', 'move', 'move'], replicationFactor: 1, minIsr: 2 } }))
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: no planned change of the leader loses a record with acks=1`, async () => {
    const steps = ['drain', 'maintenance', 'removeLeader', 'cancel', 'move', 'restart', 'hastyRestart'] as const
    check(await runPlannedWork(2, { overrides: { quorum, steps, replicationFactor: 2, minIsr: 2, replicationDelayMs: 25 } }))
  })
}

for (const fault of ['several', 'afterDemotion'] as const) {
  test(`writes resume after disks have stalled (${fault})`, async () => {
    check(await runStalledDisks(1, { overrides: { fault, nodes: 4, replicationFactor: 3, minIsr: 2 } }))
  })
}
