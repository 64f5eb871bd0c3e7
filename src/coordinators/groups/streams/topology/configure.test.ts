import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../../base/prng.ts'
import { type ConfiguredTopology, configureTopology, taskInputsMax, tasksMax } from './configure.ts'
import { inHashMapOrder } from './hash-order.ts'
import { requiredTopics, StatusCode, type Subtopology, type TopicInfo, type Topology } from './topology.ts'
import { subtopologiesMax, topicReferencesMax, validateTopology } from './validate.ts'

const info = (name: string, partitions = 0): TopicInfo => ({ name, partitions, replicationFactor: 0, topicConfigs: [] })
const copartitioned = (sourceTopics: number[], repartitionSourceTopics: number[] = []): Partial<Subtopology> => ({
  copartitionGroups: [{ sourceTopics, sourceTopicRegex: [], repartitionSourceTopics }],
})
const empty = {
  sourceTopics: [],
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
}
const topology = (parts: readonly Partial<Subtopology>[]): Topology => ({
  epoch: 0,
  subtopologies: parts.map((part, index) => ({ subtopologyId: String(index), ...empty, ...part })),
})
const configure = (parts: readonly Partial<Subtopology>[], topics: Record<string, number>): ConfiguredTopology =>
  configureTopology(topology(parts), (name) => topics[name])
const toCreate = ({ topicsToCreate }: ConfiguredTopology): Record<string, number> =>
  Object.fromEntries(topicsToCreate.map(({ name, partitions }) => [name, partitions]))

const wordCount = [
  { sourceTopics: ['a', 'b'], repartitionSinkTopics: ['r'] },
  { repartitionSourceTopics: [info('r')], stateChangelogTopics: [info('c')] },
]

test('a topology needs its source topics, and then internal topics with the derived counts', () => {
  assert.deepEqual(configure(wordCount, { a: 2 }).status, {
    statusCode: StatusCode.MISSING_SOURCE_TOPICS,
    statusDetail: 'Source topics b are missing.',
  })
  assert.deepEqual(toCreate(configure(wordCount, { a: 2, b: 3 })), { r: 3, c: 3 })
  const ready = configure(wordCount, { a: 2, b: 3, r: 3, c: 3 })
  assert.equal(ready.status, null)
  assert.deepEqual(
    [...(ready.subtopologies?.values() ?? [])].map(({ taskCount, isStateful }) => [taskCount, isStateful]),
    [
      [3, false],
      [3, true],
    ],
  )
  assert.equal(
    configure(wordCount, { a: 2, b: 4, r: 3, c: 3 }).status?.statusDetail,
    'Existing topic r has different number of partitions: expected 4, found 3',
  )
})

test('a copartitioned repartition topic follows the source topic unless its count is fixed', () => {
  const join = (partitions: number): Partial<Subtopology>[] => [
    { sourceTopics: ['a'], repartitionSinkTopics: ['r'] },
    { sourceTopics: ['b'], repartitionSourceTopics: [info('r', partitions)], ...copartitioned([0], [0]) },
  ]
  assert.deepEqual(toCreate(configure(join(0), { a: 8, b: 2 })), { r: 2 })
  assert.equal(configure(join(8), { a: 8, b: 2 }).status?.statusCode, StatusCode.INCORRECTLY_PARTITIONED_TOPICS)
})

test('a fixed count applies only to its own copartition group', () => {
  const join = (partitions: number): Partial<Subtopology>[] => [
    { sourceTopics: ['a'], repartitionSinkTopics: ['left', 'right', 'narrow', 'wide'] },
    { repartitionSourceTopics: [info('left', partitions), info('right')], ...copartitioned([], [0, 1]) },
    { repartitionSourceTopics: [info('narrow', 2), info('wide', 6)] },
  ]
  assert.deepEqual(toCreate(configure(join(0), { a: 4 })), { left: 4, right: 4, narrow: 2, wide: 6 })
  assert.deepEqual(toCreate(configure(join(3), { a: 4 })), { left: 3, right: 3, narrow: 2, wide: 6 })
  assert.equal(configure(join(0), { a: 4, left: 2, right: 2, narrow: 2, wide: 6 }).status, null)
})

test('keys are ordered as in java.util.HashMap', () => {
  const ids = Array.from({ length: 13 }, (_, index) => String(index))
  assert.equal(inHashMapOrder(ids, (id) => id).join(' '), '11 12 0 1 2 3 4 5 6 7 8 9 10')
})

test('the longest chain is configured, and larger topologies are refused', () => {
  const chain = Array.from({ length: subtopologiesMax }, (_, index) => ({
    repartitionSinkTopics: [`r${index}`],
    ...(index === subtopologiesMax - 1 ? { sourceTopics: ['a'] } : { repartitionSourceTopics: [info(`r${index + 1}`)] }),
  }))
  assert.equal(configure(chain, { a: 2 }).topicsToCreate.length, subtopologiesMax - 1)
  assert.match(configure(chain, { a: tasksMax }).status?.statusDetail ?? '', /tasks, but the limit is/)
  assert.match(validateTopology(topology([...chain, { sourceTopics: ['a'] }]))?.message ?? '', /subtopologies, but the limit is/)
  assert.match(
    validateTopology(topology([{ sourceTopics: Array<string>(topicReferencesMax + 1).fill('a') }]))?.message ?? '',
    /times, but the limit is/,
  )
})

test('the inputs of all tasks are limited, and a repeated source topic counts once', () => {
  const partitions = { a: taskInputsMax / 4, b: 1, c: 1, d: 1, e: 1 }
  assert.equal(configure([{ sourceTopics: ['a', 'b', 'c', 'd', 'a'] }], partitions).status, null)
  assert.match(configure([{ sourceTopics: Object.keys(partitions) }], partitions).status?.statusDetail ?? '', /inputs, but the limit is/)
})

test('a malformed topology is refused, and is never ready', () => {
  const source = { sourceTopics: ['a'] }
  const config = { key: 'k', value: 'v' }
  const cases: [Partial<Subtopology>[], RegExp][] = [
    [[source, { ...source, subtopologyId: '0' }], /defined more than once/],
    [[{ ...source, ...copartitioned([1]) }], /index 1 of sourceTopics/],
    [[{ ...source, ...copartitioned([0], [-1]) }], /index -1 of repartitionSourceTopics/],
    [[{ repartitionSourceTopics: [info('r', -1)] }], /negative partition count/],
    [[{ ...source, stateChangelogTopics: [info('c'), info('c')] }], /lists internal topic c more than once/],
    [[{ ...source, stateChangelogTopics: [{ ...info('c'), topicConfigs: [config, config] }] }], /sets k more than once/],
    [[{ repartitionSourceTopics: [info('r')], repartitionSinkTopics: ['r'] }], /loops/],
    [[{}], /No source topics/],
  ]
  for (const [parts, message] of cases) {
    assert.match(validateTopology(topology(parts))?.message ?? '', message)
    assert.match(configure(parts, { a: 1 }).status?.statusDetail ?? '', message)
  }
})

test('random topologies: only required topics are read, and a ready topology has all of them', () => {
  let ready = 0
  for (let seed = 1; seed <= 1000; seed++) {
    const random = new Prng(seed)
    const some = (prefix: string): string[] => [0, 1, 2].filter(() => random.chance(0.3)).map((index) => `${prefix}${index}`)
    const parts = Array.from({ length: random.between(1, 4) }, (_, index) => ({
      sourceTopics: some('s'),
      repartitionSinkTopics: some('r'),
      repartitionSourceTopics: some('r').map((name) => info(name, random.chance(0.2) ? 3 : 0)),
      stateChangelogTopics: some(`c${index}-`).map((name) => info(name)),
      ...(random.chance(0.3) ? copartitioned([0], [0]) : {}),
    }))
    const required = requiredTopics(topology(parts))
    const topics = new Map([0, 1, 2].map((index) => [`s${index}`, random.between(1, 4)]))
    const run = (): ConfiguredTopology =>
      configureTopology(topology(parts), (name) => {
        assert.ok(required.has(name), `seed ${seed}: ${name}`)
        return topics.get(name)
      })
    for (const { name, partitions } of run().topicsToCreate) {
      assert.ok(partitions > 0, `seed ${seed}`)
      topics.set(name, partitions)
    }
    const { status, topicsToCreate } = run()
    assert.deepEqual(topicsToCreate, [], `seed ${seed}`)
    if (status !== null) continue
    ready++
    assert.equal(validateTopology(topology(parts)), null, `seed ${seed}`)
    for (const name of required) assert.ok(topics.has(name), `seed ${seed}: ${name}`)
  }
  assert.ok(ready > 100)
})
