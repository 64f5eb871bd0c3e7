// @tier integration, full
// @needs only-cpu
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Prng } from '../../base/prng.ts'
import { brokerConfigs, dynamicOnlyBrokerConfigs } from '../../config/broker-configs.ts'
import { type ConfigKey, intMax } from '../../config/config-key.ts'
import { groupConfigs, topicConfigs } from '../../config/topic-configs.ts'
import { runsAllVariants } from '../variants.ts'
import { clientApis } from './requests.ts'
import { runScenario, type Scenario, type Settings } from './scenario.ts'
import { boundaryValues, integerBoundaries, integerRange } from './settings.ts'

const numRuns = Number(process.env['ODRADEK_PROPERTY_RUNS'] ?? (runsAllVariants ? 30 : 10))
const seed = Number(process.env['ODRADEK_PROPERTY_SEED'] ?? 1)

const draws = fc.noShrink(fc.nat())

/** Rendezvous hashing: a new item changes only the draws that select it, so the other cases of a seed stay the same. */
function stableChoice<T extends { readonly name: string }>(items: readonly T[]): fc.Arbitrary<T> {
  const hashed = items.map((item) => ({ item, hash: createHash('sha256').update(item.name).digest().readUInt32BE() }))
  return draws.map((draw) => {
    const scored = hashed.map(({ item, hash }) => ({ item, score: new Prng((hash ^ draw) >>> 0).between(0, intMax) }))
    return scored.reduce((best, it) => (it.score > best.score ? it : best)).item
  })
}

function drawValue(key: ConfigKey, random: Prng): string {
  const range = integerRange(key)
  if (range === null || random.chance(0.8)) return random.pick(boundaryValues(key))
  const bits = (BigInt(random.uint32()) << 32n) | BigInt(random.uint32())
  return String(range.min + (bits % (range.max - range.min + 1n)))
}

function settingsOf(keys: Iterable<ConfigKey>, maxLength: number): fc.Arbitrary<Settings> {
  const drawable = [...keys].filter((key) => key.acted && boundaryValues(key).length > 0)
  // The value has its own seed, because keys differ in how many random numbers a value takes.
  const entry = fc.tuple(stableChoice(drawable), draws).map(([key, draw]) => [key.name, drawValue(key, new Prng(draw))] as const)
  return fc.array(entry, { maxLength, size: 'max' }).map((entries) => Object.fromEntries(entries))
}

/** All nodes get the same settings, but their ids must differ. */
const brokerKeys = [...brokerConfigs.values()].filter(({ name }) => !['node.id', 'broker.id', 'odradek.host.id'].includes(name))
const dynamicKeys = [...brokerKeys.filter(({ mode }) => mode === 'cluster-wide'), ...dynamicOnlyBrokerConfigs.values()]
const timestamps = fc.constantFrom(...integerBoundaries.filter((value) => BigInt.asIntN(64, value) === value))
/** Group and produce requests build on each other, so they are drawn more often than the others. */
const statefulApis = ['Produce', 'Fetch', 'JoinGroup', 'SyncGroup', 'ConsumerGroupHeartbeat', 'OffsetCommit']

const scenarios: fc.Arbitrary<Scenario> = fc.record({
  nodes: fc.constantFrom(1, 1, 1, 3),
  cleanupPolicy: fc.constantFrom('compact', 'delete', 'compact,delete'),
  broker: settingsOf(brokerKeys, 4),
  dynamicBroker: settingsOf(dynamicKeys, 3),
  topic: settingsOf(topicConfigs.values(), 6),
  alteredTopic: settingsOf(topicConfigs.values(), 3),
  group: settingsOf(groupConfigs.values(), 2),
  records: fc.array(
    fc.record({
      key: fc.constantFrom('a', 'b', 'c'),
      isTombstone: fc.boolean(),
      timestamp: fc.oneof({ weight: 5, arbitrary: fc.constant(null) }, { weight: 1, arbitrary: timestamps }),
    }),
    { minLength: 3, maxLength: 6 },
  ),
  requests: fc.array(
    fc.record({
      api: fc.oneof(
        stableChoice(clientApis).map(({ name }) => name),
        fc.constantFrom(...statefulApis),
      ),
      seed: draws,
    }),
    { maxLength: 50, size: 'max' },
  ),
  restart: fc.constantFrom('clean', 'kill'),
})

test('no valid setting or request field crashes a node, trips a contained error or loses a record', async () => {
  let acknowledged = 0
  const property = fc.property(fc.noBias(scenarios), async (scenario) => {
    const coverage = await runScenario(scenario)
    acknowledged += coverage?.acknowledged ?? 0
  })
  await fc.assert(property, { seed, numRuns })
  assert.ok(acknowledged > numRuns, `only ${acknowledged} records were acknowledged`)
})

const plain: Scenario = {
  nodes: 1,
  cleanupPolicy: 'compact',
  broker: {},
  dynamicBroker: {},
  topic: {},
  alteredTopic: {},
  group: {},
  records: ['a', 'a', 'b', 'c'].map((key, at) => ({ key, isTombstone: at === 1, timestamp: null })),
  requests: [],
  restart: 'kill',
}

test('a scenario reaches rolling, compaction, retention, scrubbing and the group coordinator', async () => {
  const coverage = await runScenario({ ...plain, cleanupPolicy: 'compact,delete', alteredTopic: { 'retention.ms': '1' } })
  for (const event of ['log-rolled', 'log-cleaned', 'segments-deleted', 'logs-scrubbed', 'coordinator-loaded'])
    assert.ok(coverage?.events.has(event), `the scenario did not reach ${event}`)
})

test('delete.retention.ms=2^63-1 keeps a tombstone on all replicas, also after a restart', async () => {
  const coverage = await runScenario({ ...plain, nodes: 3, topic: { 'delete.retention.ms': '9223372036854775807' } })
  assert.equal(coverage?.acknowledged, 8)
  assert.ok(coverage.events.has('log-cleaned'))
})

test('a session timeout of zero does not make the controller spin', async () => {
  await assert.doesNotReject(runScenario({ ...plain, broker: { 'broker.session.timeout.ms': '0' } }))
})

test('each topic setting works at its lowest and its highest value', async () => {
  for (const key of topicConfigs.values()) {
    const range = key.acted ? integerRange(key) : null
    for (const value of range === null ? [] : [range.min, range.max]) {
      const topic = { [key.name]: String(value) }
      await assert.doesNotReject(runScenario({ ...plain, cleanupPolicy: 'compact,delete', topic }), JSON.stringify(topic))
    }
  }
})
