import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { fakeConfig } from '../../sim/broker/fake-broker.ts'
import { consumerGroupConfigOf, groupSettingsOf, shareGroupConfigOf, streamsGroupConfigOf } from './group-settings.ts'

const layer = (pairs: Readonly<Record<string, string>>) => new Map(Object.entries(pairs))

describe('coordinator settings', () => {
  test('the consumer protocol needs the feature and the configuration', () => {
    const classicOnly = fakeConfig({ 'group.coordinator.rebalance.protocols': 'classic' })
    assert.equal(groupSettingsOf(fakeConfig(), 1, 1000).consumerProtocolEnabled, true)
    assert.equal(groupSettingsOf(fakeConfig(), 0, 1000).consumerProtocolEnabled, false)
    assert.equal(groupSettingsOf(classicOnly, 1, 1000).consumerProtocolEnabled, false)
  })

  test('the settings follow the broker configuration', () => {
    const settings = groupSettingsOf(fakeConfig({ 'group.max.size': '7', 'offsets.retention.minutes': '2' }), 1, 1000)
    assert.equal(settings.groupMaxSize, 7)
    assert.equal(settings.offsetsRetentionMs, 120_000)
    assert.equal(settings.recordBatchBytesMax, 1000)
  })

  test('a group config overrides the broker default', () => {
    const config = fakeConfig()
    assert.deepEqual(consumerGroupConfigOf(undefined, config), {
      sessionTimeoutMs: 45_000,
      heartbeatIntervalMs: 5_000,
      assignmentIntervalMs: 1_000,
    })
    const own = layer({ 'consumer.session.timeout.ms': '50000', 'consumer.assignment.interval.ms': '10' })
    assert.deepEqual(consumerGroupConfigOf(own, config), {
      sessionTimeoutMs: 50_000,
      heartbeatIntervalMs: 5_000,
      assignmentIntervalMs: 10,
    })
  })

  test("group configs are clamped to the broker's bounds, and unparsable ones are ignored", () => {
    const own = layer({
      'consumer.session.timeout.ms': '1',
      'consumer.heartbeat.interval.ms': '99999',
      'consumer.assignment.interval.ms': 'soon',
    })
    assert.deepEqual(consumerGroupConfigOf(own, fakeConfig()), {
      sessionTimeoutMs: 45_000,
      heartbeatIntervalMs: 15_000,
      assignmentIntervalMs: 1_000,
    })
  })
})

test("a streams group's overrides are clamped to the broker's bounds, and the rest comes from the broker", () => {
  const own = layer({
    'streams.num.standby.replicas': '9',
    'streams.session.timeout.ms': '1',
    'streams.initial.rebalance.delay.ms': '0',
    'streams.task.offset.interval.ms': '1',
    'streams.acceptable.recovery.lag': '7',
    'streams.rack.aware.assignment.tags': 'zone, rack',
  })
  assert.deepEqual(streamsGroupConfigOf(own, fakeConfig({ 'group.streams.max.size': '7' })), {
    maxSize: 7,
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 5_000,
    assignmentIntervalMs: 1_000,
    initialRebalanceDelayMs: 0,
    numStandbyReplicas: 2,
    taskOffsetIntervalMs: 15_000,
    acceptableRecoveryLag: 7,
    rackAwareAssignmentTags: ['zone', 'rack'],
  })
})

test("a share group's overrides are clamped to the broker's bounds, and the rest comes from the broker", () => {
  const own = layer({ 'share.heartbeat.interval.ms': '99999', 'share.session.timeout.ms': '50000' })
  assert.deepEqual(shareGroupConfigOf(own, fakeConfig({ 'group.share.max.size': '7' })), {
    maxSize: 7,
    sessionTimeoutMs: 50_000,
    heartbeatIntervalMs: 15_000,
    assignmentIntervalMs: 1_000,
    initializeRetryIntervalMs: 30_000,
  })
})
