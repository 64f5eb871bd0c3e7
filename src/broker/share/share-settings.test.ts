import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeGroup } from '../../config/effective.ts'
import { noLayer } from '../../config/layers.ts'
import { ServerValues } from '../../config/server-values.ts'
import { sharePartitionConfigsOf } from '../../config/share-partition-configs.ts'
import { shareSettingsOf } from './share-settings.ts'

type Keys = Readonly<Record<string, string>>

const limitKey = 'share.delivery.count.limit'
const backoffKey = 'odradek.share.retry.backoff.ms'
const deadLetterKey = 'errors.deadletterqueue.topic.name'
const layerOf = (keys: Keys) => new Map(Object.entries(keys))

function settingsOf(group: Keys, broker: Keys = {}, hasKafkaBrokers = false) {
  const config = sharePartitionConfigsOf(new ServerValues(layerOf(broker)))
  return shareSettingsOf(layerOf(group), config, deadLetterKey in group, hasKafkaBrokers)
}

test('only a dead-letter topic or a key that is set limits the deliveries, and DescribeConfigs agrees', () => {
  const cases: readonly (readonly [group: Keys, broker: Keys, limit: number, backoffMs: number])[] = [
    [{}, {}, Infinity, 100],
    [{ [backoffKey]: '0' }, {}, Infinity, 0],
    [{}, { 'group.share.max.delivery.count.limit': '25' }, Infinity, 100],
    [{ [deadLetterKey]: 'dlq.g' }, {}, 5, 0],
    [{ [deadLetterKey]: 'dlq.g' }, { [`group.${limitKey}`]: '7' }, 7, 0],
    [{}, { [`group.${limitKey}`]: '5' }, 5, 0],
    [{ [limitKey]: '3' }, { [`group.${limitKey}`]: '7' }, 3, 0],
    [{ [limitKey]: '3', [backoffKey]: '2000' }, {}, 3, 2_000],
  ]
  for (const [group, broker, limit, backoffMs] of cases) {
    const { deliveryCountLimit, retryBackoffMs } = settingsOf(group, broker)
    const layers = { dynamicBroker: noLayer, dynamicDefault: noLayer, staticConfig: layerOf(broker) }
    const described = describeGroup(layerOf(group), layers).find((it) => it.name === limitKey)?.value
    assert.deepEqual([deliveryCountLimit, retryBackoffMs, described], [limit, backoffMs, limit === Infinity ? null : String(limit)])
  }
})

test("a group reads committed records from the earliest offset, unless it sets Kafka's defaults", () => {
  const [unset, set] = [settingsOf({}), settingsOf({ 'share.isolation.level': 'read_uncommitted', 'share.auto.offset.reset': 'latest' })]
  assert.deepEqual([unset.readCommitted, unset.offsetReset.kind], [true, 'earliest'])
  assert.deepEqual([set.readCommitted, set.offsetReset.kind], [false, 'latest'])
})

test('beside a broker that runs Kafka, the default back-off counts record locks as Kafka does', () => {
  const all = [settingsOf({}), settingsOf({}, {}, true), settingsOf({ [backoffKey]: '100' }, {}, true)]
  assert.deepEqual(
    all.map((it) => it.countsLocksAsKafka),
    [false, true, false],
  )
})
