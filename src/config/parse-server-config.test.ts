import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { TlsSettings } from '../base/tls-settings.ts'
import { parseServerConfig, reconfigured } from './parse-server-config.ts'
import type { ConfigProblem, PropertyEntry } from './primitives.ts'
import type { ParsedServerConfig, ServerConfig } from './server-config.ts'

const combined = {
  'process.roles': 'broker,controller',
  'node.id': '1',
  'controller.quorum.voters': '1@127.0.0.1:19092,2@127.0.0.1:19093,3@127.0.0.1:19094',
  'controller.listener.names': 'CONTROLLER',
  listeners: 'PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:19092',
  'log.dirs': 'data',
}
type Properties = Readonly<Record<string, string>>

function entries(properties: Properties): readonly PropertyEntry[] {
  return Object.entries(properties).map(([name, value], i) => ({ name, value, line: i + 1 }))
}

function parse(changes: Properties, without: readonly string[] = []): ParsedServerConfig {
  const all = Object.entries({ ...combined, ...changes }).filter(([name]) => !without.includes(name))
  return parseServerConfig(entries(Object.fromEntries(all)))
}

function configOf(parsed: ParsedServerConfig): ServerConfig {
  assert.ok('config' in parsed, JSON.stringify('problems' in parsed ? parsed.problems : []))
  return parsed.config
}

function problemsOf(parsed: ParsedServerConfig): readonly ConfigProblem[] {
  assert.ok('problems' in parsed)
  return parsed.problems
}

function onlyProblem(parsed: ParsedServerConfig): ConfigProblem {
  const problems = problemsOf(parsed)
  assert.equal(problems.length, 1, JSON.stringify(problems))
  return problems[0] ?? { line: 0, name: '', message: '' }
}

/** The node starts, with exactly one warning. */
function onlyWarning(parsed: ParsedServerConfig): ConfigProblem {
  configOf(parsed)
  assert.equal(parsed.warnings.length, 1, JSON.stringify(parsed.warnings))
  return parsed.warnings[0] ?? { line: 0, name: '', message: '' }
}

describe('server.properties', () => {
  test('bootstrap servers replace or accompany the static voters', () => {
    const dynamic = {
      'controller.quorum.bootstrap.servers': 'localhost:9093, CONTROLLER://[::1]:9094',
      'controller.quorum.auto.join.enable': 'true',
    }
    const config = configOf(parse(dynamic, ['controller.quorum.voters']))
    assert.deepEqual(config.controllerQuorumBootstrapServers, [
      { host: 'localhost', port: 9093 },
      { host: '::1', port: 9094 },
    ])
    assert.deepEqual([config.controllerQuorumVoters, config.controllerQuorumAutoJoinEnable], [[], true])
    assert.equal(configOf(parse(dynamic)).controllerQuorumVoters.length, 3)
    assert.match(onlyProblem(parse({}, ['controller.quorum.voters'])).message, /unless controller.quorum.bootstrap.servers is set/)
  })

  test('a combined node needs six lines', () => {
    const config = configOf(parse({}))
    assert.deepEqual(config.processRoles, ['broker', 'controller'])
    assert.deepEqual(config.advertisedListeners, [{ name: 'PLAINTEXT', protocol: 'PLAINTEXT', host: '127.0.0.1', port: 9092 }])
    assert.deepEqual(config.controllerAdvertisedListeners, [{ name: 'CONTROLLER', protocol: 'PLAINTEXT', host: '127.0.0.1', port: 19092 }])
    assert.equal(config.interBrokerListenerName, 'PLAINTEXT')
    assert.equal(config.metadataLogDir, 'data')
    assert.equal(config.controllerQuorumVoters.length, 3)
    assert.equal(config.staticConfig.get('broker.id'), '1')
  })

  test('an unknown key is reported with its line and a suggestion', () => {
    assert.deepEqual(onlyWarning(parse({ 'default.replicaton.factor': '3' })), {
      line: 7,
      name: 'default.replicaton.factor',
      message: 'is not a known configuration and is ignored; did you mean default.replication.factor?',
    })
  })

  test('a topic-level key gets a warning with the name of its broker synonym', () => {
    assert.match(onlyWarning(parse({ 'retention.ms': '5' })).message, /the default for all topics is log\.retention\.ms/)
  })

  test('a Kafka key without effect produces one warning', () => {
    const { warnings } = parse({ 'num.io.threads': '8', 'listener.name.plaintext.ssl.keystore.location': 'x', 'rsm.config.foo': 'y' })
    assert.deepEqual(
      warnings.map((it) => [it.line, it.name]),
      [
        [7, 'num.io.threads'],
        [8, 'listener.name.plaintext.ssl.keystore.location'],
        [9, 'rsm.config.foo'],
      ],
    )
  })

  test('with zookeeper.connect a node is broker and controller, and has no voters', () => {
    const onZooKeeper = (changes: Properties) =>
      parse({ 'zookeeper.connect': 'a:2181,b:2181/kafka', ...changes }, ['process.roles', 'controller.quorum.voters'])
    const config = configOf(onZooKeeper({ 'zookeeper.session.timeout.ms': '4000' }))
    assert.deepEqual(config.processRoles, ['broker', 'controller'])
    const connect = 'a:2181,b:2181/kafka'
    assert.deepEqual(config.zookeeper, { connect, sessionTimeoutMs: 4000, connectionTimeoutMs: 4000, digest: null, tls: null })
    const digest = { 'odradek.zookeeper.digest.username': 'u', 'odradek.zookeeper.digest.password': 'p' }
    assert.equal(onlyProblem(onZooKeeper(digest)).name, 'zookeeper.set.acl')
    assert.equal(configOf(onZooKeeper({ ...digest, 'zookeeper.set.acl': 'true' })).zookeeper?.digest, 'u:p')
    assert.match(onlyWarning(onZooKeeper({ 'zookeeper.ssl.protocol': 'TLSv1.2' })).message, /traffic is not encrypted/)
    assert.equal(onlyWarning(onZooKeeper({ 'zookeeper.ssl.crl.enable': 'true' })).name, 'zookeeper.ssl.crl.enable')
    assert.equal(onlyWarning(parse({ 'zookeeper.session.timeout.ms': '1' })).name, 'zookeeper.session.timeout.ms')
  })

  test('ZooKeeper TLS uses the keys of Kafka 3.9, and unsupported values are rejected with a remedy', () => {
    const on = (changes: Properties) => {
      const tls = { 'zookeeper.connect': 'a:2281', 'zookeeper.ssl.client.enable': 'true' }
      return parse({ ...tls, ...changes }, ['process.roles', 'controller.quorum.voters'])
    }
    const { zookeeper } = configOf(on({ 'zookeeper.ssl.keystore.location': '/a/node.p12', 'zookeeper.ssl.keystore.password': 'p' }))
    const summary = (tls: TlsSettings | null | undefined) => {
      const stores = [tls?.keystore, tls?.truststore]
      const files = stores.map((it) => (it?.kind === 'file' ? [it.type.value, it.location.value, it.password.value] : null))
      return [...files, tls?.protocols, tls?.checksHostName]
    }
    assert.deepEqual(summary(zookeeper?.tls), [['PKCS12', '/a/node.p12', 'p'], null, ['TLSv1.2'], true])
    const jks = configOf(on({ 'zookeeper.ssl.truststore.location': '/a/trust.jks' })).zookeeper?.tls
    assert.deepEqual(summary(jks)[1], ['JKS', '/a/trust.jks', null])
    const others = configOf(
      on({
        'zookeeper.clientCnxnSocket': 'org.apache.zookeeper.ClientCnxnSocketNetty',
        'zookeeper.ssl.truststore.location': '/a/trust',
        'zookeeper.ssl.truststore.type': 'pem',
        'zookeeper.ssl.enabled.protocols': 'TLSv1.3,TLSv1.2,TLSv1.1',
        'zookeeper.ssl.endpoint.identification.algorithm': '',
      }),
    ).zookeeper?.tls
    assert.deepEqual(summary(others), [null, ['PEM', '/a/trust', null], ['TLSv1.2', 'TLSv1.3'], false])
    const refused: readonly (readonly [Properties, RegExp])[] = [
      [{ 'zookeeper.ssl.keystore.location': '/a/node.bcfks' }, /is BCFKS, which is not supported/],
      [{ 'zookeeper.ssl.truststore.location': '/a/trust' }, /is not set and cannot be inferred from the extension of \/a\/trust/],
      [{ 'zookeeper.ssl.protocol': 'TLSv1.1' }, /contains TLSv1.1; only TLSv1.2 and TLSv1.3/],
      [{ 'zookeeper.clientCnxnSocket': 'org.apache.zookeeper.ClientCnxnSocketNIO' }, /the socket without TLS/],
      [{ 'zookeeper.ssl.cipher.suites': 'x' }, /the restriction would not apply/],
      [{ 'zookeeper.ssl.ocsp.enable': 'true', 'zookeeper.ssl.crl.enable': 'false' }, /the restriction would not apply/],
    ]
    for (const [changes, message] of refused) assert.match(onlyProblem(on(changes)).message, message)
  })

  test('a key removed in Kafka 4.0 is only a warning, and process.roles selects KRaft despite zookeeper.connect', () => {
    assert.match(parse({ 'inter.broker.protocol.version': '3.9' }).warnings[0]?.message ?? '', /removed in Kafka 4\.0/)
    assert.equal(configOf(parse({ 'zookeeper.connect': 'x:2181' })).zookeeper, null)
    assert.match(onlyWarning(parse({ 'zookeeper.connect': 'x:2181' })).message, /process.roles selects KRaft/)
  })

  test("voters beside zookeeper.connect are ignored with a warning, except in Kafka's online migration", () => {
    const leftover = parse({ 'zookeeper.connect': 'x:2181' }, ['process.roles'])
    assert.equal(onlyWarning(leftover).name, 'controller.quorum.voters')
    assert.deepEqual(configOf(leftover).controllerQuorumVoters, [])
    const migrating = onlyProblem(
      parse({ 'zookeeper.connect': 'x:2181', 'zookeeper.metadata.migration.enable': 'true' }, ['process.roles']),
    )
    assert.equal(migrating.name, 'controller.quorum.voters')
    assert.match(migrating.message, /migrate from-zookeeper/)
  })

  test('with ZooKeeper the broker id may be left out, unless none can be generated', () => {
    const withoutId = (changes: Properties) =>
      parse({ 'zookeeper.connect': 'x:2181', ...changes }, ['process.roles', 'controller.quorum.voters', 'node.id'])
    const usable: Properties[] = [{}, { 'broker.id': '-1' }, { 'broker.id.generation.enable': 'true', 'reserved.broker.max.id': '50' }]
    for (const changes of usable) assert.deepEqual([configOf(withoutId(changes)).nodeId, withoutId(changes).warnings], [-1, []])
    const refused: [Properties, string, RegExp][] = [
      [{ 'broker.id.generation.enable': 'FALSE' }, 'broker.id', /generation\.enable is false.*KAFKA_BROKER_ID/],
      [{ 'odradek.server.brokers': '2' }, 'broker.id', /--brokers/],
      [{ 'odradek.server.brokers': 'per-directory' }, 'broker.id', /--brokers/],
      [{ 'broker.id': '-2' }, 'broker.id', /-1 for a generated id/],
      [{ 'broker.id.generation.enable': 'no' }, 'broker.id.generation.enable', /true or false/],
      [{ 'reserved.broker.max.id': '-5' }, 'reserved.broker.max.id', /at least 0/],
    ]
    for (const [changes, name, message] of refused) {
      const problem = onlyProblem(withoutId(changes))
      assert.equal(problem.name, name)
      assert.match(problem.message, message)
    }
    assert.equal(configOf(withoutId({ 'broker.id': '2000', 'broker.id.generation.enable': 'false' })).nodeId, 2000)
    assert.equal(onlyProblem(parse({}, ['node.id'])).name, 'node.id')
  })

  test('a list of listeners that has only empty entries is refused', () => {
    for (const name of ['listeners', 'advertised.listeners', 'controller.listener.names'])
      assert.ok(
        problemsOf(parse({ [name]: ' , ' })).some((it) => it.name === name),
        name,
      )
  })

  test('all invalid values are reported together, sorted by line', () => {
    const problems = problemsOf(parse({ 'num.partitions': 'many', 'min.insync.replicas': '0' }))
    assert.deepEqual(
      problems.map((it) => [it.line, it.name]),
      [
        [7, 'num.partitions'],
        [8, 'min.insync.replicas'],
      ],
    )
  })

  test('the last value of a duplicate key wins', () => {
    const parsed = parseServerConfig([...entries(combined), { name: 'log.dirs', value: 'other', line: 20 }])
    assert.deepEqual(configOf(parsed).logDirs, ['other'])
    assert.match(parsed.warnings[0]?.message ?? '', /overrides line 6/)
  })

  test('an empty file reports every required key', () => {
    const names = problemsOf(parseServerConfig([])).map((it) => it.name)
    assert.deepEqual(names, ['process.roles', 'node.id', 'controller.quorum.voters', 'controller.listener.names'])
  })

  test('broker.id is an alias of node.id, and must match it', () => {
    assert.equal(configOf(parse({ 'broker.id': '1' }, ['node.id'])).nodeId, 1)
    assert.equal(onlyProblem(parse({ 'broker.id': '2' })).name, 'broker.id')
  })

  test('a controller must be a voter, and a broker-only node must not be one', () => {
    assert.match(onlyProblem(parse({ 'node.id': '9' })).message, /add 9@host:port/)
    const broker = parse({ 'process.roles': 'broker', listeners: 'PLAINTEXT://127.0.0.1:9092' })
    assert.match(onlyProblem(broker).message, /only a broker, but its id 1 is listed/)
  })

  test('a broker-only node cannot bind the controller listener', () => {
    assert.match(onlyProblem(parse({ 'process.roles': 'broker', 'node.id': '9' })).message, /CONTROLLER is in controller.listener.names/)
  })

  test('a nonroutable address cannot be advertised', () => {
    const listeners = 'PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:19092'
    assert.match(onlyProblem(parse({ listeners })).message, /PLAINTEXT:\/\/<routable host>:9092/)
    const config = configOf(parse({ listeners, 'advertised.listeners': 'PLAINTEXT://broker-1.example:9092' }))
    assert.equal(config.advertisedListeners[0]?.host, 'broker-1.example')
    assert.equal(config.controllerAdvertisedListeners[0]?.host, '127.0.0.1')
  })

  test('a controller on all interfaces advertises the host of the inter-broker listener', () => {
    const settings = {
      listeners: 'OUTSIDE://:9092,INSIDE://:9094,CONTROLLER://:9093',
      'advertised.listeners': 'OUTSIDE://public.example:9092,INSIDE://h1:9094',
      'listener.security.protocol.map': 'OUTSIDE:PLAINTEXT,INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'INSIDE',
      'controller.quorum.bootstrap.servers': 'h1:9093',
    }
    assert.equal(configOf(parse(settings, ['controller.quorum.voters'])).controllerAdvertisedListeners[0]?.host, 'h1')
  })

  test('a custom listener name needs a security protocol, and the inter-broker listener must be advertised', () => {
    const listeners = 'INSIDE://127.0.0.1:9092,CONTROLLER://127.0.0.1:19092'
    const unmapped = parse({ listeners, 'inter.broker.listener.name': 'INSIDE', 'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT' })
    assert.deepEqual(
      problemsOf(unmapped).map((it) => it.name),
      ['inter.broker.listener.name', 'listeners'].reverse(),
    )
    const map = 'INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT'
    assert.match(
      onlyProblem(parse({ listeners, 'listener.security.protocol.map': map })).message,
      /PLAINTEXT is not among the advertised listeners \(INSIDE\)/,
    )
    assert.equal(
      configOf(parse({ listeners, 'listener.security.protocol.map': map, 'inter.broker.listener.name': 'inside' })).interBrokerListenerName,
      'INSIDE',
    )
  })

  test('unsupported security settings are rejected, not ignored', () => {
    assert.match(
      onlyProblem(parse({ 'authorizer.class.name': 'x.Y' })).message,
      /not supported.*use org\.apache\.kafka\.metadata\.authorizer\.StandardAuthorizer/,
    )
    const tls = parse({ listeners: 'SSL://127.0.0.1:9092,CONTROLLER://127.0.0.1:19092', 'inter.broker.listener.name': 'SSL' })
    assert.match(onlyProblem(tls).message, /is required, because listener SSL uses SSL/)
  })

  test('conflicting values are rejected', () => {
    const cases: readonly (readonly [Properties, string])[] = [
      [{ 'replica.lag.time.max.ms': '100' }, 'replica.fetch.wait.max.ms'],
      [{ 'replica.socket.timeout.ms': '100' }, 'replica.socket.timeout.ms'],
      [{ 'queued.max.request.bytes': '1000' }, 'queued.max.request.bytes'],
      [{ 'max.connections.per.ip': '0' }, 'max.connections.per.ip'],
      [{ 'log.retention.hours': '0' }, 'log.retention.hours'],
      [{ 'log.roll.ms': '0' }, 'log.roll.ms'],
      [{ 'controller.quorum.bootstrap.servers': '1@127.0.0.1:19092' }, 'controller.quorum.bootstrap.servers'],
      [{ listeners: 'PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9092' }, 'listeners'],
    ]
    for (const [changes, name] of cases) assert.equal(problemsOf(parse(changes))[0]?.name, name)
  })

  test('hours and minutes become milliseconds', () => {
    assert.equal(configOf(parse({ 'log.retention.hours': '2' })).topicDefaults.retentionMs, 7_200_000)
    assert.equal(configOf(parse({ 'log.retention.hours': '2', 'log.retention.minutes': '5' })).topicDefaults.retentionMs, 300_000)
    assert.equal(configOf(parse({ 'log.retention.hours': '-1' })).topicDefaults.retentionMs, -1)
  })

  test('a dynamic value overrides the file, unless it is read-only or invalid', () => {
    const config = configOf(parse({ 'log.retention.minutes': '5', 'max.connections': '50' }))
    const layer = new Map([
      ['log.retention.ms', '77'],
      ['max.connections', '60'],
      ['num.partitions', '9'],
      ['message.max.bytes', 'x'],
    ])
    const after = reconfigured(config, layer, new Map([['max.connections', '70']]))
    assert.deepEqual([after.topicDefaults.retentionMs, after.maxConnections, after.numPartitions], [77, 70, 1])
    assert.equal(after.topicDefaults.maxMessageBytes, 1048588)
    assert.equal(reconfigured(after, new Map(), new Map()).maxConnections, 50)
  })

  test('names of Object.prototype properties are treated like any other key', () => {
    assert.equal(onlyWarning(parseServerConfig([...entries(combined), { name: '__proto__', value: 'x', line: 9 }])).name, '__proto__')
    assert.equal(onlyWarning(parseServerConfig([...entries(combined), { name: 'constructor', value: 'x', line: 9 }])).name, 'constructor')
  })
})
