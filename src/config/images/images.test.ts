import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Environment, propertiesOfEnvironment } from '../environment.ts'
import { bitnamiDefaults, isForBitnami } from './bitnami.ts'
import { clusterIdOfEnvironment } from './cluster-id.ts'
import { unsupportedImageFeatures } from './unsupported.ts'

const defaultsOf = (environment: Environment) =>
  Object.fromEntries(bitnamiDefaults(environment, propertiesOfEnvironment(environment)).map((it) => [it.name, it.value]))
const refusalsOf = (environment: Environment, file = '') =>
  unsupportedImageFeatures(environment, propertiesOfEnvironment(environment), (path) => path === file)

const combined = {
  KAFKA_CFG_NODE_ID: '0',
  KAFKA_CFG_PROCESS_ROLES: 'controller,broker',
  KAFKA_CFG_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9094',
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
}
const zookeeper = { KAFKA_CFG_ZOOKEEPER_CONNECT: 'zookeeper:2181', ALLOW_PLAINTEXT_LISTENER: 'yes' }

test("only Bitnami's own variables select its defaults", () => {
  assert.deepEqual([combined, { ALLOW_PLAINTEXT_LISTENER: 'yes' }, { KAFKA_NODE_ID: '1' }].map(isForBitnami), [true, true, false])
})

test('ALLOW_PLAINTEXT_LISTENER alone gives a combined node, unless KRaft is off', () => {
  assert.deepEqual(defaultsOf({ ALLOW_PLAINTEXT_LISTENER: 'yes', KAFKA_BROKER_ID: '7' }), {
    'process.roles': 'broker,controller',
    'node.id': '7',
    'controller.listener.names': 'CONTROLLER',
    listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
    'controller.quorum.voters': '7@localhost:9093',
  })
  for (const environment of [zookeeper, { ALLOW_PLAINTEXT_LISTENER: 'no' }, { ALLOW_PLAINTEXT_LISTENER: 'yes', KAFKA_ENABLE_KRAFT: 'no' }])
    assert.deepEqual(defaultsOf(environment), {})
})

test('a node is its own quorum only if it names no controller', () => {
  const votersWith = (more: Environment) => defaultsOf({ ...combined, ...more })['controller.quorum.voters']
  assert.equal(votersWith({}), '0@localhost:9094')
  assert.equal(votersWith({ KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'a:9093' }), undefined)
  assert.equal(votersWith({ KAFKA_INITIAL_CONTROLLERS: '0@a:9093:x' }), undefined)
  assert.equal(votersWith({ KAFKA_CFG_PROCESS_ROLES: 'broker' }), undefined)
})

test('the listeners still follow advertised ones that include the controller', () => {
  const environment = { ...combined, KAFKA_CFG_LISTENERS: '', KAFKA_CFG_ADVERTISED_LISTENERS: 'PLAINTEXT://a:1,CONTROLLER://a:2' }
  assert.equal(defaultsOf(environment)['listeners'], undefined)
})

test('INTERNAL is the inter-broker listener if there is no PLAINTEXT one', () => {
  const nameWith = (listeners: string) => defaultsOf({ ...zookeeper, KAFKA_CFG_LISTENERS: listeners })['inter.broker.listener.name']
  assert.deepEqual([nameWith('INTERNAL://:1,CLIENT://:2'), nameWith('INTERNAL://:1,PLAINTEXT://:2')], ['INTERNAL', undefined])
})

test("the client authentication of one SSL listener does not stand for another's", () => {
  const environment = {
    ...zookeeper,
    KAFKA_CFG_LISTENERS: 'INTERNAL://:1,CLIENT://:2',
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: 'INTERNAL:SSL,CLIENT:SSL',
    KAFKA_CFG_LISTENER_NAME_INTERNAL_SSL_CLIENT_AUTH: 'required',
  }
  assert.match(refusalsOf(environment).join(), /set KAFKA_CFG_SSL_CLIENT_AUTH/)
  assert.deepEqual(refusalsOf({ ...environment, KAFKA_CFG_LISTENER_NAME_CLIENT_SSL_CLIENT_AUTH: 'none' }), [])
})

test("KAFKA_CLUSTER_ID counts only in the image, with Bitnami's variables", () => {
  const given = { KAFKA_CLUSTER_ID: 'id', ODRADEK_IMAGE_ROOT: '/' }
  const environments = [{ ...given, ...combined }, given, { ...combined, KAFKA_CLUSTER_ID: 'id' }]
  assert.deepEqual(environments.map(clusterIdOfEnvironment), [{ id: 'id', setting: 'KAFKA_CLUSTER_ID', isBinding: false }, null, null])
})

test("a volume need not match Bitnami's cluster id in the image, but it must always match CLUSTER_ID", () => {
  const given = { KAFKA_KRAFT_CLUSTER_ID: 'b', KAFKA_CLUSTER_ID: 'c' }
  const inImage = { ...given, ODRADEK_IMAGE_ROOT: '/' }
  assert.deepEqual([inImage, given, { ...inImage, CLUSTER_ID: 'a' }].map(clusterIdOfEnvironment), [
    { id: 'b', setting: 'KAFKA_KRAFT_CLUSTER_ID', isBinding: false },
    { id: 'b', setting: 'KAFKA_KRAFT_CLUSTER_ID', isBinding: true },
    { id: 'a', setting: 'CLUSTER_ID', isBinding: true },
  ])
})

test("Bitnami's prefix keeps the underscore of a listener named SASL_SSL", () => {
  const entries = propertiesOfEnvironment({
    KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required',
    KAFKA_CFG_LISTENER_NAME_SASL_SSL_CLIENT_AUTH: 'required',
  })
  assert.deepEqual(
    entries.map((it) => it.name),
    ['listener.name.sasl.ssl.client.auth', 'listener.name.sasl_ssl.ssl.client.auth'],
  )
})

test('a feature of another image is refused in one sentence, without its value', () => {
  const secured = (protocol: string) => ({
    ...combined,
    KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: `PLAINTEXT:${protocol},CONTROLLER:PLAINTEXT`,
  })
  const wurstmeister = { KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181' }
  const refused: [Environment, RegExp][] = [
    [
      { ...secured('SASL_PLAINTEXT'), KAFKA_CLIENT_USERS: 'secret', KAFKA_INTER_BROKER_USER: 'secret' },
      /^KAFKA_CLIENT_USERS .*JAAS_CONFIG/,
    ],
    [{ ...secured('SSL'), KAFKA_CERTIFICATE_PASSWORD: 'secret' }, /^KAFKA_CERTIFICATE_PASSWORD .*KAFKA_SSL_KEYSTORE_LOCATION/],
    [secured('SSL'), /set KAFKA_CFG_SSL_CLIENT_AUTH to required or none/],
    [{ ...zookeeper, KAFKA_ZOOKEEPER_PROTOCOL: 'SASL' }, /^KAFKA_ZOOKEEPER_PROTOCOL /],
    [{ ...combined, KAFKA_NODE_ID_COMMAND: 'secret' }, /^KAFKA_NODE_ID_COMMAND /],
    [{ ...wurstmeister, KAFKA_CREATE_TOPICS: 'secret:1:1' }, /^KAFKA_CREATE_TOPICS .*ODRADEK_RESOURCES/],
    [{ ...wurstmeister, KAFKA_ADVERTISED_HOST_NAME: 'secret' }, /KAFKA_ADVERTISED_LISTENERS=/],
  ]
  for (const [environment, expected] of refused) {
    const [sentence = '', ...others] = refusalsOf(environment)
    assert.match(sentence, expected)
    assert.doesNotMatch(sentence, /secret|\. [A-Z]/)
    assert.deepEqual(others, [])
  }
  assert.match(refusalsOf({}, '/bitnami/kafka/config/server.properties').join(), /mount it at \/mnt\/shared\/config/)

  const withoutEffect: Environment[] = [
    { ...combined, KAFKA_CLIENT_USERS: 'a', KAFKA_TLS_TYPE: 'PEM', KAFKA_CREATE_TOPICS: 'a:1:1', KAFKA_ZOOKEEPER_PROTOCOL: 'SSL' },
    { ...zookeeper, KAFKA_ZOOKEEPER_PROTOCOL: 'PLAINTEXT', KAFKA_CREATE_TOPICS: 'a:1:1' },
    { ...secured('SSL'), KAFKA_CFG_SSL_CLIENT_AUTH: 'none' },
    { KAFKA_LISTENERS: 'SSL://:9092' },
    { ...wurstmeister, KAFKA_CREATE_TOPICS: '', KAFKA_ADVERTISED_HOST_NAME: 'a', KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://a:9092' },
  ]
  for (const environment of withoutEffect) assert.deepEqual(refusalsOf(environment), [])
})

test('KAFKA_ENABLE_KRAFT is not reported as an unknown property', () => {
  assert.deepEqual(propertiesOfEnvironment({ KAFKA_ENABLE_KRAFT: 'yes' }), [])
})
