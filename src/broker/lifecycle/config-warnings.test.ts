// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { ResourceType, validateBrokerConfigs } from '../../config/alter.ts'
import { brokerConfigs, dynamicOnlyBrokerConfigs } from '../../config/broker-configs.ts'
import type { ConfigKey } from '../../config/config-key.ts'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { logSettings, topicConfigOf } from '../../config/effective-topic-config.ts'
import { takesEffect } from '../../config/ineffective-configs.ts'
import { noLayer } from '../../config/layers.ts'
import { reconfigured } from '../../config/parse-server-config.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { groupConfigs, topicConfigs } from '../../config/topic-configs.ts'
import { validateValue } from '../../config/values.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ask, createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { consumerGroupConfigOf, shareGroupConfigOf, streamsGroupConfigOf } from '../coordinators/group-settings.ts'
import { shareSettingsOf } from '../share/share-settings.ts'
import { repairKeys } from '../../config/tables/repair.ts'

const { config } = new ClusterWorld(1, 1).node(1)
const candidates = [
  '*',
  '2',
  '7000',
  '50000',
  '2000000',
  '0.25',
  'true',
  'false',
  'compact',
  'gzip',
  'LogAppendTime',
  'localhost:3',
  'latest',
  'read_uncommitted',
  '200',
  '10/1m',
]
/** Read by name from the merged layers, without a typed field. */
const readByName = [
  'cordoned.log.dirs',
  ...Object.values(deadLetterKeys),
  ...dynamicOnlyBrokerConfigs.keys(),
  ...Object.values(repairKeys).map((it) => it.name),
  'unclean.leader.election.enable',
  'odradek.broker.demotion.enable',
  'odradek.cluster.name',
  'odradek.internal.topic.protection.enable',
  'odradek.queue.former.names',
  'odradek.queue.timers.pending',
  'odradek.unclean.recovery.enable',
  'odradek.unclean.recovery.wait.ms',
  'remote.log.delete.on.disable',
  'remote.storage.enable',
  'ssl.cipher.suites',
  'ssl.enabled.protocols',
  'ssl.endpoint.identification.algorithm',
]

/** The code that could act on a setting. */
const sources = ['broker', 'controller/state', 'coordinators', 'log']
  .flatMap((name) => {
    const directory = new URL(`../../../src/${name}/`, import.meta.url)
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((it) => /(?<!\.test)\.ts$/.test(it))
    return files.map((it) => readFileSync(new URL(it, directory), 'utf8'))
  })
  .join('\n')

/** Whether some valid value of the key changes a field of the typed settings, and the broker's code reads that field. */
function reachesCode(key: ConfigKey, settingsOf: (layer: ConfigLayer) => object): boolean {
  const before = new Map(Object.entries(settingsOf(noLayer)))
  return candidates
    .filter((value) => validateValue(key, value) === null)
    .flatMap((value) => Object.entries(settingsOf(new Map([[key.name, value]]))))
    .some(([field, value]) => !isDeepStrictEqual(value, before.get(field)) && new RegExp(`\\b${field}\\b(?!:)`).test(sources))
}

function topicSettings(topic: ConfigLayer, broker: ConfigLayer): object {
  const effective = topicConfigOf(topic, broker)
  return { ...effective, ...logSettings(effective) }
}

function assertTable(type: ResourceType, keys: Iterable<ConfigKey>, ...readers: readonly ((layer: ConfigLayer) => object)[]): void {
  const wrong = [...keys].filter(
    (key) => takesEffect({ type, name: '' }, key.name) !== (readByName.includes(key.name) || readers.some((it) => reachesCode(key, it))),
  )
  assert.deepEqual(
    wrong.map(({ name }) => name),
    [],
  )
}

test('a dynamic broker key is refused, reaches the code, or gets a warning', () => {
  const isAccepted = ({ name }: ConfigKey) => candidates.some((value) => validateBrokerConfigs(new Map([[name, value]]), true) === null)
  const keys = [...brokerConfigs.values(), ...dynamicOnlyBrokerConfigs.values()].filter(isAccepted)
  assert.ok(keys.length > 50)
  assertTable(ResourceType.BROKER, keys, (layer) => ({ ...reconfigured(config, noLayer, layer), ...topicSettings(noLayer, layer) }))
})

test('a dynamic key store of a listener gets no warning', () => {
  assert.ok(takesEffect({ type: ResourceType.BROKER, name: '1' }, 'listener.name.client.ssl.keystore.location'))
})

test('a topic key reaches the code or gets a warning', () => {
  assertTable(ResourceType.TOPIC, topicConfigs.values(), (layer) => topicSettings(layer, noLayer))
})

test('a group key reaches the code or gets a warning', () => {
  assertTable(
    ResourceType.GROUP,
    groupConfigs.values(),
    (layer) => consumerGroupConfigOf(layer, config),
    (layer) => shareGroupConfigOf(layer, config),
    (layer) => streamsGroupConfigOf(layer, config),
    (layer) => shareSettingsOf(layer, config.sharePartitions, false),
  )
})

test('setting a config without effect logs a warning without its value; other changes and a restart log none', async () => {
  const world = new ClusterWorld(1, 2)
  await world.startAll()
  await createTopic(world, 't', 1, { preallocate: 'true', 'retention.ms': '1000' })
  const changes = [
    [ResourceType.TOPIC, 't', 'compression.lz4.level', '3'],
    [ResourceType.TOPIC, 't', 'preallocate', null],
    [ResourceType.BROKER, '', 'num.io.threads', '9'],
    [ResourceType.BROKER, '', 'unclean.leader.election.enable', 'true'],
    [ResourceType.BROKER, '1', 'unclean.leader.election.enable', 'true'],
    [ResourceType.BROKER, '1', 'listener.name.plaintext.max.connections', '100'],
    [ResourceType.BROKER, '1', 'max.connections', '100'],
    [ResourceType.GROUP, 'g', 'share.auto.offset.reset', 'earliest'],
    [ResourceType.GROUP, 'g', 'consumer.session.timeout.ms', '50000'],
  ] as const
  for (const [resourceType, resourceName, name, value] of changes) {
    const resources = [{ resourceType, resourceName, configs: [{ name, value, configOperation: value === null ? 1 : 0 }] }]
    const { responses } = await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    assert.equal(responses[0]?.errorCode, ErrorCode.NONE, name)
  }
  await world.stop(1)
  await world.startAll()
  assert.deepEqual(
    world.lines.flatMap((line) => /warn dynamic-config-without-effect: The dynamic config (.*) is stored/.exec(line)?.[1] ?? []),
    [
      'preallocate of topic t',
      'compression.lz4.level of topic t',
      'num.io.threads of all brokers',
      'unclean.leader.election.enable of broker 1',
      'listener.name.plaintext.max.connections of broker 1',
    ],
  )
})
