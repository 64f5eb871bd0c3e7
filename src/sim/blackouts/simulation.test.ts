// @tier integration
// @needs only-cpu
// @seconds 20
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeFailure } from '../scenario/seed-result.ts'
import type { Blackout, BlackoutsOptions } from './options.ts'
import { runSeed } from './run-seed.ts'

/** Whether a fault takes effect depends on the timing, so a scenario may need several seeds. */
const seedsMax = 12
const plain: Blackout = { before: [], after: [], staggerMsMax: 0, repeats: false, lastHost: 'soon' }
const cluster: Partial<BlackoutsOptions> = {
  brokers: 3,
  badNode: 3,
  logDirs: 1,
  setting: 'static',
  startsDurable: true,
  journalBytes: 262_144,
  deletesRecords: false,
}
const single: Partial<BlackoutsOptions> = { brokers: 1, badNode: null }

interface Scenario {
  readonly options: Partial<BlackoutsOptions>
  readonly blackouts: readonly Partial<Blackout>[]
  readonly outcomes: readonly string[]
  /** For an outcome that few seeds have. */
  readonly seedsMax?: number
}

async function reportOf(seed: number, { options, blackouts }: Omit<Scenario, 'outcomes'>) {
  const { report, failure } = await runSeed(seed, {
    overrides: { ...cluster, ...options, blackouts: blackouts.map((it) => ({ ...plain, ...it })) },
  })
  if (failure !== null) assert.fail(describeFailure(failure))
  assert.ok(report !== null && report.acknowledged > 0)
  return report
}

const scenarios: Record<string, Scenario> = {
  'a disk that lies or has damaged tails loses no record': {
    options: {},
    blackouts: [
      { before: ['lyingDisk'] },
      { before: ['lyingDisk'], after: ['segmentTail'], repeats: true },
      { after: ['journalTail', 'segmentTail'], lastHost: 'late' },
    ],
    outcomes: ['lying disks', 'damaged journal tails', 'damaged segment tails', 'blackouts during a recovery', 'late hosts'],
  },
  'durable topics serve without a host, and keep their deletions': {
    options: { quorum: 'zookeeper', deletesRecords: true },
    blackouts: [{ before: ['staleReplica'], lastHost: 'veryLate' }, { lastHost: 'never' }],
    outcomes: ['stale replicas', 'very late hosts', 'lost hosts', 'durable deletions'],
  },
  'the longest log leads after changes of the properties': {
    options: {},
    blackouts: [{ before: ['durabilityChange'] }, { after: ['durabilityChange'] }],
    outcomes: ['rolling changes before a blackout', 'static changes after a blackout', 'unflushed records destroyed'],
  },
  'the longest log leads after dynamic changes': {
    options: { quorum: 'zookeeper', setting: 'cluster' },
    blackouts: [{ before: ['durabilityChange'], after: ['durabilityChange'] }],
    outcomes: ['dynamic changes before a blackout', 'dynamic changes after a blackout'],
  },
  'records that a shorter log with a corrupt epoch displaces are set aside': {
    options: { startsDurable: false },
    blackouts: [{ before: ['staleReplica'], after: ['unissuedEpoch'] }],
    outcomes: ['unissued epochs', 'records set aside or left on a lost host'],
    seedsMax: 120,
  },
  "followers catch up after the runbook's remedy for a leader with the only, corrupt copy": {
    options: { quorum: 'kraft', startsDurable: false, hasSmallSegments: false, checkpointMs: 5_000 },
    blackouts: [{ before: ['staleReplica'], after: ['segmentTail'] }],
    outcomes: ['deletions of corrupt records'],
    seedsMax: 120,
  },
  'a restart does not trust the pages of a failed fsync': {
    options: { ...single, journalBytes: 0 },
    blackouts: [{ before: ['failedFsync', 'failedFsync', 'failedFsync'] }],
    outcomes: ['fsyncs that failed with EIO', 'fsyncs that failed with ENOSPC'],
  },
  'a journal that is full, missing or left behind loses no record': {
    options: { ...single, logDirs: 2, journalBytes: 16_384 },
    blackouts: [{ before: ['fullJournal'], after: ['missingJournal'] }, { after: ['movedPartitions'] }],
    outcomes: ['full journals', 'missing journals', 'moved partitions'],
  },
}

for (const [name, scenario] of Object.entries(scenarios))
  test(name, async () => {
    const missing = new Set(scenario.outcomes)
    for (let seed = 1; seed <= (scenario.seedsMax ?? seedsMax) && missing.size > 0; seed += 1)
      for (const outcome of (await reportOf(seed, scenario)).outcomes.keys()) missing.delete(outcome)
    assert.deepEqual([...missing], [])
  })

test('a log with an impossible epoch needs an operator only if its topic is not durable', async () => {
  const options = { journalBytes: 0 }
  const durable = await reportOf(1, { options, blackouts: [{ after: ['impossibleEpoch'] }] })
  assert.ok(durable.outcomes.has('impossible epochs'))
  assert.ok(!durable.outcomes.has('manual elections'))
  // The records were fsynced, so the manual election loses none.
  const noLongerDurable = await reportOf(1, { options, blackouts: [{ after: ['impossibleEpoch', 'durabilityChange'] }] })
  assert.ok(noLongerDurable.outcomes.has('manual elections'))
})

test('transactions commit, and a seed determines every byte', async () => {
  const scenario = { options: {}, blackouts: [{ before: ['lyingDisk', 'failedFsync'] }] } as const
  const { commits, digest } = await reportOf(1, scenario)
  assert.ok(commits > 0)
  assert.equal((await reportOf(1, scenario)).digest, digest)
})
