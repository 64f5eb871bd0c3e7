// @tier integration
// @needs only-cpu
// @seconds 20
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../scenario/seed-result.ts'
import type { CombinedOptions } from './options.ts'
import { runSeed } from './run-seed.ts'

async function reportOf(overrides: Partial<CombinedOptions>) {
  const { report, failure } = await runSeed(1, { overrides: { brokers: 3, repeatsSettings: false, backups: null, ...overrides } })
  if (failure !== null) assert.fail(describeFailure(failure))
  assert.ok(report !== null && report.commits > 0)
  return report
}

function assertOutcomes(outcomes: ReadonlyMap<string, number>, names: readonly string[]): void {
  assert.deepEqual(
    names.filter((it) => !outcomes.has(it)),
    [],
  )
}

test('replicas agree after absences that outlast tombstones, markers, retention and local segments', async () => {
  // Whether one absence meets every kind of removal depends on the timing.
  const { outcomes } = await reportOf({ steps: ['changes', 'absence', 'reassignment', 'absence', 'absence'], changes: [] })
  assertOutcomes(outcomes, [
    'tombstones of user topics removed during an absence',
    'tombstones of internal topics removed during an absence',
    'markers of user topics removed during an absence',
    'absent replicas overtaken by retention',
    'absent replicas overtaken by tiering',
    'reassigned partitions',
    'deleted groups',
    'deleted subjects',
  ])
})

test('a recovery that loses settings and a failover removes no record, and a seed determines every byte', async () => {
  const overrides = {
    quorum: 'zookeeper',
    steps: ['backup', 'changes', 'olderMetadata'],
    changes: ['tiering', 'retention', 'cleanupPolicy', 'failover'],
  } as const
  const { outcomes, digest } = await reportOf(overrides)
  const lost = ['remote.storage.enable', 'retention.ms', 'cleanup.policy', 'a failover'].map((it) => `recoveries that lost ${it}`)
  assertOutcomes(outcomes, ['metadata recoveries', ...lost])
  assert.equal((await reportOf(overrides)).digest, digest)
})
