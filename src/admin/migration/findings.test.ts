import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../base/units.ts'
import type { TopicDescription } from '../topics.ts'
import { featureFindings, releaseFindings } from './feature-findings.ts'
import { finding, merged, type MigrationFinding } from './findings.ts'
import { nodeFindings } from './node-findings.ts'
import type { NodeSettings, ResourceSettings } from './stored-settings.ts'
import { topicFindings } from './topic-findings.ts'

type Values = Readonly<Record<string, string | null>>

const layer = (values: Values = {}) => new Map(Object.entries(values))
const summary = (findings: Iterable<MigrationFinding>): string[] =>
  merged([...findings]).map(({ level, code, subjects }) => [level, code, ...subjects].join(' '))

const plain: Values = {
  'process.roles': 'broker,controller',
  'node.id': '1',
  'controller.quorum.voters': '1@h1:9093',
  listeners: 'CLIENTS://h1:9092,CONTROLLER://h1:9093',
  'inter.broker.listener.name': 'CLIENTS',
  'listener.security.protocol.map': 'CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT',
  'controller.listener.names': 'CONTROLLER',
  'log.dirs': '/data',
}
const secured: Values = {
  'listener.security.protocol.map': 'CLIENTS:SASL_SSL,CONTROLLER:PLAINTEXT',
  'ssl.keystore.location': '/keystore.jks',
  'ssl.keystore.password': null,
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.clients.plain.sasl.jaas.config': null,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': null,
}

function ofNode(file: Values, others: Partial<Record<keyof NodeSettings, Values>> = {}): string[] {
  const { dynamicDefault, dynamicBroker, defaults } = others
  return summary(
    nodeFindings({
      file: layer({ ...plain, ...file }),
      dynamicDefault: layer(dynamicDefault),
      dynamicBroker: layer(dynamicBroker),
      defaults: layer(defaults),
    }),
  )
}

test('a plain node has no findings, and hidden values are reported instead of refused', () => {
  assert.deepEqual(ofNode({}), [])
  assert.deepEqual(ofNode(secured), [
    'unchecked hidden-values listener.name.clients.plain.sasl.jaas.config ssl.keystore.password super.users',
    'unchecked node-files',
  ])
})

for (const [key, value, expected] of [
  ['sasl.enabled.mechanisms', 'PLAIN,GSSAPI', 'blocker kerberos'],
  ['delegation.token.secret.key', null, 'blocker delegation-tokens'],
  ['remote.log.storage.system.enable', 'true', 'blocker tiered-storage'],
  ['authorizer.class.name', 'com.example.Authorizer', 'blocker java-plugin'],
  ['principal.builder.class', 'com.example.Builder', 'blocker java-plugin'],
  ['ssl.engine.factory.class', 'com.example.Factory', 'blocker java-plugin'],
  ['replica.selector.class', 'com.example.KerberosSelector', 'warning java-plugin'],
  ['ssl.keystore.type', 'BCFKS', 'blocker security'],
  ['create.topic.policy.class.name', 'com.example.Policy', 'warning java-plugin'],
  ['group.consumer.assignors', 'uniform,com.example.Assignor', 'warning java-plugin'],
  ['metric.reporters', 'com.example.Reporter', 'warning java-plugin'],
  ['confluent.balancer.enable', null, 'warning setting'],
  ['num.io.threads', '16', 'note no-effect'],
] as const) {
  test(`${key}=${value ?? '(hidden)'} is a ${expected}`, () => {
    const found = ofNode({ ...secured, [key]: value }).filter((it) => !/^(?:unchecked|note)/.test(it) || it.startsWith(expected))
    assert.deepEqual(found, [`${expected} ${key}`])
  })
}

test('OAUTHBEARER is checked although its JAAS entry is hidden', () => {
  const found = ofNode({ ...secured, 'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER' })
  assert.ok(found.includes('blocker security sasl.oauthbearer.jwks.endpoint.url'), found.join('\n'))
})

test('dynamic values are checked, and do not hide the values of the file', () => {
  const kerberos = { 'sasl.enabled.mechanisms': 'PLAIN,GSSAPI' }
  const expected = 'blocker kerberos sasl.enabled.mechanisms'
  assert.equal(ofNode(secured, { dynamicBroker: kerberos })[0], expected)
  assert.equal(ofNode({ ...secured, ...kerberos }, { dynamicBroker: { 'sasl.enabled.mechanisms': 'PLAIN' } })[0], expected)
  assert.deepEqual(ofNode({}, { dynamicBroker: { listeners: 'CLIENTS://h1:9094,CONTROLLER://h1:9093' } }), [
    'blocker dynamic-setting listeners',
  ])
  assert.deepEqual(ofNode({}, { dynamicDefault: { 'log.retention.ms': '5', 'num.io.threads': '4' } }), ['note no-effect num.io.threads'])
})

test("defaults are compared with the node's own, which depend on its release", () => {
  const defaults = {
    'zookeeper.session.timeout.ms': '18000',
    'max.connections': '2147483647',
    'num.partitions': '1',
    'log.message.timestamp.after.max.ms': '9223372036854775807',
  }
  assert.deepEqual(ofNode({}, { defaults }), [
    'warning default-differs log.message.timestamp.after.max.ms',
    'note default-differs max.connections',
  ])
})

test('feature levels outside the supported range block, also those of unknown features', () => {
  const current = { 'metadata.version': 30, 'kraft.version': 1, 'eligible.leader.replicas.version': 1 }
  const found = (levels: object): string[] => summary(featureFindings(new Map(Object.entries(levels))))
  assert.deepEqual(found({ ...current, 'later.version': 0 }), [])
  assert.deepEqual(found({ ...current, 'metadata.version': 34, 'later.version': 1 }), [
    'blocker feature-too-new metadata.version',
    'blocker feature-too-new later.version',
  ])
  assert.deepEqual(found({}), [
    'blocker feature-too-old metadata.version',
    'note static-quorum kraft.version',
    'note elr-disabled eligible.leader.replicas.version',
  ])
  assert.deepEqual(
    [20, 33, 34].map((level) => summary(releaseFindings(level))),
    [['blocker older-kafka'], [], ['note newer-kafka']],
  )
})

test('topics are judged by their replicas, their ISR and their settings', () => {
  const topic = (name: string, replicas: number[], isr = replicas): TopicDescription => ({
    name,
    id: NO_UUID,
    isInternal: false,
    partitions: [{ partition: 0, leader: isr[0] ?? null, leaderEpoch: 0, replicas, isr, offlineReplicas: [] }],
  })
  const topics = [topic('safe', [1, 2, 3]), topic('one', [1]), topic('two', [1, 2]), topic('behind', [1, 2, 3], [1, 2])]
  const own = (values: Values): ResourceSettings => ({ overrides: layer(values), effective: layer(values) })
  const settings = new Map<string, ResourceSettings | null>(topics.map(({ name }) => [name, own({ 'min.insync.replicas': '2' })]))
  settings.set('tiered', own({ 'remote.storage.enable': 'true', preallocate: 'true' })).set('denied', null)
  assert.deepEqual(summary(topicFindings([...topics, topic('tiered', [1, 2]), topic('denied', [1, 2])], settings)), [
    'blocker tiered-storage tiered',
    'blocker out-of-sync behind-0',
    'warning single-replica one',
    'warning min-isr-all two',
    'unchecked resource-settings denied',
    'note no-effect tiered',
  ])
})

test('equal findings of several nodes become one', () => {
  const same = finding('note', 'code', [], 'Message.', 'Remedy.')
  assert.deepEqual(merged([3, 1, 3].map((id) => ({ ...same, nodeIds: [id] }))), [{ ...same, nodeIds: [1, 3] }])
})

test('a limit on decompressed records is no finding, wherever it is set', () => {
  const limit = { 'max.decompressed.message.bytes': '1000' }
  const settings = new Map([['t', { overrides: layer(limit), effective: layer(limit) }]])
  assert.deepEqual([...ofNode(limit), ...ofNode({}, { dynamicDefault: limit }), ...summary(topicFindings([], settings))], [])
})
