// @tier integration
// @seconds 10
// Compares the tables in src/config with the definitions in Kafka's jars: names, types, defaults, update modes, synonyms, and the
// validation of sample values. Needs Java and Kafka's jars (KAFKA_JARS, or those that scripts/peers.mjs fetches).
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { runJava } from '../protocol/java.mjs'
import { root, without } from '../rig/peers.mjs'

const built = process.env.ODRADEK_BUILT ?? join(root, 'dist')
/** @param {string} module */
const config = (module) => import(pathToFileURL(join(built, 'config', `${module}.js`)).href)

/** Defaults that deliberately differ from Kafka's. Each row in src/config gives its reason. */
const differences = {
  'broker.heartbeat.interval.ms': '200',
  'broker.session.timeout.ms': '1300',
  'controller.quorum.election.backoff.max.ms': '500',
  'controller.quorum.election.timeout.ms': '500',
  'controller.quorum.fetch.timeout.ms': '700',
  'default.replication.factor': '3',
  'errors.deadletterqueue.copy.record.enable': 'true',
  'flush.messages': '1',
  'log.flush.interval.messages': '1',
  'min.insync.replicas': '2',
  'max.connections': '10000',
  'metric.reporters': '',
  'queued.max.request.bytes': '268435456',
  'replica.lag.time.max.ms': '10000',
  'sasl.server.max.receive.size': '65536',
  'group.share.delivery.count.limit': null,
  'share.auto.offset.reset': 'earliest',
  'share.delivery.count.limit': null,
  'share.isolation.level': 'read_committed',
  'offsets.topic.segment.bytes': '8388608',
  'zookeeper.session.timeout.ms': '6000',
}

/**
 * Keys that Kafka validates outside their ConfigDef. `accidents` are samples that Kafka accepts only through a quirk of a regular
 * expression.
 */
const validatedElsewhere = new Set(['controller.quorum.voters', 'controller.quorum.bootstrap.servers'])
const accidents = new Set([','])

function kafkaDefinitions() {
  return runJava('ConfigFacts', [], [], 'config').map((line) => JSON.parse(line))
}

describe('configurations', { skip: without('java') }, () => {
  /** @type {any[]} */
  let keys
  /** @type {any[]} */
  let values
  /** @type {Record<string, ReadonlyMap<string, any>>} */
  let tables

  before(async () => {
    const all = kafkaDefinitions()
    keys = all.filter((it) => it.fact === 'key')
    values = all.filter((it) => it.fact === 'value')
    const { brokerConfigs, dynamicOnlyBrokerConfigs } = await config('broker-configs')
    const { topicConfigs, groupConfigs, clientMetricsConfigs } = await config('topic-configs')
    tables = {
      broker: brokerConfigs,
      dynamic: dynamicOnlyBrokerConfigs,
      topic: topicConfigs,
      group: groupConfigs,
      'client-metrics': clientMetricsConfigs,
    }
  })

  test("the tables have exactly Kafka's keys, plus odradek.* and zookeeper.*", () => {
    for (const [scope, table] of Object.entries(tables)) {
      const theirs = keys.filter((it) => it.scope === scope).map((it) => it.name)
      // The ZooKeeper keys come from Kafka 3.9, the last release that had them.
      const rows = [...table.keys()].filter((name) => !/^(odradek|zookeeper)\./.test(name))
      assert.deepEqual(new Set(rows), new Set(theirs), scope)
    }
  })

  test('type, default, importance, update mode and visibility match Kafka', () => {
    for (const it of keys) {
      const row = tables[it.scope]?.get(it.name)
      const fallback = it.required ? undefined : it.default
      const mode = it.scope === 'dynamic' ? 'cluster-wide' : it.mode
      const ours = [row.type, row.kafkaDefault, row.importance, row.mode, row.internal]
      assert.deepEqual(
        ours,
        [it.type, fallback === undefined ? undefined : asRow(it.type, fallback), it.importance, mode, it.internal],
        it.name,
      )
    }
  })

  test('each default that differs from Kafka is listed here and has a reason', () => {
    const found = Object.values(tables).flatMap((table) => [...table.values()].filter((row) => row.default !== row.kafkaDefault))
    assert.deepEqual(Object.fromEntries(found.map((row) => [row.name, row.default])), differences)
    for (const row of found) assert.notEqual(row.because, undefined, row.name)
  })

  test('synonyms and their order match Kafka', async () => {
    const { brokerSynonyms } = await config('broker-configs')
    const { topicSynonyms } = await config('topic-configs')
    for (const it of keys.filter((key) => key.scope === 'broker')) assert.deepEqual(brokerSynonyms(it.name), it.synonyms, it.name)
    for (const it of keys.filter((key) => key.scope === 'topic')) {
      assert.deepEqual(
        (topicSynonyms.get(it.name) ?? []).map((/** @type {any} */ synonym) => synonym.name),
        it.synonyms,
        it.name,
      )
    }
  })

  test("sample values are normalized as in Kafka, or rejected with Kafka's message", async () => {
    const { canonical, parseValue } = await config('values')
    for (const it of values) {
      if (validatedElsewhere.has(it.name) || accidents.has(it.sample)) continue
      const row = tables[it.scope]?.get(it.name)
      const parsed = parseValue(row, it.sample)
      const ours = 'problem' in parsed ? { problem: parsed.problem } : { value: canonical(parsed.value, row.type) }
      assert.deepEqual(ours, it.problem === null ? { value: it.value } : { problem: it.problem }, `${it.name}=${JSON.stringify(it.sample)}`)
    }
  })
})

/** Converts a default as Kafka prints it to the shorter form that the rows use. @param {string} type @param {string | null} text */
function asRow(type, text) {
  return type === 'double' && text !== null && Number.isInteger(Number(text)) && !text.includes('E') ? String(Number(text)) : text
}
