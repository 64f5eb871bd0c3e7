// @tier integration
// @seconds 25
// A workaround changes only a call that would have failed or lost records. Each client makes the same calls to a cluster with all
// workarounds and to one with none. Both must store the same records in the same order, and return the same errors.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { batchHeader, decodeRecords, load } from '../../rig/build.mjs'
import { until } from '../../rig/cluster.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { kafkajsDriver } from '../../rig/kafkajs-driver.mjs'
import { franzBinary, python, python22Requirements, pythonProgram, saramaBinary, without } from '../../rig/peers.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'
import { quickTransactions, transactionCoordinatorOf } from '../../rig/transaction-scenario.mjs'
import { ask } from '../../rig/wire.mjs'
import { RecordingProxy } from './recording-proxy.mjs'

const { errorName } = await load('protocol/errors.js')
const { readControlRecord } = await load('protocol/records/control-batches.js')

const workaroundKeys = ['odradek.kafkajs.rejoin.enable', 'odradek.librdkafka.reconnect.enable', 'odradek.platformatic.failover.enable']
const timeoutMs = 30_000
/** A broker recognizes a duplicate of a producer's last five batches. */
const batchesKept = 5
/** By partition. Broker 3 leads none at first. */
const firstLeaders = [1, 2, 2]
const allPartitions = [...firstLeaders.keys()]
const replicasLedBy = (leader) => [leader, ...[1, 2, 3].filter((it) => it !== leader)]

async function startSite(isEnabled) {
  const proxy = new RecordingProxy()
  const bootstrap = []
  const cluster = await startSteadyCluster({
    properties: { ...quickTransactions, ...Object.fromEntries(workaroundKeys.map((key) => [key, String(isEnabled)])) },
    async perNode(addresses) {
      for (const { port } of addresses) bootstrap.push(`127.0.0.1:${await proxy.listen(port)}`)
      return bootstrap.map((address) => ({ 'advertised.listeners': `PLAINTEXT://${address}` }))
    },
  })
  await transactionCoordinatorOf(cluster, 'any')
  await cluster.waitInSync('__transaction_state')
  return { cluster, proxy, bootstrap }
}

/** One producer with a topic of its own. It notes the outcome of each step, and the log that exactly-once delivery results in. */
class Calls {
  outcomes = []
  expected = firstLeaders.map(() => [])
  inTransaction = new Set()

  constructor({ cluster, proxy }, driver, topic) {
    Object.assign(this, { cluster, proxy, driver, topic })
  }

  async open(transactionalId) {
    const assignments = firstLeaders.map((leader, partitionIndex) => ({ partitionIndex, brokerIds: replicasLedBy(leader) }))
    await this.admin('createTopics', 7, { topics: [{ name: this.topic, numPartitions: -1, replicationFactor: -1, assignments }] })
    await this.cluster.waitInSync(this.topic)
    await this.step('init', { transactionalId })
  }

  admin(api, version, body) {
    return ask(this.cluster.node(1).port, api, version, { ...body, timeoutMs }, timeoutMs)
  }

  async step(step, options = {}, label = step) {
    const error = await this.driver(step, { producer: this.topic, ...options }).then(
      () => null,
      (it) => it.message,
    )
    this.outcomes.push({ label, error })
  }

  /** One call, with one record for each of the partitions. */
  async send(value, partitions = allPartitions, inOneCall = true) {
    const records = partitions.map((it) => [it, `${this.topic}: ${value}`])
    await this.step('send', { topic: this.topic, records, inOneCall }, value)
    for (const partition of partitions) {
      this.expected[partition].push(value)
      this.inTransaction.add(partition)
    }
  }

  /**
   * For a call that the client may have to retry in part: the first after a move, or in a transaction. kafkajs sends each partition in a
   * call of its own, because it otherwise loses or repeats records by chance, with any broker. See kafkajs-producers.test.mjs.
   */
  sendRetried(value) {
    return this.send(value, allPartitions, false)
  }

  /** @param {'commit' | 'abort'} end @param {() => Promise<void>} work */
  async transaction(end, work) {
    this.inTransaction.clear()
    await this.step('begin')
    await work()
    await this.step(end)
    for (const partition of this.inTransaction) this.expected[partition].push(end.toUpperCase())
  }

  async deliverLate(value) {
    this.outcomes.push({ label: `${value}, again`, response: errorName(await this.proxy.repeat(`${this.topic}: ${value}`)) })
  }

  /** Returns when every broker knows the new leader. The producer does not know it yet. */
  async move(partition, leader) {
    const { cluster, topic } = this
    const partitions = [{ partitionIndex: partition, replicas: replicasLedBy(leader) }]
    await this.admin('alterPartitionReassignments', 0, { topics: [{ name: topic, partitions }] })
    await until(`broker ${leader} leads ${topic}-${partition}`, async () => {
      await this.admin('electLeaders', 2, { electionType: 0, topicPartitions: [{ topic, partitions: [partition] }] })
      const views = await Promise.all(cluster.nodes.map((node) => cluster.partitions(topic, node)))
      return views.every((it) => it[partition].leader === leader)
    })
  }

  /** The values and transaction markers of a partition, once its last transaction has ended. */
  async stored(partition) {
    const { cluster, topic } = this
    const { port } = await cluster.leaderOf(topic, partition)
    const topics = [{ topic, partitions: [{ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }]
    const records = await until(`${topic}-${partition} has no open transaction`, async () => {
      const [data] = (await ask(port, 'fetch', 12, { maxWaitMs: 0, minBytes: 0, topics })).responses[0].partitions
      return data.errorCode === 0 && data.lastStableOffset === data.highWatermark && data.records
    })
    const log = [...batchHeader.batchHeaders(records)].flatMap(({ at, header }) =>
      decodeRecords(records, at).map((it) => (header.isControl ? readControlRecord(it).type : String(it.value).replace(`${topic}: `, ''))),
    )
    // A coordinator writes a marker again if the partition moves before the response.
    return log.filter((it, at) => it !== log[at - 1] || !['COMMIT', 'ABORT'].includes(it))
  }

  async finish() {
    await this.step('close')
    return { outcomes: this.outcomes, logs: await Promise.all(allPartitions.map((it) => this.stored(it))) }
  }
}

/** @type {Record<string, (calls: Calls) => Promise<void>>} */
const scenarios = {
  async 'late-requests'(calls) {
    await calls.open(null)
    await calls.send('first')
    await calls.send('delayed', [1])
    await calls.deliverLate('delayed')
    for (let at = 0; at <= batchesKept; at += 1) await calls.send(`later ${at}`)
    await calls.deliverLate('delayed')
    await calls.send('last')
  },

  async 'idempotent-moves'(calls) {
    await calls.open(null)
    await calls.send('first')
    await calls.move(0, 3)
    await calls.send('beside the moved partition', [1, 2])
    await calls.sendRetried('moved to a broker without a part of the call')
    await calls.move(0, 1)
    await calls.send('only the moved partition', [0])
    await calls.send('after the moves')
    await calls.move(0, 2)
    await calls.sendRetried('moved to a broker with a part of the call')
  },

  async transactions(calls) {
    await calls.open(calls.topic)
    await calls.transaction('commit', async () => {
      await calls.sendRetried('first')
      await calls.send('delayed', [1])
      await calls.move(2, 3)
      await calls.send('beside the moved partition', [0, 1])
      await calls.sendRetried('moved in the transaction')
    })
    await calls.transaction('abort', () => calls.sendRetried('aborted'))
    await calls.move(2, 2)
    await calls.transaction('commit', async () => {
      await calls.sendRetried('moved before the transaction')
      for (let at = 0; at < batchesKept; at += 1) await calls.send(`later ${at}`)
      await calls.deliverLate('delayed')
    })
  },
}

/** @param {(bootstrap: string) => string[]} argv */
const program = (argv) => (brokers) => {
  const child = new CommandProcess(argv(brokers.join()))
  return { driver: (step, options) => child.run('transaction', { step, ...options }), close: () => child.stop() }
}
const sarama = (version) => ({ name: `sarama-as-${version}`, tools: ['sarama'], start: program((it) => [saramaBinary(), it, version]) })

const clients = [
  { name: 'kafkajs', tools: [], start: kafkajsDriver },
  {
    name: 'kafka-python-2.2',
    tools: ['python22'],
    start: program((it) => [python(python22Requirements), ...pythonProgram('transactions.py', 'kafka-python', it).slice(1)]),
  },
  // Like kafkajs, these two never name themselves. The first shares its Metadata version. The second, sarama's default, shares its
  // Produce version and its batch header.
  sarama('2.0.0'),
  sarama('2.1.0'),
  { name: 'franz-go', tools: ['franz'], start: program((it) => [franzBinary(), 'transactions', it]) },
].map((it) => ({ ...it, skip: without(...it.tools) }))

describe('the same calls with the workarounds on and off', { concurrency: true }, () => {
  const sites = {}
  before(async () => {
    await Promise.all(Object.entries({ on: true, off: false }).map(async ([name, isEnabled]) => (sites[name] = await startSite(isEnabled))))
  })
  after(async () => {
    for (const { cluster, proxy } of Object.values(sites)) await cluster.stop().finally(() => proxy.close())
  })

  for (const client of clients) {
    describe(client.name, { skip: client.skip, concurrency: false }, () => {
      const running = {}
      before(() => {
        for (const [name, { bootstrap }] of Object.entries(sites)) running[name] = client.start(bootstrap)
      })
      after(() => Promise.all(Object.values(running).map((it) => it.close())))

      for (const [name, scenario] of Object.entries(scenarios)) {
        void test(name, async () => {
          const calls = ['off', 'on'].map((site) => new Calls(sites[site], running[site].driver, `${client.name}-${name}`))
          const [off, on] = await Promise.all(calls.map((it) => scenario(it).then(() => it.finish())))
          // Equal results mean little if the calls fail on both clusters.
          assert.deepEqual({ failed: off.outcomes.filter((it) => it.error), logs: off.logs }, { failed: [], logs: calls[0].expected })
          assert.deepEqual(on, off)
        })
      }
    })
  }
})
