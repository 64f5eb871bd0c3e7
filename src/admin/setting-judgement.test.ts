import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { BrokerLayers } from '../config/layers.ts'
import type { ResourceChanges } from '../network/client/configs.ts'
import { judgedKeys, judgeNewTopic, judgeSettings, type PartitionFacts } from './setting-judgement.ts'

type Values = Readonly<Record<string, string | number | undefined>>
const minIsr = 'min.insync.replicas'
const unclean = 'unclean.leader.election.enable'
const layer = (values: Values = {}) => new Map(Object.entries(values).flatMap(([key, it]) => (it === undefined ? [] : [[key, String(it)]])))

/** A target is a topic, a broker id, or empty for the cluster. Undefined deletes a key. */
function change(name: string, values: Values): ResourceChanges {
  const changes = Object.entries(values).map(([key, value]) =>
    value === undefined ? ({ name: key, operation: 'delete' } as const) : ({ name: key, operation: 'set', value: String(value) } as const),
  )
  return { type: /^\d*$/.test(name) ? 'broker' : 'topic', name, changes }
}

interface Cluster extends Partial<PartitionFacts> {
  readonly own?: Values
  readonly defaults?: Values
  /** The dynamic settings of broker 1. */
  readonly first?: Values
  readonly responding?: readonly number[]
}

function judge({ own, defaults, first, responding = [1, 2, 3], ...partition }: Cluster, ...changes: ResourceChanges[]) {
  const layersOf = (id: number): BrokerLayers => ({
    dynamicBroker: layer(id === 1 ? first : {}),
    dynamicDefault: layer(defaults),
    staticConfig: layer({ [minIsr]: 1, 'default.replication.factor': 1 }),
  })
  const partitions = [{ partition: 0, leader: 1, replicas: [1, 2, 3], isr: [1, 2, 3], ...partition }]
  const topics = [{ name: 't', config: layer(own), partitions }]
  return judgeSettings({ changes, brokers: new Map(responding.map((id) => [id, layersOf(id)])), topics })
}

const textOf = (cluster: Cluster, ...changes: ResourceChanges[]): string =>
  judge(cluster, ...changes)
    .map((it) => `${it.kind} ${it.resource.type} ${it.resource.name}: ${it.message}`)
    .join('\n')

test('a partition is named exactly if it accepts writes before the change, and not after it', () => {
  const values = [undefined, 1, 2, 3]
  const layers = values.flatMap((own) => values.flatMap((first) => values.map((shared) => ({ own, first, shared }))))
  for (const [replicas, isr] of [
    [[1], [1]],
    [[1, 2], [1]],
    [[1, 2, 3], [1]],
    [
      [1, 2, 3],
      [1, 2],
    ],
    [
      [1, 2, 3],
      [1, 2, 3],
    ],
  ] as const) {
    const accepts = ({ own, first, shared }: (typeof layers)[number]): boolean =>
      isr.length === replicas.length || isr.length >= (own ?? first ?? shared ?? 1)
    for (const before of layers)
      for (const after of layers.filter((it) => it.first === before.first || it.shared === before.shared)) {
        const cluster = {
          replicas,
          isr,
          own: { [minIsr]: before.own },
          first: { [minIsr]: before.first },
          defaults: { [minIsr]: before.shared },
        }
        const changes = [
          change('t', { [minIsr]: after.own }),
          change('1', { [minIsr]: after.first }),
          change('', { [minIsr]: after.shared }),
        ]
        const isNamed = judge(cluster, ...changes).some((it) => it.kind === 'stops-writes')
        assert.equal(isNamed, accepts(before) && !accepts(after), JSON.stringify({ replicas, isr, before, after }))
      }
  }
})

test('a broker that does not respond counts as out of sync only for a higher minimum', () => {
  const cluster = { responding: [2, 3], defaults: { [minIsr]: 2 } }
  assert.equal(
    textOf(cluster, change('t', { [minIsr]: 3 })),
    'stops-writes topic t: Writes with acks=all to 1 partition (t-0) would fail with min.insync.replicas=3, because too few replicas are in sync.',
  )
  assert.equal(textOf({ ...cluster, responding: [1] }, change('t', { [minIsr]: 2 })), '')
  assert.doesNotMatch(textOf({ ...cluster, leader: null }, change('t', { [minIsr]: 3 })), /stops-writes/)
})

test('each weaker guarantee has one finding, which names its cause', () => {
  const two = { defaults: { [minIsr]: 2 } }
  assert.match(textOf(two, change('t', { [minIsr]: 3 })), /^weakens topic t: In topic t, writes .* will stop when one replica [^\n]*$/)
  assert.match(textOf(two, change('2', { [minIsr]: 3 })), /^weakens broker 2: In topic t, writes/)
  assert.match(
    textOf(two, change('', { [minIsr]: 1 })),
    /^weakens broker : In topic t, an acknowledged record may have only one copy[^\n]*$/,
  )
  assert.match(textOf({ own: { [minIsr]: 2 } }, change('t', { [minIsr]: undefined })), /only one copy/)
  assert.match(textOf({}, change('t', { [unclean]: 'TRUE' })), /^weakens topic t: .* outside the ISR/)
  assert.match(textOf({}, change('t', { 'cleanup.policy': 'compact' })), /^weakens topic t: .* without a key/)
  assert.match(
    textOf({}, change('t', { 'retention.ms': 1 }), change('', { 'log.cleanup.policy': 'compact' })),
    /^weakens broker : In topic t and in new topics,/,
  )
  const own = { own: { [minIsr]: 2 }, defaults: { [minIsr]: 2, 'default.replication.factor': 3 } }
  assert.match(textOf(own, change('', { [minIsr]: 1 })), /^weakens broker : In new topics, an/)
  assert.match(textOf({ isr: [1, 2] }, change('t', { [unclean]: 'true', [minIsr]: 3 })), /^stops-writes [^\n]*\nweakens [^\n]*$/)
})

test('a change that weakens nothing is silent, whatever the state', () => {
  const risky = { own: { [minIsr]: 3, [unclean]: 'true', 'cleanup.policy': 'compact' }, isr: [1] }
  assert.equal(textOf(risky, change('t', risky.own)), '')
  assert.equal(textOf(risky, change('t', { [minIsr]: 2, [unclean]: 'false', 'cleanup.policy': 'delete' })), '')
  assert.equal(textOf({}, change('t', { [minIsr]: 2 })), '')
  assert.equal(textOf({}, change('t', { [minIsr]: 1 })), '')
  assert.equal(textOf({ replicas: [1], isr: [1] }, change('t', { [minIsr]: 2, [unclean]: 'true' })), '')
  assert.equal(textOf({ own: { [minIsr]: 2 }, isr: [1, 2] }, change('t', { [minIsr]: undefined }), change('', { [minIsr]: 2 })), '')
})

test('a finding names the change that causes it, among those of other resources', () => {
  const partitions = (isr: number[]) => [{ partition: 0, leader: 1, replicas: [1, 2, 3], isr }]
  const layers = { dynamicBroker: layer(), dynamicDefault: layer({ [minIsr]: 2 }), staticConfig: layer() }
  const brokers = new Map([1, 2, 3].map((id) => [id, layers]))
  const topics = ['a', '1', 'c'].map((name) => ({ name, config: layer(), partitions: partitions(name === 'c' ? [1, 2] : [1, 2, 3]) }))
  const linesOf = (...changes: ResourceChanges[]): string[] =>
    judgeSettings({ changes, brokers, topics }).map(
      ({ kind, resource, message }) => `${kind} ${resource.type} ${resource.name}: ${message}`,
    )
  const causesOf = (...changes: ResourceChanges[]) => linesOf(...changes).map((it) => it.split(':')[0])
  assert.deepEqual(causesOf(change('a', { [minIsr]: 1 }), change('c', { [minIsr]: 3 })), ['stops-writes topic c', 'weakens topic a'])
  // A topic may have the name of a broker.
  const ofTopic = { ...change('1', { [minIsr]: 1 }), type: 'topic' } as const
  assert.deepEqual(causesOf(change('1', { [minIsr]: 2 }), ofTopic), ['weakens topic 1'])
  assert.match(linesOf(change('', { [unclean]: 'true' })).join(), /In topics a, 1, c and in new topics, a replica/)
})

test('the preview reads each key that can cause a finding', () => {
  assert.deepEqual(judgedKeys, [minIsr, unclean, 'cleanup.policy'])
})

test('a new topic is judged by its own settings', () => {
  const textFor = (replicaCount: number, values: Values): string =>
    judgeNewTopic('t', layer(values), replicaCount)
      .map((it) => `${it.kind} ${it.resource.type} ${it.resource.name}: ${it.message}`)
      .join('\n')
  assert.match(textFor(3, { [minIsr]: 3 }), /^weakens topic t: In topic t, writes .* will stop when one replica [^\n]*$/)
  assert.match(textFor(3, { [minIsr]: 1, [unclean]: 'true' }), /only one copy.*\n.*outside the ISR/)
  assert.equal(textFor(3, { 'cleanup.policy': 'compact' }) + textFor(3, { [minIsr]: 2 }), '')
  assert.equal(textFor(1, { [minIsr]: 1, [unclean]: 'true' }), '')
})

test('a change that a broker ignores is reported', () => {
  const first = { 'log.retention.ms': 5 }
  assert.equal(
    textOf({ first }, change('', { 'log.retention.ms': 7 })),
    'no-effect broker : Broker 1 has its own log.retention.ms, and keeps it.',
  )
  assert.equal(textOf({ first }, change('1', { 'log.retention.ms': 7 })), '')
  assert.match(textOf({}, change('', { 'num.io.threads': 7 })), /^no-effect .* accepted for compatibility/)
  assert.equal(
    textOf({}, change('', { 'odradek.queue.timers.enable': 'false' })),
    'no-effect broker : odradek.queue.timers.enable has no effect in this release, but brokers of an earlier release may still obey it.',
  )
  assert.equal(textOf({}, change('', { 'num.io.threads': undefined })), '')
  assert.equal(textOf({}, change('', { 'vendor.feature': 7 }), change('t', { 'num.io.threads': 7 })), '')
})
