// @tier integration
// @seconds 20
// Runs the image's start scripts as Testcontainers and compose files do, and its Kafka tools against the started node.
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import kafkajs from 'kafkajs'
import { produceAndConsume, stockClient } from '../../rig/plain-server.mjs'
import { Container, Network, writeKeyStore } from './containers.mjs'
import { goModule, javaModule, nodeModule, pythonModule, waitingCommand } from './testcontainers.mjs'

/** @param {import('node:test').TestContext} t @param {Record<string, string>} variables */
async function create(t, variables) {
  const network = new Network()
  const translate = (given) => network.translate(given, 'kafka', ['kafka'])
  const container = new Container(await translate(variables))
  t.after(() => container.kill())
  return { container, translate, port: (port) => network.port('kafka', port) }
}

/** Starts the waiting command, and then copies the module's start script. */
async function startAs(module, { container, translate }) {
  const script = container.path('start.sh')
  const { advertised } = await translate({ advertised: module.advertised })
  writeFileSync(script, container.relocate(module.script(advertised)), { mode: 0o777 })
  // The image's sh is bash.
  container.start(['bash', ...waitingCommand(script).slice(1)])
}

const isHealthy = (container) => container.waitFor('healthy', async () => (await container.exec(['/etc/kafka/docker/health'])).status === 0)
const secureClient = (port, options) =>
  new kafkajs.Kafka({
    brokers: [`127.0.0.1:${port}`],
    logLevel: kafkajs.logLevel.NOTHING,
    retry: { retries: 20, maxRetryTime: 1000 },
    ...options,
  })

describe("the image's scripts", { concurrency: true, skip: process.platform !== 'linux' && 'needs Linux' }, () => {
  test("Testcontainers for Java gets its log line, and Kafka's tool names work", async (t) => {
    const created = await create(t, javaModule.variables)
    const { container, port } = created
    const server = `127.0.0.1:${await port(9092)}`
    const attempt = (line, input) => container.exec([...line.split(' '), '--bootstrap-server', server], input)
    const tool = async (line, input) => {
      const { status, stdout, stderr } = await attempt(line, input)
      assert.equal(status, 0, `${line}: ${stderr}`)
      return stdout
    }

    // A tool that starts before the node waits for it.
    const early = tool('kafka-topics --list')
    await startAs(javaModule, created)
    await container.waitFor('the log line', () => container.output.includes(javaModule.readyLine))
    assert.equal(await early, '')

    const createTopic = '/opt/kafka/bin/kafka-topics.sh --create --topic orders --partitions 2 --replication-factor 1'
    assert.equal(await tool(`${createTopic} --config cleanup.policy=compact,delete`), 'Created topic orders.\n')
    const [again, , list, description, clusterId, versions] = await Promise.all([
      attempt(createTopic),
      tool(`${createTopic} --if-not-exists`),
      tool('kafka-topics --list'),
      tool('kafka-topics --describe --topic ord.*'),
      tool('kafka-cluster.sh cluster-id'),
      tool('kafka-broker-api-versions.sh'),
      tool('kafka-console-producer.sh --topic orders --property parse.key=true --property key.separator=:', 'k:one\nk:two:2\n'),
    ])
    assert.deepEqual([again.status, /already exists/.test(again.stderr)], [1, true])
    assert.equal(list, 'orders\n')
    assert.match(
      description,
      /^Topic: orders\tTopicId: \S{22}\tPartitionCount: 2\tReplicationFactor: 1\tConfigs: .*cleanup\.policy=compact,delete/,
    )
    assert.match(description, /^\tTopic: orders\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1$/m)
    assert.equal(clusterId, `Cluster ID: ${javaModule.variables.CLUSTER_ID}\n`)
    assert.match(versions, /\(id: 1 rack: null isFenced: false\) -> \(\n\tProduce\(0\): \d+ to \d+/)

    const consume = 'kafka-console-consumer.sh --topic orders --from-beginning --max-messages 2'
    assert.deepEqual(await Promise.all([tool(consume), tool(`${consume} --property print.key=true`)]), [
      'one\ntwo:2\n',
      'k\tone\nk\ttwo:2\n',
    ])
    await tool('kafka-topics --alter --topic orders --partitions 3')
    assert.match(await tool('kafka-topics --describe --topic orders'), /PartitionCount: 3/)
    const deleted = await attempt('kafka-topics --delete --topic orders')
    assert.deepEqual([deleted.status, deleted.stdout], [0, ''])
    assert.match(deleted.stderr, /removes up to 2 records of topic orders/)
    const [missing] = await Promise.all([
      attempt('kafka-topics --delete --topic orders'),
      tool('kafka-topics --delete --topic orders --if-exists'),
    ])
    assert.deepEqual([missing.status, /does not exist/.test(missing.stderr)], [1, true])
    await tool('kafka-console-producer --topic auto-created', 'one\n')
    assert.deepEqual(await produceAndConsume(stockClient([await port(9092)]), 'auto-created', 'two'), ['one', 'two'])
  })

  test('Testcontainers for Node adds a SCRAM user through the Confluent scripts', async (t) => {
    const created = await create(t, nodeModule.variables)
    const { container, port } = created
    const ca = writeKeyStore(container.path('/etc/kafka/secrets/server.keystore.pfx'), nodeModule.variables.KAFKA_SSL_KEYSTORE_PASSWORD)
    await startAs(nodeModule, created)
    await isHealthy(container)
    const client = secureClient(await port(9096), { ssl: { ca }, sasl: { mechanism: 'scram-sha-512', ...nodeModule.user } })
    assert.deepEqual(await produceAndConsume(client, 'events', 'one'), ['one'])
  })

  for (const [name, module] of Object.entries({ Go: goModule, Python: pythonModule })) {
    test(`Testcontainers for ${name} gets its log line through Confluent's launch script`, async (t) => {
      const created = await create(t, module.variables)
      const { container, port } = created
      await startAs(module, created)
      await container.waitFor('the log line', () => container.output.includes(module.readyLine))
      assert.deepEqual(await produceAndConsume(stockClient([await port(9093)]), 'events', 'one'), ['one'])
    })
  }

  test('the variables of apache/kafka name files in /etc/kafka/secrets, and a missing one is reported', async (t) => {
    const { container, port } = await create(t, {
      ...javaModule.variables,
      KAFKA_LOG_DIRS: '/var/lib/kafka/data',
      KAFKA_ADVERTISED_LISTENERS: javaModule.advertised,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'BROKER:PLAINTEXT,PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
      KAFKA_SSL_KEYSTORE_TYPE: 'PKCS12',
      KAFKA_SSL_KEYSTORE_FILENAME: 'broker.p12',
      KAFKA_SSL_KEYSTORE_CREDENTIALS: 'password',
      KAFKA_SSL_KEY_CREDENTIALS: 'password',
    })
    const ca = writeKeyStore(container.path('/etc/kafka/secrets/broker.p12'), 'two $words')
    const { status, stderr } = await container.exec(['/etc/kafka/docker/run'])
    assert.equal(status, 64)
    assert.match(stderr, /^KAFKA_SSL_KEY_CREDENTIALS names .*password, which is missing/)
    writeFileSync(container.path('/etc/kafka/secrets/password'), 'two $words\n')
    await isHealthy(container.start(['/etc/kafka/docker/run']))
    assert.deepEqual(await produceAndConsume(secureClient(await port(9092), { ssl: { ca } }), 'events', 'one'), ['one'])
    assert.doesNotMatch(container.output, /two \$words|KAFKA_SSL/)
  })

  const withResources = {
    ...javaModule.variables,
    KAFKA_LOG_DIRS: '/var/lib/kafka/data',
    KAFKA_ADVERTISED_LISTENERS: javaModule.advertised,
    ODRADEK_RESOURCES: '/etc/kafka/resources.yaml',
  }
  const startWith = (container, text) => {
    writeFileSync(container.path(withResources.ODRADEK_RESOURCES), text)
    container.output = ''
    return isHealthy(container.start(['/etc/kafka/docker/run']))
  }

  test('ODRADEK_RESOURCES only creates, before a single node is ready, and a bad file does not stop the node', async (t) => {
    const { container } = await create(t, withResources)
    await startWith(container, 'topics: { orders: { replicationFactor: 3 }, old: {} }')
    await container.stop()
    assert.match(container.output, /to fit 1 broker.*created topic orders.*Kafka Server started/s)
    assert.doesNotMatch(container.output, /differences/)
    await startWith(container, 'topics: { orders: { partitions: 2 }, old: { absent: true }, new: {} }')
    await container.stop()
    assert.match(container.output, /created topic new.*for the differences: topic orders, topic old/s)
    await startWith(container, 'topic: {}')
    assert.equal(await container.stop(), 0)
    assert.match(container.output, /Cannot apply .*resources\.yaml:1/)
  })

  test('the first broker of a cluster neither waits for ODRADEK_RESOURCES nor lowers its replica counts', async (t) => {
    const { container } = await create(t, { ...withResources, KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '3' })
    await startWith(container, 'topics: { orders: { replicationFactor: 3 } }')
    await container.waitFor('a retry', () => container.output.includes('other brokers may be starting'))
    assert.equal(await container.stop(), 0)
    assert.doesNotMatch(container.output, /created topic orders|Cannot apply/)
  })

  test('only kafka-storage tolerates another cluster id, and only if all directories are formatted for this node and one cluster', async () => {
    const container = new Container()
    const format = async (tool, id, directories, { nodeId = 1, flags = ['--ignore-formatted'] } = {}) => {
      const file = container.path('server.properties')
      const role = ['process.roles=broker', 'controller.quorum.voters=9@localhost:9093', 'controller.listener.names=CONTROLLER']
      writeFileSync(file, [...role, `node.id=${nodeId}`, `log.dirs=${directories.map((it) => container.path(it)).join()}`].join('\n'))
      const { status, stderr } = await container.exec([...tool.split(' '), 'format', '-t', id, '-c', file, ...flags])
      return `${status} ${stderr}`
    }
    assert.match(await format('kafka-storage', 'one', ['a', 'b']), /^0 /)
    assert.match(await format('kafka-storage', 'two', ['c']), /^0 /)
    assert.match(await format('kafka-storage', 'new', ['a', 'b']), /^0 .*belong to cluster one, so the cluster id new is ignored/s)
    for (const refused of [
      await format('odradek storage', 'new', ['a', 'b']),
      await format('kafka-storage', 'new', ['a', 'b'], { flags: [] }),
      await format('kafka-storage', 'new', ['a', 'c']),
      await format('kafka-storage', 'new', ['a', 'empty']),
    ]) {
      assert.match(refused, /^70 .*belongs to cluster one, not to new/s)
    }
    assert.match(await format('kafka-storage', 'new', ['a', 'b'], { nodeId: 2 }), /^70 .*belongs to node 1, not to node 2/s)
    assert.equal(existsSync(container.path('empty')), false)
  })

  test('an unsupported flag or tool is refused with its replacement', async () => {
    const container = new Container()
    const results = await Promise.all([
      container.exec(['kafka-topics.sh', '--zookeeper', 'zk:2181']),
      container.exec(['kafka-acls', '--list']),
    ])
    assert.deepEqual(
      results.map((it) => it.status),
      [64, 64],
    )
    assert.match(results[0].stderr, /--zookeeper.*odradek topic/s)
    assert.match(results[1].stderr, /odradek acl/)
  })
})
