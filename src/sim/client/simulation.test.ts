// @tier integration, full
// @needs only-cpu
// @seconds 16
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runSeed, type SeedOptions } from '../campaign/run-seed.ts'
import { describeFailure } from '../scenario/seed-result.ts'
import { type ApplicationOptions, drawApplications } from './options.ts'

const furtherSeeds = Number(process.env['ODRADEK_SEEDS'] ?? 0) / 10
const everyRole: ApplicationOptions = {
  ...drawApplications(1),
  senders: 1,
  hasTransactor: true,
  groupMembers: 2,
  pipelineInstances: 2,
  hasReader: true,
  hasDeadLetters: true,
  failureProbability: 0.15,
  uptimeMs: 3_000,
  features: {},
  brokers: null,
  transientTopic: null,
}
const small = { nodes: 3, partitions: 2, hasBoundarySettings: false, healsInTwoSteps: false, faultsMs: 4_000 }

async function reportOf(seed: number, { overrides, ...rest }: SeedOptions) {
  const { report, failure } = await runSeed(seed, { ...rest, overrides: { workload: 'client', ...overrides } })
  if (failure !== null) assert.fail(describeFailure(failure))
  assert.ok(report !== null && report.acknowledged > 0)
  return report
}

test('applications on the client survive faults, with the same digest in two runs', async () => {
  const overrides = { ...small, applications: everyRole }
  const { outcomes, digest } = await reportOf(1, { overrides })
  for (const name of ['records reported as not stored', 'failed handlers', 'dead letters', 'records copied exactly once'])
    assert.ok((outcomes.get(name) ?? 0) > 0, name)
  assert.equal((await reportOf(1, { overrides })).digest, digest)
})

test('a group whose members only join and close handles no record twice', async () => {
  const roles = { hasTransactor: false, pipelineInstances: 0, hasReader: false }
  const applications = { ...everyRole, ...roles, uptimeMs: 1_000, disruptions: ['close'] } as const
  const { outcomes } = await reportOf(2, { overrides: { ...small, quorum: 'zookeeper', hasAdmin: false, applications }, plan: [] })
  assert.ok((outcomes.get('application closes') ?? 0) > 0)
  assert.equal(outcomes.get('records handled again'), 0)
})

test('classic groups survive faults with every option', async () => {
  const limits = { concurrency: 1, batchSize: 2 }
  const features = { isStatic: true, hasPattern: true, hasRacks: true, hasCallbacks: true, seeks: true, limits }
  const applications = { ...everyRole, groupProtocol: 'classic', failureProbability: 0.05, features } as const
  const { outcomes } = await reportOf(1, { overrides: { ...small, applications } })
  for (const name of ['classic joins', 'seeks', 'starts from a database', 'records copied exactly once'])
    assert.ok((outcomes.get(name) ?? 0) > 0, name)
})

test('applications on Kafka 2.8 survive faults and a recreated topic', async () => {
  const changes = { brokers: { name: 'kafka-2.8' }, transientTopic: 'recreated' } as const
  const applications = { ...everyRole, ...changes, groupProtocol: 'classic', failureProbability: 0.05 } as const
  const { outcomes } = await reportOf(1, { overrides: { ...small, applications } })
  for (const name of ['topics recreated during faults', 'resets in recreated topics', 'records copied exactly once'])
    assert.ok((outcomes.get(name) ?? 0) > 0, name)
})

for (const groupProtocol of ['consumer', 'classic'] as const)
  test(`members that save their offsets in onRevoke handle no record twice (${groupProtocol})`, async () => {
    const roles = { hasTransactor: false, pipelineInstances: 0, hasReader: false, failureProbability: 0, features: { hasCallbacks: true } }
    const applications = { ...everyRole, ...roles, groupProtocol, uptimeMs: 1_000, disruptions: ['close'] } as const
    const { outcomes } = await reportOf(2, { overrides: { ...small, hasAdmin: false, applications }, plan: [] })
    assert.ok((outcomes.get('starts from a database') ?? 0) > small.partitions)
    assert.equal(outcomes.get('partitions taken before onRevoke ended'), 0)
    assert.equal(outcomes.get('records handled again'), 0)
  })

for (let seed = 1; seed <= furtherSeeds; seed += 1) {
  const quorum = seed % 4 === 0 ? 'zookeeper' : 'kraft'
  const workload = seed % 3 === 0 ? 'client-classic' : 'client'
  test(`applications on the client survive faults (${workload}, ${quorum}, seed ${seed})`, async () => {
    await reportOf(seed, { overrides: { quorum, workload } })
  })
}
