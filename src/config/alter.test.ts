import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  applyAlterOp,
  AlterOp,
  configValueBytesMax,
  ResourceType,
  validateBrokerConfigs,
  validateClientMetricsConfigs,
  validateTopicConfig,
  validateTopicConfigs,
} from './alter.ts'

const layer = (pairs: Readonly<Record<string, string>>) => new Map(Object.entries(pairs))
const policy = (current: string | undefined, op: AlterOp, operand: string) =>
  applyAlterOp(ResourceType.TOPIC, 'cleanup.policy', current, op, operand)

describe('alterations', () => {
  test('APPEND starts from the default and adds no duplicates; SUBTRACT ignores missing items', () => {
    assert.deepEqual(policy(undefined, AlterOp.APPEND, 'compact'), { value: 'delete,compact' })
    assert.deepEqual(policy('compact', AlterOp.APPEND, 'compact'), { value: 'compact' })
    assert.deepEqual(policy('compact,delete', AlterOp.SUBTRACT, 'compact, foo'), { value: 'delete' })
    assert.deepEqual(policy(undefined, AlterOp.SUBTRACT, 'delete'), { value: '' })
    assert.deepEqual(applyAlterOp(ResourceType.TOPIC, 'retention.ms', '5', AlterOp.DELETE, null), { value: null })
  })

  test('APPEND and SUBTRACT apply only to lists', () => {
    assert.deepEqual(applyAlterOp(ResourceType.TOPIC, 'retention.ms', '5', AlterOp.APPEND, '6'), {
      problem: "Can't APPEND to key retention.ms because its type is not LIST.",
    })
    assert.ok('problem' in applyAlterOp(ResourceType.TOPIC, '__proto__', undefined, AlterOp.SUBTRACT, '6'))
  })

  test('a value too long for a ConfigRecord is rejected', () => {
    assert.ok('value' in applyAlterOp(ResourceType.TOPIC, 'x', undefined, AlterOp.SET, 'a'.repeat(configValueBytesMax)))
    assert.ok('problem' in applyAlterOp(ResourceType.TOPIC, 'x', undefined, AlterOp.SET, 'é'.repeat(configValueBytesMax)))
  })

  test("invalid topic configs are rejected with Kafka's messages", () => {
    assert.equal(validateTopicConfig('nope', '1'), 'Unknown topic config name: nope')
    assert.equal(validateTopicConfig('constructor', '1'), 'Unknown topic config name: constructor')
    assert.equal(validateTopicConfigs(layer({ 'retention.ms': '-1', 'cleanup.policy': '' })), null)
    assert.match(
      validateTopicConfigs(layer({ 'min.compaction.lag.ms': '10', 'max.compaction.lag.ms': '5' })) ?? '',
      /^conflict topic config setting/,
    )
  })

  test('compaction lags above 2^53 are compared exactly', () => {
    const lags = layer({ 'min.compaction.lag.ms': '9223372036854775807', 'max.compaction.lag.ms': '9223372036854775806' })
    assert.match(validateTopicConfigs(lags) ?? '', /\(9223372036854775807\) > max.compaction.lag.ms \(9223372036854775806\)/)
  })

  test('broker configs can be altered only as their update mode allows', () => {
    assert.equal(validateBrokerConfigs(layer({ 'log.retention.ms': '5', 'leader.replication.throttled.rate': '7' }), false), null)
    assert.match(validateBrokerConfigs(layer({ 'log.retention.ms': '0' }), false) ?? '', /must be unlimited \(-1\) or/)
    assert.match(validateBrokerConfigs(layer({ 'max.connections.per.ip': '0' }), false) ?? '', /no client could connect/)
    assert.match(validateBrokerConfigs(layer({ 'max.connections.per.ip.overrides': 'a=1' }), false) ?? '', /is not address:count/)
    assert.equal(validateBrokerConfigs(layer({ 'num.partitions': '5' }), true), 'Cannot update these configs dynamically: [num.partitions]')
    assert.match(
      validateBrokerConfigs(layer({ 'ssl.client.auth': 'none' }), false) ?? '',
      /^Cannot update these configs at default cluster level/,
    )
    assert.match(validateBrokerConfigs(layer({ 'ssl.keystore.location': 'x' }), true) ?? '', /only per-listener/)
    assert.match(validateBrokerConfigs(layer({ 'message.max.bytes': '-1' }), true) ?? '', /Value must be at least 0/)
  })

  test('unknown, retired and listener-prefixed broker keys are accepted at the same levels as in Kafka', () => {
    const levels = (name: string) => [true, false].map((perBroker) => validateBrokerConfigs(layer({ [name]: '1' }), perBroker) === null)
    const anywhere = [
      'made.up',
      'log.message.format.version',
      'retention.ms',
      'log.local.retention.bytes',
      'listener.name.a.max.connections',
    ]
    for (const name of anywhere) assert.deepEqual(levels(name), [true, true], name)
    for (const name of ['made.up', 'num.partitions', 'log.retention.ms', 'gssapi.sasl.jaas.config'])
      assert.deepEqual(levels(`listener.name.a.${name}`), [true, false], name)
    assert.deepEqual(levels('log.retention.hours'), [false, false])
    assert.deepEqual(levels('zookeeper.session.timeout.ms'), [true, true])
    assert.match(
      validateBrokerConfigs(layer({ 'zookeeper.session.timeout.ms': '1' }), true, { usesZooKeeper: true }) ?? '',
      /^Cannot update/,
    )
  })

  test('client metrics have their own names and bounds', () => {
    assert.equal(validateClientMetricsConfigs(layer({ 'interval.ms': '100' })), null)
    assert.match(validateClientMetricsConfigs(layer({ 'interval.ms': '99' })) ?? '', /between 100 and 3600000/)
  })
})
