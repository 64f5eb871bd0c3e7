// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { layoutOf } from './layout.ts'
import { type ConfigOverrides, nodeConfig } from './node-config.ts'

function configOf(brokers: number, overrides: ConfigOverrides = {}) {
  const nodes = layoutOf(brokers, false).map((it) => ({ ...it, network: { portOf: () => 10_000 + it.id } }))
  return nodeConfig(nodes[1] ?? assert.fail('no broker'), nodes, '/data', overrides)
}

test('a small cluster names its replication factors, and overrides win', () => {
  assert.deepEqual(
    [1, 2, 5].map((it) => configOf(it).offsetsTopicReplicationFactor),
    [1, 2, null],
  )
  const config = configOf(3, { 'default.replication.factor': 1, 'auto.create.topics.enable': false })
  assert.deepEqual([config.defaultReplicationFactor, config.autoCreateTopicsEnable], [1, false])
})

test('invalid, unknown and reserved properties are refused with a remedy', () => {
  assert.throws(() => configOf(1, { 'num.partitions': 'many' }), /Invalid broker configuration:\n {2}num\.partitions /)
  assert.throws(() => configOf(1, { 'num.partition': 2 }), /num\.partition is not a known configuration; did you mean num\.partitions\?/)
  assert.throws(() => configOf(1, { 'retention.ms': 1 }), /topic-level configuration; the default for all topics is log\.retention\.ms/)
  assert.throws(() => configOf(1, { 'log.dirs': '/x' }), /log\.dirs cannot be set: use the 'dataDir' option/)
  assert.throws(() => configOf(1, { 'zookeeper.connect': 'x' }), /zookeeper\.connect cannot be set/)
})
