import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validateBrokerConfigs } from './alter.ts'
import { propertiesOfEnvironment } from './environment.ts'
import { parseJaasFile } from './jaas.ts'
import { type JaasFileSource, loginModules, noJaasFile } from './jaas-lookup.ts'
import { noLayer } from './layers.ts'
import { parseServerConfig, reconfigured } from './parse-server-config.ts'
import type { ServerConfig } from './server-config.ts'

type Properties = Readonly<Record<string, string | undefined>>

const plainKey = 'listener.name.client.plain.sasl.jaas.config'
const plain = (options: string): string => `${loginModules.plain} required ${options};`
const scram = (options: string): string => `${loginModules.scram} required ${options};`
const base: Properties = {
  'process.roles': 'broker,controller',
  'node.id': '1',
  'log.dirs': '/data',
  'controller.quorum.voters': '1@h:9093',
  listeners: 'CLIENT://h:9092,CONTROLLER://h:9093,INTERNAL://h:9094',
  'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT',
  'controller.listener.names': 'CONTROLLER',
  'inter.broker.listener.name': 'INTERNAL',
  'sasl.enabled.mechanisms': 'PLAIN',
  [plainKey]: plain('user_alice="hunter2" user_bob="a #b" '),
}
const fileOf =
  (text: string): JaasFileSource =>
  () => ({ path: '/jaas.conf', sections: parseJaasFile(text) })

function parse(properties: Properties, jaasFile: JaasFileSource | null = noJaasFile) {
  const entries = Object.entries({ ...base, ...properties }).flatMap(([name, value]) =>
    value === undefined ? [] : [{ name, value, line: 0 }],
  )
  return parseServerConfig(entries, jaasFile)
}

function configOf(properties: Properties, jaasFile?: JaasFileSource | null): ServerConfig {
  const parsed = parse(properties, jaasFile)
  assert.ok('config' in parsed, JSON.stringify(parsed))
  return parsed.config
}

function problemsOf(properties: Properties, jaasFile?: JaasFileSource): string {
  const parsed = parse(properties, jaasFile)
  assert.ok('problems' in parsed)
  const text = parsed.problems.map((it) => `${it.name} ${it.message}`).join('\n')
  assert.doesNotMatch(text, /hunter2/)
  return text
}

function usersOf(config: ServerConfig): readonly string[] {
  const mechanisms = config.sasl.listeners.get('CLIENT')?.mechanisms ?? []
  return mechanisms.flatMap((it) => (it.name === 'PLAIN' ? [...it.passwords].map((user) => user.join(':')) : [])).sort()
}

test('a client listener needs neither a JAAS file nor the inter-node mechanisms, and its settings give no warning', () => {
  const unread = (): never => assert.fail('the file is not needed')
  assert.deepEqual(usersOf(configOf({}, unread)), ['alice:hunter2', 'bob:a #b'])
  assert.deepEqual(parse({ 'listener.name.client.plain.connections.max.reauth.ms': '1' }).warnings, [])
})

test('the prefix of a mechanism overrides that of a listener, which overrides the plain key', () => {
  const { sasl } = configOf({
    'sasl.enabled.mechanisms': 'GSSAPI',
    'listener.name.client.sasl.enabled.mechanisms': 'PLAIN, SCRAM-SHA-512',
    'listener.name.client.scram-sha-512.sasl.jaas.config': scram(''),
    'connections.max.reauth.ms': '1',
    'listener.name.client.connections.max.reauth.ms': '2',
    'listener.name.client.scram-sha-512.connections.max.reauth.ms': '3',
  })
  const listener = sasl.listeners.get('CLIENT')
  assert.deepEqual(
    listener?.mechanisms.map((it) => `${it.name} ${it.sessionMsMax}`),
    ['PLAIN 2', 'SCRAM-SHA-512 3'],
  )
  assert.deepEqual([listener?.frameBytesMax, listener?.failureDelayMs], [65_536, 100])
})

test("sasl.jaas.config overrides the listener's section of the file, which overrides KafkaServer", () => {
  const general = `KafkaServer { ${scram('user_x="0"')} ${plain('user_a="1"')} ${plain('user_a="2" user_b="2"')} }; Client { Other required; };`
  const both = `${general} client.KafkaServer { ${plain('user_c="3"')} };`
  assert.deepEqual(usersOf(configOf({ [plainKey]: undefined }, fileOf(general))), ['a:1', 'b:2'])
  assert.deepEqual(usersOf(configOf({ [plainKey]: undefined }, fileOf(both))), ['c:3'])
  assert.deepEqual(usersOf(configOf({ [plainKey]: plain('user_d="4"') }, fileOf(both))), ['d:4'])
})

test('a tool that opens no connections does not need the JAAS file', () => {
  assert.deepEqual(usersOf(configOf({ [plainKey]: undefined }, null)), [])
})

test("the container image's variables name listeners and mechanisms", () => {
  const variables = (variable: string): Properties => ({
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    ...Object.fromEntries(propertiesOfEnvironment({ [variable]: scram('') }).map((it) => [it.name, it.value])),
  })
  configOf(variables('KAFKA_LISTENER_NAME_CLIENT_SCRAM___SHA___256_SASL_JAAS_CONFIG'))
  assert.match(
    problemsOf(variables('KAFKA_LISTENER_NAME_CLIENT_SCRAM_SHA_256_SASL_JAAS_CONFIG')),
    /Rename .*scram\.sha\.256.*___ for a hyphen/,
  )
})

test('settings that cannot be enforced stop the node, with a remedy', () => {
  const asInterBroker = { 'inter.broker.listener.name': 'CLIENT', 'sasl.mechanism.inter.broker.protocol': 'PLAIN' }
  const cases: readonly (readonly [Properties, RegExp, JaasFileSource?])[] = [
    [{ 'sasl.enabled.mechanisms': undefined }, /^sasl.enabled.mechanisms is not set, and its default GSSAPI .* needs one or more of PLAIN/],
    [{ 'sasl.enabled.mechanisms': '' }, /is empty/],
    [{ 'sasl.enabled.mechanisms': 'PLAIN,GSSAPI' }, /contains GSSAPI, but Kerberos is not supported/],
    [{ 'sasl.enabled.mechanisms': 'plain' }, /case-sensitive; write PLAIN/],
    [{ [plainKey]: undefined, 'sasl.jaas.config': plain('') }, /plain.sasl.jaas.config is not set, and KAFKA_OPTS names no JAAS file/],
    [{ [plainKey]: undefined }, /no entry in a section client.KafkaServer or KafkaServer/, fileOf(`KafkaClient { ${plain('')} };`)],
    [{ [plainKey]: undefined }, /\/jaas.conf:2 uses Krb5LoginModule/, fileOf('KafkaServer {\n a.Krb5LoginModule required; };')],
    [{ [plainKey]: plain('user_a="hunter2') }, /is invalid at character 73 of its value: this quote is not closed/],
    [{ [plainKey]: plain('') + plain('') }, /exactly one login module/],
    [{ [plainKey]: 'com.sun.security.auth.module.JndiLoginModule required;' }, /JndiLoginModule, but Java classes cannot be loaded/],
    [{ [plainKey]: 'hunter2 required;' }, /an unknown login module/],
    [{ 'listener.name.client.plain.sasl.server.callback.handler.class': 'a.Ldap' }, /^listener.name.client.plain.* names a.Ldap, but Java/],
    [{ 'listener.name.client.plain.sasl.login.class': 'a.Login' }, /names a.Login/],
    [{ ...asInterBroker, 'sasl.client.callback.handler.class': 'a.Client' }, /names a.Client/],
    [{ 'principal.builder.class': 'a.Builder' }, /names a.Builder/],
    [{ 'delegation.token.secret.key': 'hunter2' }, /delegation tokens, which are not supported/],
  ]
  for (const [properties, expected, file] of cases) assert.match(problemsOf(properties, file), expected)
})

test('a setting that no login uses causes only a warning', () => {
  const classes = ['sasl.server.callback.handler.class', 'sasl.client.callback.handler.class', 'sasl.login.callback.handler.class']
  for (const name of [...classes, 'sasl.login.class']) {
    const parsed = parse({ [name]: 'a.Class' })
    assert.ok('config' in parsed && parsed.warnings.some((it) => it.name === name && it.message.includes('no effect')), name)
  }
  const withKerberos = fileOf(`KafkaServer { a.Krb5LoginModule required; ${plain('user_carol="3"')} };`)
  assert.deepEqual(usersOf(configOf({ [plainKey]: undefined }, withKerberos)), ['carol:3'])
})

test('a node without security ignores SASL settings', () => {
  const { sasl } = configOf({
    'listener.security.protocol.map': 'CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT',
    'sasl.enabled.mechanisms': 'GSSAPI',
    'principal.builder.class': 'a.Builder',
    'delegation.token.secret.key': 'k',
    [plainKey]: 'invalid',
  })
  assert.equal(sasl.listeners.size, 0)
})

test("a broker's dynamic configuration replaces the users of a listener, unless it is invalid", () => {
  const config = configOf({})
  const update = (name: string, value: string): ServerConfig => reconfigured(config, noLayer, new Map([[name, value]]))
  assert.deepEqual(usersOf(update(plainKey, plain('user_carol="3"'))), ['carol:3'])
  assert.equal(update('listener.name.other.sasl.enabled.mechanisms', 'x').sasl.listeners.get('CLIENT'), config.sasl.listeners.get('CLIENT'))
  const invalid = update('listener.name.client.sasl.enabled.mechanisms', 'SCRAM-SHA-256')
  assert.match(invalid.sasl.listeners.get('CLIENT')?.rejectedUpdate ?? '', /scram-sha-256.sasl.jaas.config is not set/)
  assert.deepEqual(usersOf(invalid), usersOf(config))
  assert.match(validateBrokerConfigs(new Map([[plainKey, 'a.JndiLoginModule required;']]), true) ?? '', /Java classes cannot be loaded/)
})

const betweenNodes: Properties = {
  'listener.security.protocol.map': 'CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.controller.plain.sasl.jaas.config': plain('username="voter" password="1" user_voter="1"'),
}
const nodeFile = fileOf(`KafkaServer { ${scram('username="broker" password="2"')} };`)

test("a node's own logins come from the JAAS entries of the listeners that it connects to", () => {
  const brokerOnly = { 'process.roles': 'broker', 'node.id': '2', listeners: 'CLIENT://h:9092,INTERNAL://h:9094' }
  for (const roles of [{}, brokerOnly]) {
    const { interBroker, controller } = configOf({ ...betweenNodes, ...roles }, nodeFile).sasl
    assert.deepEqual(interBroker, { mechanism: 'SCRAM-SHA-256', username: 'broker', password: '2' })
    assert.deepEqual(controller, { mechanism: 'PLAIN', username: 'voter', password: '1' })
  }
  const controllerOnly = {
    'process.roles': 'controller',
    listeners: 'CONTROLLER://h:9093',
    'sasl.mechanism.inter.broker.protocol': undefined,
  }
  assert.equal(configOf({ ...betweenNodes, ...controllerOnly }, nodeFile).sasl.interBroker, null)
})

test('a broker that could not log in to other nodes does not start', () => {
  const problems = (properties: Properties): string => problemsOf({ ...betweenNodes, ...properties }, nodeFile)
  assert.match(problems({ 'sasl.mechanism.controller.protocol': undefined }), /^sasl.mechanism.controller.protocol is not set.*GSSAPI/)
  assert.match(problems({ 'sasl.enabled.mechanisms': 'PLAIN' }), /is SCRAM-SHA-256, which listener INTERNAL does not enable/)
  assert.match(problems({ 'listener.name.controller.plain.sasl.jaas.config': plain('user_a="hunter2"') }), /has no login .*add username=/)
})

test('the controller listener that a ZooKeeper configuration lacks is secured like the inter-broker listener', () => {
  const { sasl } = configOf(
    {
      ...betweenNodes,
      'process.roles': undefined,
      'controller.quorum.voters': undefined,
      'controller.listener.names': undefined,
      'sasl.mechanism.controller.protocol': undefined,
      'zookeeper.connect': 'zk:2181',
      listeners: 'CLIENT://h:9092,INTERNAL://h:9094',
      'listener.name.internal.sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    },
    nodeFile,
  )
  assert.deepEqual(sasl.listeners.get('CONTROLLER'), sasl.listeners.get('INTERNAL'))
  assert.deepEqual([sasl.controller?.mechanism, sasl.controller], ['SCRAM-SHA-256', sasl.interBroker])
})
