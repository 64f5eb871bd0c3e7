// @tier integration
// @always stored data
// @seconds 35
// Data directories with committed, aborted and open transactions move from Kafka to Odradek and back, at transaction.version 2. Kafka's
// Java consumer reads them with read_committed. Producers send raw requests, so that their transactions stay open across restarts.
// Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startCluster, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { shortBrokerSession } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { coordinatorProperties, waitForCoordinators } from './coordinators.mjs'
import { RawProducer, stateTopic } from './raw-producer.mjs'

const topic = 'orders'
const partitions = [0, 1]
/** Four such records fill a segment. */
const padding = '.'.repeat(250_000)
const shortTimeoutMs = 3000

/** A transactional producer, with the records and the offset that consumers should get from it. Its group has the same name. */
class Producer {
  /** @param {number} port @param {string} name @param {'classic' | 'KIP-890'} protocol @param {object[][]} log all sent records, by partition */
  constructor(port, name, protocol, log) {
    this.raw = new RawProducer({ port, name, protocol, topic })
    this.log = log
    this.transaction = { result: 'open', offset: -1 }
    this.committedOffset = -1
  }

  async init(overrides = {}) {
    assert.match(await this.raw.init(overrides), /^NONE/)
    this.ended('abort')
  }

  /** Adds a record in each partition and a consumer offset to the transaction. */
  async write({ isLarge = false } = {}) {
    for (const partition of partitions) {
      const value = `${this.raw.name} ${this.log[partition].length}`
      const response = await this.raw.send(partition, [isLarge && partition === 0 ? value + padding : value])
      assert.match(response, /^NONE/)
      this.log[partition].push({ offset: Number(response.split('=')[1]), value, transaction: this.transaction })
    }
    this.transaction.offset = this.log[0].length
    assert.equal(await this.raw.sendOffset({ offset: this.transaction.offset }), `[${topic}-0 NONE]`)
  }

  /** @param {'commit' | 'abort'} result */
  async end(result) {
    assert.match(await this.raw.end(result), /^NONE/)
    this.ended(result)
  }

  /** @param {'commit' | 'abort'} result */
  ended(result) {
    this.transaction.result = result
    if (result === 'commit') this.committedOffset = this.transaction.offset
    this.transaction = { result: 'open', offset: -1 }
  }

  async waitForTimeout() {
    await this.raw.waitForState((state) => state === 'CompleteAbort')
    this.ended('abort')
    assert.match(await this.raw.produce(), /^INVALID_PRODUCER_EPOCH/, this.raw.transcript.slice(-12).join('\n'))
  }

  async assertOffset() {
    const committed = new RegExp(`0: NONE offset=${this.committedOffset} `)
    assert.match(await this.raw.offsetFetch({ stable: false }), committed, this.raw.name)
    assert.match(await this.raw.offsetFetch(), this.transaction.offset < 0 ? committed : /UNSTABLE_OFFSET_COMMIT/, this.raw.name)
  }
}

describe('transactions move between Kafka and Odradek', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  /** @type {Record<string, Producer>} */
  let producers = {}
  let directories = []
  let port = 0
  const log = partitions.map(() => [])

  before(async () => {
    java = new Java()
    const perNode = async (_, root) => {
      directories = ['a', 'b'].map((name) => join(root, name))
      for (const path of directories) mkdirSync(path)
      return [{ 'log.dirs': directories.join() }]
    }
    cluster = await startCluster({ kind: 'kafka', nodes: 1, perNode, properties: { ...coordinatorProperties(3), ...shortBrokerSession } })
    port = cluster.nodes[0].port
    const protocols = { classic: 'classic', modern: 'KIP-890', fenced: 'KIP-890', abandoned: 'classic' }
    producers = Object.fromEntries(Object.entries(protocols).map(([name, it]) => [name, new Producer(port, `${name}-producer`, it, log)]))
    const configs = { 'segment.bytes': 1 << 20 }
    await java.run('createTopic', { bootstrap: cluster.bootstrap, topic, partitions: partitions.length, replicationFactor: 1, configs })
    await waitUntilServed()
  })
  after(async () => {
    for (const producer of Object.values(producers)) producer.raw.close()
    await java?.kill()
    await cluster?.stop()
  })

  async function waitUntilServed() {
    await waitForCoordinators(port)
    await until('the topic is served', async () => {
      const response = await ask(port, 'describeProducers', 0, { topics: [{ name: topic, partitionIndexes: partitions }] })
      return response.topics[0].partitions.every(({ errorCode }) => errorCode === 0)
    })
  }

  const directoryOf = (name) => directories.map((it) => join(it, name)).find((it) => existsSync(it))
  const filesOf = (name, suffix) =>
    readdirSync(directoryOf(name))
      .filter((file) => file.endsWith(suffix))
      .map((file) => join(directoryOf(name), file))

  /** Consumers get exactly the committed records before the first open transaction, and the committed offsets. */
  async function assertCommittedState() {
    const records = await java.run('read', { bootstrap: cluster.bootstrap, topic, props: { 'isolation.level': 'read_committed' } })
    for (const partition of partitions) {
      const lastStableOffset = log[partition].find(({ transaction }) => transaction.result === 'open')?.offset ?? Infinity
      const visible = log[partition].filter(({ offset, transaction }) => transaction.result === 'commit' && offset < lastStableOffset)
      assert.deepEqual(
        records.filter((it) => it.partition === partition).map(({ offset, value }) => `${offset}: ${value.replace(padding, '')}`),
        visible.map(({ offset, value }) => `${offset}: ${value}`),
      )
    }
    for (const producer of Object.values(producers)) await producer.assertOffset()
  }

  /** Interleaves committed and aborted transactions of both protocols over several segments. */
  async function writeTransactions() {
    const { classic, modern } = producers
    for (const [first, second] of [
      ['commit', 'abort'],
      ['abort', 'commit'],
      ['abort', 'abort'],
    ]) {
      for (const producer of [classic, modern, classic, modern]) await producer.write({ isLarge: true })
      await classic.end(first)
      await modern.end(second)
    }
  }

  /** Leaves every producer in a transaction, and restarts the broker as `kind`. */
  async function restartWithOpenTransactions(kind, signal) {
    const { classic, modern, fenced, abandoned } = producers
    for (const producer of [classic, modern, fenced]) await producer.write()
    await assertCommittedState()
    // This transaction starts last, so that it times out on the next broker.
    await abandoned.init({ timeoutMs: shortTimeoutMs })
    await abandoned.write()
    await cluster.restartAs(kind, signal)
    await waitUntilServed()
    await abandoned.waitForTimeout()
  }

  /** Ends the transactions that the previous broker left open. @param {'commit' | 'abort'} result of the classic one */
  async function endOpenTransactions(result) {
    const { classic, modern, fenced } = producers
    await modern.write()
    await classic.end(result)
    await modern.end(result === 'commit' ? 'abort' : 'commit')
    await assertCommittedState()
    await fenced.init()
    await assertCommittedState()
  }

  test('Odradek serves the committed records and offsets that Kafka wrote', async () => {
    for (const producer of Object.values(producers)) await producer.init()
    await writeTransactions()
    assert.ok(filesOf(`${topic}-0`, '.txnindex').length >= 3)
    await restartWithOpenTransactions('odradek', 'SIGTERM')
    await assertCommittedState()
  })

  test("Odradek commits, aborts and fences Kafka's open transactions", () => endOpenTransactions('abort'))

  test('Odradek adds transactions and moves the partitions to the other log directory', async () => {
    await writeTransactions()
    await producers.modern.write()
    for (const partition of partitions) {
      const name = `${topic}-${partition}`
      const path = directories.find((it) => !existsSync(join(it, name)))
      const dirs = [{ path, topics: [{ name: topic, partitions: [partition] }] }]
      assert.equal((await ask(port, 'alterReplicaLogDirs', 2, { dirs })).results[0].partitions[0].errorCode, 0)
      await until(`${name} has moved`, () => directories.every((it) => existsSync(join(it, name)) === (it === path)))
    }
    await waitUntilServed()
    await assertCommittedState()
    await producers.modern.end('abort')
    await writeTransactions()
    await assertCommittedState()
  })

  test("Kafka's dump-log decodes the transaction log, with the state that Odradek reports", async () => {
    const files = [0, 1, 2].flatMap((partition) => filesOf(`${stateTopic}-${partition}`, '.log'))
    const { status, out, err } = await java.tool('dump-log', '--transaction-log-decoder', '--files', files.join())
    assert.equal(status, 0, out + err)
    const records = out.split('\n').filter((line) => line.startsWith('|'))
    const decoded = records.map((line) =>
      /key: (\{.*\}) payload: (\{.*\})$/
        .exec(line)
        .slice(1)
        .map((json) => JSON.parse(json).data),
    )
    for (const { raw } of [producers.classic, producers.modern]) {
      const [, last] = decoded.findLast(([key]) => key.transactionalId === raw.name)
      assert.deepEqual([last.producerId, last.producerEpoch, last.transactionStatus], [raw.pid, raw.epoch, 'CompleteAbort'])
    }
  })

  test('Kafka serves the committed records and offsets that Odradek wrote', async () => {
    const modified = new Map(
      filesOf(`${topic}-0`, '.txnindex')
        .sort()
        .slice(0, -1)
        .map((file) => [file, statSync(file).mtimeMs]),
    )
    assert.ok(modified.size >= 6)
    await restartWithOpenTransactions('kafka', 'SIGTERM')
    for (const [file, time] of modified) assert.equal(statSync(file).mtimeMs, time, `Kafka has rebuilt ${file} instead of using it`)
    await assertCommittedState()
  })

  test("Kafka commits, aborts and fences Odradek's open transactions", () => endOpenTransactions('commit'))

  // Kafka leaves no evidence that it was only killed, so its sole replica may have lost records to a power loss.
  test('after Kafka is killed, Odradek keeps the ended transactions, aborts the open ones and fences their producers', async () => {
    const { classic, modern, fenced } = producers
    await writeTransactions()
    for (const producer of [classic, modern, fenced]) await producer.write()
    await assertCommittedState()
    await cluster.restartAs('odradek', 'SIGKILL')
    await waitUntilServed()
    for (const producer of [classic, modern, fenced]) {
      await producer.raw.waitForState((state) => state === 'CompleteAbort')
      assert.match(await producer.raw.end('commit'), /^PRODUCER_FENCED/)
      producer.ended('abort')
    }
    await assertCommittedState()
    assert.match(cluster.node(1).logTail(Infinity), /transactional-id-recovered/)
    for (const producer of [classic, modern]) await producer.init()
    await writeTransactions()
    await assertCommittedState()
  })
})
