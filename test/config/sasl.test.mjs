// @tier integration
// A node with a SASL listener that is configured as in a container: variables, a JAAS file and a config provider.
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { produceAndConsume, runServer } from '../rig/plain-server.mjs'
import { freePorts, removeDirectory, temporaryDirectory, until } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'

const plainModule = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
const scramModule = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
const plainKey = 'listener.name.sasl_plaintext.plain.sasl.jaas.config'

test('users from a provider, the metadata and a dynamic update log in, also while the node starts', async (t) => {
  const cwd = temporaryDirectory('sasl')
  t.after(() => removeDirectory(cwd))
  const [port, internalPort, controllerPort] = await freePorts(3)
  const env = {
    KAFKA_NODE_ID: '1',
    KAFKA_PROCESS_ROLES: 'broker,controller',
    KAFKA_LISTENERS: `SASL_PLAINTEXT://127.0.0.1:${port},PLAINTEXT://127.0.0.1:${internalPort},CONTROLLER://127.0.0.1:${controllerPort}`,
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: `1@127.0.0.1:${controllerPort}`,
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
    KAFKA_LOG_DIRS: 'data',
    KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN,SCRAM-SHA-512',
    KAFKA_LISTENER_NAME_SASL__PLAINTEXT_PLAIN_SASL_JAAS_CONFIG: `${plainModule} user_alice="\${env:ALICE}";`,
    KAFKA_CONFIG_PROVIDERS: 'env',
    KAFKA_CONFIG_PROVIDERS_ENV_CLASS: 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    KAFKA_OPTS: '-Xss1m -Djava.security.auth.login.config=jaas.conf',
    ALICE: 'alice-canary',
    ODRADEK_LOG_LEVEL: 'debug',
  }
  const client = (mechanism, username, password = `${username}-canary`) =>
    new kafkajs.Kafka({
      brokers: [`127.0.0.1:${port}`],
      sasl: { mechanism, username, password },
      connectionTimeout: 10_000,
      retry: { retries: 8, initialRetryTime: 50 },
      logLevel: kafkajs.logLevel.NOTHING,
    })
  /** Returns null, or the name of the error. */
  const loginError = async (kafka) => {
    const admin = kafka.admin({ retry: { retries: 0 } })
    try {
      await admin.connect()
      return null
    } catch (error) {
      return error.cause?.name ?? error.name
    } finally {
      await admin.disconnect()
    }
  }
  const rejected = 'KafkaJSSASLAuthenticationError'

  writeFileSync(join(cwd, 'jaas.conf'), `KafkaServer {\n  ${scramModule} password="file-canary"\n};\n`)
  const invalid = runServer(t, [], { cwd, env })
  assert.equal(await invalid.exited, 64)
  assert.match(invalid.output(), /jaas\.conf:2:\d+: a semicolon is missing/)

  writeFileSync(join(cwd, 'jaas.conf'), `KafkaServer {\n  ${scramModule};\n};\n`)
  const first = runServer(t, [], { cwd, env })
  await first.started()
  assert.deepEqual(await produceAndConsume(client('plain', 'alice'), 'orders', 'one'), ['one'])
  assert.equal(await loginError(client('plain', 'alice', 'wrong-canary')), rejected)
  assert.equal(await loginError(client('scram-sha-512', 'bob')), rejected)

  const salt = Buffer.from('salt')
  const saltedPassword = pbkdf2Sync('bob-canary', salt, 4096, 64, 'sha512')
  const upsertions = [{ name: 'bob', mechanism: 2, iterations: 4096, salt, saltedPassword }]
  await ask(internalPort, 'alterUserScramCredentials', 0, { deletions: [], upsertions }, 10_000)
  const configs = [{ name: plainKey, configOperation: 0, value: `${plainModule} user_carol="carol-canary";` }]
  const resources = [{ resourceType: 4, resourceName: '1', configs }]
  await ask(internalPort, 'incrementalAlterConfigs', 1, { resources, validateOnly: false }, 10_000)
  await until('carol can log in', async () => (await loginError(client('plain', 'carol'))) === null)
  assert.equal(await first.stop(), 0)

  // The first result after the port opens must already follow the metadata.
  const second = runServer(t, [], { cwd, env })
  const firstResult = async (kafka) => {
    let error
    await until('the node responds', async () => [null, rejected].includes((error = await loginError(kafka))))
    return error
  }
  const results = await Promise.all([client('scram-sha-512', 'bob'), client('plain', 'carol'), client('plain', 'alice')].map(firstResult))
  assert.deepEqual(results, [null, null, rejected])
  assert.equal(await second.stop(), 0)

  assert.match(
    first.output(),
    /Failed authentication with 127\.0\.0\.1:\d+ on SASL_PLAINTEXT as user 'bob' using SCRAM-SHA-512: the user has no/,
  )
  assert.doesNotMatch(invalid.output() + first.output() + second.output(), /canary|no effect/)
})
