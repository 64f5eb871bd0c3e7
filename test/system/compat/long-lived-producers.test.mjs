// @tier integration
// @always lost records
// @needs little-cpu
// @seconds 20
// One idempotent producer of each client library keeps producing while its topic is re-created, emptied and moved to another leader,
// and while the broker refuses new producers.
import assert from 'node:assert/strict'
import { createInterface } from 'node:readline'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { buildBatch, ErrorCode, recordsOf } from '../../rig/build.mjs'
import { until } from '../../rig/cluster.mjs'
import { javaProgram } from '../../rig/java.mjs'
import { pythonProgram, without } from '../../rig/peers.mjs'
import { spawnBound } from '../../rig/processes.mjs'
import { startSteadyCluster, waitForMetadata } from '../../rig/steady-cluster.mjs'
import { ask } from '../../rig/wire.mjs'

const timeoutMs = 20_000

/** A producer in a child process. It reads a topic and values per line, and prints the delivery errors. @param {string[]} command */
function producerProcess(command) {
  const child = spawnBound(command, { stdio: ['pipe', 'pipe', 'pipe'] })
  let stderr = ''
  child.stderr.on('data', (chunk) => (stderr += String(chunk)))
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    async send(topic, values) {
      child.stdin.write(`${topic} ${values.join(' ')}\n`)
      assert.equal((await lines.next()).value, '[]', stderr)
    },
    close: () => child.kill('SIGKILL'),
  }
}

/** @param {string} bootstrap */
async function kafkajsProducer(bootstrap) {
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ idempotent: true, allowAutoTopicCreation: false, createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  return {
    send: (topic, values) => producer.send({ topic, messages: values.map((value) => ({ partition: 0, value })) }),
    close: () => producer.disconnect(),
  }
}

const clients = [
  {
    name: 'java',
    skip: without('java'),
    open: (bootstrap) => producerProcess([...javaProgram('odradek.peer.LongLivedProducer'), bootstrap]),
  },
  { name: 'librdkafka', skip: without('python'), open: (bootstrap) => producerProcess(pythonProgram('producer.py', bootstrap)) },
  { name: 'kafkajs', skip: false, open: kafkajsProducer },
]

describe('a long-lived idempotent producer', { concurrency: true }, () => {
  /** @type {Awaited<ReturnType<typeof startSteadyCluster>>} */
  let cluster
  before(async () => {
    const properties = {
      'auto.create.topics.enable': 'false',
      'log.retention.check.interval.ms': 200,
      'log.initial.task.delay.ms': 200,
    }
    cluster = await startSteadyCluster({ properties })
  })
  after(() => cluster?.stop())

  async function create(name, brokerIds) {
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs: [] }]
    assert.equal((await cluster.ask('createTopics', 7, { topics, timeoutMs })).topics[0].errorCode, 0)
    // A lagging broker could report the same leader for the deleted topic of this name.
    await waitForMetadata(cluster)
    await untilLeader(name, brokerIds[0])
  }

  async function untilLeader(topic, id) {
    const leaders = () => Promise.all(cluster.nodes.map(async (node) => (await cluster.partitions(topic, node))[0]?.leader))
    await until(`all brokers know that ${id} leads ${topic}`, async () => (await leaders()).every((leader) => leader === id), { timeoutMs })
  }

  async function setRetentionMs(resourceName, value) {
    const resources = [{ resourceType: 2, resourceName, configs: [{ name: 'retention.ms', configOperation: 0, value }] }]
    assert.equal((await cluster.ask('incrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0].errorCode, 0)
  }

  const askLeader = async (topic, ...request) => ask((await cluster.leaderOf(topic)).port, ...request, timeoutMs)

  async function storedValues(topic) {
    const earliest = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -2 }] }]
    const { offset } = (await askLeader(topic, 'listOffsets', 7, { replicaId: -1, isolationLevel: 0, topics: earliest })).topics[0]
      .partitions[0]
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20 }] }]
    const { responses } = await askLeader(topic, 'fetch', 12, { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics })
    return recordsOf(responses[0].partitions[0].records ?? Buffer.alloc(0)).map(({ value }) => String(value))
  }

  for (const { name: topic, skip, open } of clients) {
    test(`${topic}: every record is stored once and in order`, { skip }, async (t) => {
      await create(topic, [1, 2, 3])
      const producer = await open(cluster.bootstrap)
      t.after(() => producer.close())
      const write = async (step) => {
        const values = Array.from({ length: 20 }, (_, index) => `${step}-${index}`)
        await producer.send(topic, values)
        return values
      }
      const writeAndRead = async (step, earlier = []) => {
        const expected = [...earlier, ...(await write(step))]
        assert.deepEqual(await storedValues(topic), expected)
        return expected
      }
      await writeAndRead('new')

      let written = []
      for (const replicas of [
        [1, 2, 3],
        [2, 3, 1],
      ]) {
        assert.equal((await cluster.ask('deleteTopics', 5, { topicNames: [topic], timeoutMs })).responses[0].errorCode, 0)
        await create(topic, replicas)
        written = await writeAndRead(`re-created-on-${replicas[0]}`)
      }

      const reassigned = [{ name: topic, partitions: [{ partitionIndex: 0, replicas: [3, 1] }] }]
      await cluster.ask('alterPartitionReassignments', 0, { topics: reassigned, timeoutMs })
      await untilLeader(topic, 3)
      await writeAndRead('new-leader', written)

      await askLeader(topic, 'deleteRecords', 2, { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: -1 }] }], timeoutMs })
      await writeAndRead('after-delete-records')

      await setRetentionMs(topic, '1')
      await until('retention has emptied the partition', async () => (await storedValues(topic)).length === 0, { timeoutMs })
      await setRetentionMs(topic, '-1')
      await until('the leader has the new retention', async () => {
        const resources = [{ resourceType: 2, resourceName: topic, configurationKeys: ['retention.ms'] }]
        return (await askLeader(topic, 'describeConfigs', 4, { resources })).results[0].configs[0].value === '-1'
      })
      await writeAndRead('after-retention')
    })
  }
})

describe('a new idempotent producer at the limit on producer state', () => {
  for (const { name: topic, skip, open } of clients) {
    test(`${topic}: retries until other producers are idle, and stores every record once and in order`, { skip }, async (t) => {
      const cluster = await startSteadyCluster({ nodes: 1, http: true, properties: { 'odradek.producer.state.max.entries': 20 } })
      t.after(() => cluster.stop())
      const [node] = cluster.nodes
      const call = (...request) => ask(node.port, ...request, timeoutMs)
      const topics = [{ name: topic, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
      await call('createTopics', 7, { topics, timeoutMs })
      const partitionData = Array.from({ length: 50 }, (_, index) => ({
        index: 0,
        records: buildBatch({ timestamp: Date.now(), producerId: 1e6 + index, producerEpoch: 0, baseSequence: 0 }, [{ value: null }]),
      }))
      const flood = await call('produce', 9, { acks: -1, timeoutMs, topicData: [{ name: topic, partitionData }] })
      assert.equal(flood.responses[0].partitionResponses.at(-1).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)

      const producer = await open(cluster.bootstrap)
      t.after(() => producer.close())
      const values = Array.from({ length: 20 }, (_, index) => `v${index}`)
      const isRefused = async () =>
        Number(/refusals_total\{state="producers"\} (\d+)/.exec(await (await fetch(`${node.httpUrl}/metrics`)).text())?.[1]) > 20
      const makeOthersIdle = async () => {
        await until('the producer is refused', isRefused, { timeoutMs })
        const configs = [{ name: 'odradek.producer.state.min.idle.ms', configOperation: 0, value: '1' }]
        await call('incrementalAlterConfigs', 1, { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false })
      }
      await Promise.all([producer.send(topic, values), makeOthersIdle()])
      const wanted = [{ topic, partitions: [{ partition: 0, fetchOffset: 30, partitionMaxBytes: 1 << 20 }] }]
      const { responses } = await call('fetch', 12, { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics: wanted })
      assert.deepEqual(
        recordsOf(responses[0].partitions[0].records).map(({ value }) => String(value)),
        values,
      )
    })
  }
})
