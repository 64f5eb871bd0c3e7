import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { parseServerConfig, reconfigured } from './parse-server-config.ts'
import { noLayer } from './layers.ts'

const layer = (pairs: Readonly<Record<string, string>>) => new Map(Object.entries(pairs))

function parsed(changes: Readonly<Record<string, string>> = {}) {
  const properties = {
    'process.roles': 'broker',
    'node.id': '1',
    'controller.quorum.voters': '9@127.0.0.1:19092',
    'controller.listener.names': 'CONTROLLER',
    'log.dirs': 'data',
    ...changes,
  }
  return parseServerConfig(Object.entries(properties).map(([name, value], i) => ({ name, value, line: i + 1 })))
}

function config(changes: Readonly<Record<string, string>> = {}) {
  const result = parsed(changes)
  assert.ok('config' in result)
  return result.config
}

function problems(changes: Readonly<Record<string, string>>): readonly string[] {
  const result = parsed(changes)
  return 'problems' in result ? result.problems.map((it) => `${it.name} ${it.message}`) : []
}

describe('group coordinator configuration', () => {
  test('defaults are those of Kafka', () => {
    const defaults = config()
    assert.deepEqual(defaults.groupCoordinatorRebalanceProtocols, ['classic', 'consumer', 'streams'])
    assert.deepEqual(defaults.groupConsumerAssignors, ['uniform', 'range'])
    assert.equal(defaults.groupConsumerMigrationPolicy, 'bidirectional')
    assert.equal(defaults.offsetsRetentionMs, 7 * 24 * 3_600_000)
    assert.equal(defaults.offsetsTopicNumPartitions, 50)
    assert.equal(defaults.offsetsTopicReplicationFactor, null, 'the controller counts the hosts')
    assert.equal(defaults.groupMaxSize, 2147483647)
  })

  test('only keys without effect produce a warning', () => {
    const { warnings } = parsed({
      'group.initial.rebalance.delay.ms': '0',
      'offsets.retention.minutes': '1',
      'group.coordinator.threads': '2',
    })
    assert.deepEqual(
      warnings.map((it) => it.name),
      ['group.coordinator.threads'],
    )
  })

  test('assignors are selected by name or by Kafka class name; custom classes are skipped', () => {
    const range = config({ 'group.consumer.assignors': 'org.apache.kafka.coordinator.group.assignor.RangeAssignor' })
    assert.deepEqual(range.groupConsumerAssignors, ['range'])
    assert.deepEqual(config({ 'group.consumer.assignors': 'com.acme.Mine,range' }).groupConsumerAssignors, ['range'])
    assert.deepEqual(config({ 'group.consumer.assignors': 'com.acme.Mine' }).groupConsumerAssignors, ['uniform', 'range'])
  })

  test('the migration policy is case-insensitive', () => {
    assert.equal(config({ 'group.consumer.migration.policy': 'Upgrade' }).groupConsumerMigrationPolicy, 'upgrade')
    assert.equal(config({ 'group.consumer.migration.policy': 'DISABLED' }).groupConsumerMigrationPolicy, 'disabled')
  })

  test('conflicting values are rejected, and the problem names the key', () => {
    const first = (changes: Readonly<Record<string, string>>) => problems(changes).join('\n')
    assert.match(
      first({ 'group.consumer.session.timeout.ms': '1000' }),
      /^group.consumer.session.timeout.ms must be at least group.consumer.min/m,
    )
    assert.match(
      first({ 'group.consumer.session.timeout.ms': '99999' }),
      /^group.consumer.session.timeout.ms must not be greater than group.consumer.max/m,
    )
    assert.match(
      first({ 'group.consumer.max.heartbeat.interval.ms': '1000' }),
      /^group.consumer.max.heartbeat.interval.ms must be at least/m,
    )
    assert.match(
      first({ 'group.consumer.assignment.interval.ms': '20000' }),
      /^group.consumer.assignment.interval.ms must not be greater than/m,
    )
    assert.match(first({ 'group.coordinator.rebalance.protocols': 'consumer' }), /must contain classic/)
    assert.match(first({ 'offsets.topic.compression.codec': '5' }), /use 0 \(none\)/)
    const together = {
      'group.consumer.heartbeat.interval.ms': '9000',
      'group.consumer.session.timeout.ms': '9000',
      'group.consumer.min.session.timeout.ms': '9000',
    }
    assert.match(first(together), /^group.consumer.heartbeat.interval.ms must be less than/m)
  })

  test('the assignment interval can be updated dynamically for the whole cluster', () => {
    const changed = reconfigured(config(), layer({ 'group.consumer.assignment.interval.ms': '7000' }), noLayer)
    assert.equal(changed.groupConsumerAssignmentIntervalMs, 7000)
    const ignored = reconfigured(config(), layer({ 'group.consumer.session.timeout.ms': '50000' }), noLayer)
    assert.equal(ignored.groupConsumerSessionTimeoutMs, 45000)
  })
})

test('a streams heartbeat interval that reaches the session timeout produces a warning', () => {
  const result = parsed({ 'group.streams.heartbeat.interval.ms': '45000', 'group.streams.max.heartbeat.interval.ms': '45000' })
  assert.ok('config' in result)
  assert.deepEqual(
    result.warnings.map((it) => it.name),
    ['group.streams.heartbeat.interval.ms'],
  )
})

test('a streams default outside its bounds produces a warning, and one at a bound does not', () => {
  const warned = (name: string, value: number) => {
    const result = parsed({ [name]: String(value) })
    assert.ok('config' in result)
    return result.warnings.filter((it) => /than group\.streams\.m(in|ax)\./.test(it.message)).map((it) => it.name)
  }
  for (const [name, bound, outside] of [
    ['group.streams.session.timeout.ms', 45_000, 44_999],
    ['group.streams.heartbeat.interval.ms', 15_000, 15_001],
    ['group.streams.assignment.interval.ms', 15_000, 15_001],
    ['group.streams.task.offset.interval.ms', 15_000, 14_999],
    ['group.streams.num.standby.replicas', 2, 3],
    ['group.streams.num.warmup.replicas', 20, 21],
  ] as const) {
    assert.deepEqual(warned(name, bound), [])
    assert.deepEqual(warned(name, outside), [name])
  }
})
