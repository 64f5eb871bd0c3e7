import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { groupOverride, validateGroupConfigs } from './group-rules.ts'
import { noLayer } from './layers.ts'

const layer = (pairs: Readonly<Record<string, string>>) => new Map(Object.entries(pairs))
const problem = (own: Readonly<Record<string, string>>, broker: Readonly<Record<string, string>> = {}) =>
  validateGroupConfigs(layer(own), layer(broker))

describe('group configs', () => {
  test("values within the broker's bounds are accepted", () => {
    assert.equal(problem({}), null)
    assert.equal(problem({ 'consumer.session.timeout.ms': '50000', 'consumer.heartbeat.interval.ms': '6000' }), null)
    assert.equal(problem({ 'consumer.assignment.interval.ms': '0' }), null)
    assert.equal(problem({ 'share.auto.offset.reset': 'earliest', 'streams.num.standby.replicas': '2' }), null)
  })

  test('unknown keys are reported before invalid values', () => {
    assert.equal(problem({ 'consumer.session.timeout.ms': 'x', foo: '1' }), 'Unknown group config name: foo')
    assert.match(problem({ 'consumer.session.timeout.ms': 'x' }) ?? '', /^Invalid value x for configuration consumer.session.timeout.ms/)
  })

  test("a value out of bounds is rejected with Kafka's message", () => {
    const cases: readonly (readonly [string, string, string])[] = [
      ['consumer.heartbeat.interval.ms', '4999', 'must be in the range 5000 to 15000 inclusive.'],
      ['consumer.heartbeat.interval.ms', '15001', 'must be in the range 5000 to 15000 inclusive.'],
      ['consumer.session.timeout.ms', '44999', 'must be in the range 45000 to 60000 inclusive.'],
      ['consumer.session.timeout.ms', '60001', 'must be in the range 45000 to 60000 inclusive.'],
      ['consumer.assignment.interval.ms', '15001', 'must be in the range 0 to 15000 inclusive.'],
      ['share.record.lock.duration.ms', '14999', 'must be in the range 15000 to 60000 inclusive.'],
      ['share.partition.max.record.locks', '10001', 'must be in the range 100 to 4000 inclusive.'],
      ['share.delivery.count.limit', '11', 'must be in the range 2 to 10 inclusive.'],
      ['streams.num.standby.replicas', '3', 'must be less than or equal to 2'],
    ]
    for (const [name, value, expected] of cases) assert.equal(problem({ [name]: value }), `${name} ${expected}`)
  })

  test('the bounds come from the broker configuration', () => {
    const own = { 'consumer.session.timeout.ms': '10000' }
    assert.equal(problem(own, { 'group.consumer.min.session.timeout.ms': '6000' }), null)
    assert.equal(
      problem(own, { 'group.consumer.min.session.timeout.ms': '6000', 'group.consumer.heartbeat.interval.ms': '10000' }),
      'consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms',
    )
  })

  test('an unparsable override counts as not set', () => {
    assert.equal(groupOverride(layer({ 'consumer.session.timeout.ms': 'x' }), 'consumer.session.timeout.ms'), undefined)
    assert.equal(groupOverride(layer({ 'consumer.session.timeout.ms': '7' }), 'consumer.session.timeout.ms'), 7)
    assert.equal(groupOverride(noLayer, 'consumer.session.timeout.ms'), undefined)
  })
})
