// @needs own-process
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { Log } from '../base/ports.ts'
import { type Environment, logLevelOfEnvironment, propertiesOfEnvironment } from '../config/environment.ts'
import { loadServerConfig } from './server-properties.ts'
import { type ServerArguments, sourcesOf } from './server-sources.ts'
import { skipOnWindows } from './system/platform-fixture.test.ts'

const broker = {
  KAFKA_PROCESS_ROLES: 'broker',
  KAFKA_NODE_ID: '4',
  KAFKA_CONTROLLER_QUORUM_VOTERS: '1@c1:9093',
  KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  KAFKA_LOG_DIRS: 'data',
}

function load(given: Partial<ServerArguments>, environment: Environment, files: readonly string[] = []) {
  const lines: string[] = []
  const log: Log = { write: (_level, _event, message) => void lines.push(message) }
  const { path, variables, overrides } = sourcesOf(
    { file: undefined, fromEnv: false, overrides: [], ...given },
    environment,
    (it) => files.includes(it),
    log,
  )
  return { config: loadServerConfig(path, overrides, log, variables), lines }
}

function brokerFile(t: TestContext, ...more: readonly string[]): string {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-sources-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'server.properties')
  writeFileSync(file, [...propertiesOfEnvironment(broker).map((it) => `${it.name}=${it.value}`), ...more].join('\n'))
  return file
}

test('variable names map to keys as in the image, without those of the JVM and of Kubernetes services', () => {
  const entries = propertiesOfEnvironment({
    KAFKA_A_B: '1',
    KAFKA_A__B: '2',
    KAFKA_A___B: ' 3 ',
    KAFKA_CFG_A_B: 'overridden',
    KAFKA_CFG_C: '4',
    KAFKA_LISTENERS: '',
    KAFKA_OPTS: '-Dx',
    KAFKA_HEAP_OPTS: '-Xmx1g',
    KAFKA_LOG4J_ROOT_LOGLEVEL: 'WARN',
    KAFKA_PORT: 'tcp://10.0.0.1:9092',
    KAFKA_SERVICE_HOST: '10.0.0.1',
    KAFKA_UI_PORT_8080_TCP_ADDR: '10.0.0.2',
    PATH: '/bin',
  })
  assert.deepEqual(Object.fromEntries(entries.map((it) => [it.name, it.value])), { 'a.b': '1', a_b: '2', 'a-b': '3', c: '4' })
})

test('an override beats a variable, which beats the file', (t) => {
  const file = brokerFile(t, 'num.partitions=2', 'broker.rack=file', 'default.replication.factor=2')
  const { config, lines } = load(
    { file, fromEnv: true, overrides: ['broker.rack=flag'] },
    { KAFKA_NUM_PARTITIONS: '3', KAFKA_BROKER_RACK: 'env' },
  )
  assert.deepEqual([config.defaultReplicationFactor, config.numPartitions, config.brokerRack], [2, 3, 'flag'])
  assert.deepEqual(lines, [])
})

test('with a file and no flag, one warning names the broker settings in the environment', (t) => {
  const file = brokerFile(t)
  const { config, lines } = load({ file }, { KAFKA_NUM_PARTITIONS: '3', KAFKA_SSL_KEY_PASSWORD: 'hunter2', KAFKA_BROKERS: 'a:9092' })
  assert.equal(config.numPartitions, 1)
  assert.equal(lines.length, 1)
  assert.match(lines.join(), /ignored: KAFKA_NUM_PARTITIONS, KAFKA_SSL_KEY_PASSWORD\. Add --from-env/)
  assert.deepEqual(load({ file }, { KAFKA_BROKERS: 'a:9092' }).lines, [])
})

test('listeners follow the advertised listeners unless a source sets them', (t) => {
  const environment = {
    ...broker,
    KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:19092,V6://[fd00::1]:19093',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,V6:PLAINTEXT,CONTROLLER:PLAINTEXT',
  }
  const bound = (given: Partial<ServerArguments>) => load(given, environment).config.listeners.map((it) => `${it.host} ${it.port}`)
  assert.deepEqual(bound({}), ['0.0.0.0 19092', ':: 19093'])
  assert.deepEqual(bound({ file: brokerFile(t, 'listeners=PLAINTEXT://a:1,V6://b:2'), fromEnv: true }), ['a 1', 'b 2'])
})

test('an error names the variable', () => {
  assert.throws(() => load({}, { ...broker, KAFKA_NUM_PARTITIONS: 'many' }), /KAFKA_NUM_PARTITIONS: num\.partitions Invalid value many/)
  assert.throws(() => load({}, { KAFKA_NODE_ID: '1' }), /the environment: process\.roles is required/)
})

test("without any setting, --from-env or CLUSTER_ID selects the image's single node", () => {
  for (const { config } of [
    load({ fromEnv: true }, {}),
    load({}, { CLUSTER_ID: 'c' }),
    load({ fromEnv: true }, { KAFKA_ODRADEK_HTTP_LISTENER: '0.0.0.0:9644' }),
  ]) {
    assert.deepEqual([config.processRoles, config.offsetsTopicReplicationFactor], [['broker', 'controller'], null])
  }
  assert.throws(() => load({}, { KAFKA_BROKERS: 'a:9092' }), { exitCode: 64, message: /No configuration was found/ })
})

test('variables adjust the single node, unless they place it in a cluster or secure it', () => {
  const configOf = (environment: Environment) => load({ fromEnv: true }, environment).config
  assert.equal(configOf({ KAFKA_ODRADEK_CONSOLE_ALLOW_REMOTE_ANONYMOUS: 'true' }).nodeId, 1)
  assert.equal(configOf({ KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '2' }).offsetsTopicReplicationFactor, 2)
  assert.equal(configOf({ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:19092' }).advertisedListeners[0]?.port, 19092)
  for (const name of ['KAFKA_LOG_DIRS', 'KAFKA_LOG_DIR']) assert.match(configOf({ [name]: 'volume' }).logDirs.join(), /volume$/)
  for (const environment of [
    { KAFKA_BROKER_ID: '2' },
    { KAFKA_CONTROLLER_QUORUM_VOTERS: '1@c1:9093' },
    { KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN' },
  ])
    assert.throws(() => configOf(environment), /process\.roles is required/)
  assert.throws(() => load({}, { KAFKA_NUM_PARTITIONS: '3' }), { exitCode: 64 })
})

const boundBy = (given: Partial<ServerArguments>, environment: Environment) =>
  load(given, environment).config.listeners.map((it) => `${it.host} ${it.port}`)

test('without a file and outside the image, a listener is bound to the loopback unless it is set or advertised elsewhere', () => {
  const advertising = (value: string) => ({ KAFKA_ADVERTISED_LISTENERS: value })
  assert.deepEqual(boundBy({ fromEnv: true }, {}), ['localhost 9092', 'localhost 9093'])
  assert.deepEqual(boundBy({ fromEnv: true }, advertising('PLAINTEXT://kafka:19092')), [' 9092', 'localhost 9093'])
  assert.deepEqual(boundBy({}, broker), ['localhost 9092'])
  assert.deepEqual(boundBy({ overrides: ['num.partitions=2'] }, broker), ['localhost 9092'])
  assert.deepEqual(boundBy({ overrides: ['advertised.listeners=PLAINTEXT://kafka:19092'] }, broker), [' 9092'])
  assert.deepEqual(boundBy({}, { ...broker, ...advertising('plaintext://127.0.0.2:19092') }), ['127.0.0.2 19092'])
  assert.deepEqual(boundBy({}, { ...broker, ...advertising('PLAINTEXT://[::1]:19092') }), ['::1 19092'])
  assert.deepEqual(boundBy({}, { ...broker, KAFKA_LISTENERS: 'PLAINTEXT://:19092' }), [' 19092'])
  assert.deepEqual(boundBy({ overrides: ['listeners=PLAINTEXT://:19092'] }, broker), [' 19092'])
})

test("a file and the image keep Kafka's listeners", (t) => {
  assert.deepEqual(boundBy({ file: brokerFile(t), fromEnv: true }, {}), [' 9092'])
  assert.deepEqual(boundBy({ fromEnv: true }, { ODRADEK_IMAGE_ROOT: '/image', KAFKA_LOG_DIRS: 'data' }), [' 9092', ' 9093'])
})

const withoutDirectory = { ...broker, KAFKA_LOG_DIRS: '' }

test("without a file and outside the image, the logs are in the user's data directory", skipOnWindows('it has other paths'), () => {
  const directoriesOf = (environment: Environment, overrides: readonly string[] = []) =>
    load({ fromEnv: true, overrides }, { HOME: '/home/ada', ...environment }).config.logDirs
  assert.deepEqual(directoriesOf({}), ['/home/ada/.local/share/odradek/logs'])
  assert.deepEqual(directoriesOf({ ...withoutDirectory, XDG_DATA_HOME: '/data' }), ['/data/odradek/logs'])
  assert.deepEqual(directoriesOf({ XDG_DATA_HOME: 'relative' }), ['/home/ada/.local/share/odradek/logs'])
  assert.deepEqual(directoriesOf(withoutDirectory, ['log.dir=/own']), ['/own'])
})

test('a file without a log directory gets the same one', (t) => {
  const file = brokerFile(t)
  writeFileSync(file, readFileSync(file, 'utf8').replace('log.dirs=data', ''))
  assert.deepEqual(load({ file }, {}).config.logDirs, load({ fromEnv: true }, process.env).config.logDirs)
})

test('a node does not start empty beside the data that release 0.8.0 left in /tmp', skipOnWindows('it has other paths'), () => {
  for (const [environment, directory] of [
    [{}, '/tmp/kraft-combined-logs'],
    [withoutDirectory, '/tmp/kafka-logs'],
  ] as const) {
    const files = [`${directory}/meta.properties`]
    assert.throws(() => load({ fromEnv: true }, environment, files), {
      exitCode: 70,
      message: new RegExp(`^${directory} holds a node's data.* mv ${directory} `),
    })
    assert.deepEqual(load({ fromEnv: true }, { ...environment, KAFKA_LOG_DIRS: directory }, files).config.logDirs, [directory])
  }
})

test("the image's mounted file is the base if no file is given", () => {
  const pathOf = (file: string | undefined) => sourcesOf({ file, fromEnv: true, overrides: [] }, {}, () => true, { write: () => {} }).path
  assert.deepEqual([pathOf(undefined), pathOf('own')], ['/mnt/shared/config/server.properties', 'own'])
})

test("a failed lookup of the mounted file stops the start, except in another user's /mnt/shared outside the image", () => {
  const lines: string[] = []
  const pathAfter = (code: string, environment: Environment) => {
    const exists = (): boolean => assert.fail(Object.assign(new Error(code), { code }))
    const log: Log = { write: (_level, _event, message) => void lines.push(message) }
    return sourcesOf({ file: undefined, fromEnv: true, overrides: [] }, { ...broker, ...environment }, exists, log).path
  }
  assert.throws(() => pathAfter('EIO', {}), { code: 'EIO' })
  assert.throws(() => pathAfter('EACCES', { ODRADEK_IMAGE_ROOT: '/' }), { name: 'StartProblem', message: /^Cannot look up \/mnt\/shared/ })
  assert.equal(pathAfter('EACCES', {}), null)
  assert.match(lines.join('\n'), /^This user may not look up \/mnt\/shared.*$/)
})

test('KAFKA_LOG4J_ROOT_LOGLEVEL sets the log level', () => {
  const levels = ['TRACE', 'warn', 'FATAL', 'other'].map((it) => logLevelOfEnvironment({ KAFKA_LOG4J_ROOT_LOGLEVEL: it }))
  assert.deepEqual(levels, ['debug', 'warn', 'error', 'info'])
})
