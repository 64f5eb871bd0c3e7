import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResourceType, validateBrokerConfigs } from './alter.ts'
import { configRules } from './config-rules.ts'
import { noLayer } from './layers.ts'
import { reconfigurationProblem } from './reconfiguration.ts'

/** The levels at which a Kafka 4.4.0 node with default settings accepted each IncrementalAlterConfigs request. */
const kafkaAccepts = {
  both: [
    'background.threads=5',
    'background.threads=20',
    'group.consumer.assignment.interval.ms=1',
    'group.share.assignment.interval.ms=1',
    'group.streams.assignment.interval.ms=1',
    'log.cleaner.dedupe.buffer.size=2147483647',
    'log.cleaner.threads=1',
    'log.cleaner.threads=2',
    'log.local.retention.ms=0',
    'log.local.retention.ms=1',
    'max.connection.creation.rate=1',
    'max.connections=1',
    'num.io.threads=4',
    'num.io.threads=16',
    'num.network.threads=6',
    'num.recovery.threads.per.data.dir=4',
    'num.replica.fetchers=2',
    'remote.log.manager.copier.thread.pool.size=5',
    'remote.log.manager.copier.thread.pool.size=20',
    'remote.log.manager.expiration.thread.pool.size=5',
    'remote.log.manager.expiration.thread.pool.size=20',
    'remote.log.manager.follower.thread.pool.size=4',
    'remote.log.reader.threads=5',
    'remote.log.reader.threads=20',
    'made.up=1',
    'log.cleaner.min.compaction.lag.ms=10 log.cleaner.max.compaction.lag.ms=5',
    'max.connections.per.ip=0 max.connections.per.ip.overrides=127.0.0.1:5',
    'log.retention.bytes=10 log.local.retention.bytes=10',
    'log.retention.bytes=10 log.remote.copy.lag.bytes=10',
    'log.retention.ms=-1 log.remote.copy.lag.ms=2147483647',
    'listener.name.plaintext.max.connections=5',
    'listener.name.plaintext.max.connection.creation.rate=5',
    'listener.name.plaintext.num.network.threads=6',
    'max.decompressed.message.bytes=1',
    'max.decompressed.message.bytes=2147483639',
    'log.remote.copy.lag.ms=-1',
    'log.remote.copy.lag.ms=0',
    'log.remote.copy.lag.ms=1',
  ],
  perBroker: [
    'listener.name.plaintext.ssl.keystore.password=x log.cleaner.threads=2',
    'ssl.client.auth=required',
    'listener.name.other.ssl.client.auth=required',
    'listener.name.plaintext.ssl.keystore.password=x',
    'listener.name.plaintext.ssl.client.auth=required',
    'listener.name.plaintext.made.up=1',
    'listener.name.plaintext.num.partitions=1',
    'listener.name.plaintext.connections.max.reauth.ms=5',
    'listener.name.plaintext.sasl.enabled.mechanisms=PLAIN',
    'listener.name.plaintext.ssl.cipher.suites=x',
  ],
  neither: [
    'advertised.listeners=1',
    'background.threads=4',
    'background.threads=21',
    'group.consumer.assignment.interval.ms=2147483647',
    'group.share.assignment.interval.ms=2147483647',
    'group.streams.assignment.interval.ms=2147483647',
    'log.cleaner.dedupe.buffer.size=1',
    'log.cleaner.threads=-1',
    'log.cleaner.threads=2147483647',
    'log.local.retention.ms=-1',
    'log.local.retention.ms=2147483647',
    'log.retention.hours=168',
    'max.connection.creation.rate=0',
    'max.connections=0',
    'node.id=1',
    'num.io.threads=3',
    'num.io.threads=17',
    'num.network.threads=7',
    'num.partitions=1',
    'num.recovery.threads.per.data.dir=5',
    'num.replica.fetchers=3',
    'remote.log.manager.copier.thread.pool.size=4',
    'remote.log.manager.copier.thread.pool.size=21',
    'remote.log.manager.expiration.thread.pool.size=4',
    'remote.log.manager.expiration.thread.pool.size=21',
    'remote.log.manager.follower.thread.pool.size=5',
    'remote.log.reader.threads=4',
    'remote.log.reader.threads=21',
    'ssl.keystore.password=x',
    'ssl.truststore.location=x',
    'ssl.keystore.password=x log.cleaner.threads=2',
    'log.retention.bytes=10 log.local.retention.bytes=11',
    'log.retention.bytes=10 log.local.retention.bytes=-1',
    'log.retention.bytes=10 log.remote.copy.lag.bytes=11',
    'log.local.retention.ms=10 log.remote.copy.lag.ms=11',
    'log.retention.bytes=0 log.remote.copy.lag.bytes=1',
    'listener.name.plaintext.max.connections=-1',
    'listener.name.plaintext.num.network.threads=7',
    'max.decompressed.message.bytes=-2',
    'max.decompressed.message.bytes=-1',
    'max.decompressed.message.bytes=0',
    'max.decompressed.message.bytes=2147483647',
    'log.remote.copy.lag.ms=-2',
    'log.remote.copy.lag.ms=2147483639',
    'log.remote.copy.lag.ms=2147483647',
  ],
}

const layer = (text: string) => new Map([...text.matchAll(/(\S+)=(\S*)/g)].map(([, name = '', value = '']) => [name, value]))

/** Whether `settings` may replace `current`, for one broker and for the cluster. */
function accepted(settings: string, current = ''): boolean[] {
  const [configs, stored] = [layer(settings), layer(current)]
  return (['dynamicBroker', 'dynamicDefault'] as const).map((level) => {
    const layers = { staticConfig: noLayer, dynamicDefault: noLayer, dynamicBroker: noLayer, [level]: stored }
    return (
      (validateBrokerConfigs(configs, level === 'dynamicBroker', { stored }) ?? reconfigurationProblem(layers, level, configs)) === null
    )
  })
}

test('dynamic broker settings are accepted at the same levels as in Kafka', () => {
  for (const settings of kafkaAccepts.both) assert.deepEqual(accepted(settings), [true, true], settings)
  for (const settings of kafkaAccepts.perBroker) assert.deepEqual(accepted(settings), [true, false], settings)
  for (const settings of kafkaAccepts.neither) assert.deepEqual(accepted(settings), [false, false], settings)
})

test('a thread count is compared with its current value', () => {
  assert.deepEqual(accepted('num.io.threads=32', 'num.io.threads=16'), [true, true])
  assert.deepEqual(accepted('num.io.threads=7', 'num.io.threads=16'), [false, false])
})

test('log.cleaner.threads at most halves or doubles, except to and from 0', () => {
  const step = (from: number, to: number) => accepted(`log.cleaner.threads=${to}`, `log.cleaner.threads=${from}`)
  for (const count of [0, 4, 16]) assert.deepEqual(step(8, count), [true, true], `to ${count}`)
  for (const count of [3, 17]) assert.deepEqual(step(8, count), [false, false], `to ${count}`)
  assert.deepEqual(step(0, 8), [true, true])
  assert.deepEqual(step(0, 1000), [false, false], 'the dedupe buffer still limits the count')
  assert.deepEqual(accepted('listener.name.plaintext.ssl.keystore.password=x log.cleaner.threads=3'), [false, false])
})

test('unlike in Kafka, tiered storage keys do not limit retention', () => {
  assert.deepEqual(accepted('log.local.retention.ms=10 log.retention.ms=5', 'log.local.retention.ms=10'), [true, true])
})

test('stored values that would be refused can be deleted one by one, and block no other change', () => {
  const entries = ['num.io.threads=64', 'max.connections=0', 'log.remote.copy.lag.ms=x', 'max.decompressed.message.bytes=0', 'node.id=1']
  const stored = entries.join(' ')
  for (const settings of [...entries.map((it) => stored.replace(it, '')), `${stored} log.retention.ms=5`]) {
    assert.deepEqual(accepted(settings, stored), [true, true], settings)
    assert.equal(configRules(noLayer).problem({ type: ResourceType.BROKER, name: '' }, layer(settings), layer(stored)), null)
  }
})
