// npm run demo: shows a failover on three node processes, with free ports and a temporary directory. kafkajs produces with idempotence and
// acks=all while @platformatic/kafka consumes. The demo kills a partition leader with SIGKILL and later restarts it. Finally it reads the
// topic again from the beginning and compares the records with the acknowledgements.
//
// The exit status is 0 if every acknowledged record was read exactly once and in order, and all replicas rejoined the ISR.
//
// kafkajs can consume only in a group, so the demo uses @platformatic/kafka's Consumer.fetch to read by offset.
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { prepare, root } from './prepare.mjs'

const topic = 'demo'
const partitions = [0, 1, 2]
const beforeKillMs = 3000
const afterFailoverMs = 2000
const afterReturnMs = 1000
/** Time limit for the whole demo. */
const demoMaxMs = 60_000
const waitMaxMs = 20_000

if (process.env.ODRADEK_DIST === undefined) prepare()
// Imported late, because prepare() installs these packages in a fresh clone.
const { Admin, Consumer } = await import('@platformatic/kafka')
const { default: kafkajs } = await import('kafkajs')
const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
const program = [join(dist, 'app', 'main.js'), join(dist, 'cli', 'main.js')].find((it) => existsSync(it)) ?? ''
/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { layOut } = await load('cli/dev/layout.js')
const { NodeProcess } = await load('cli/dev/node-process.js')
const { prepareStorage } = await load('cli/dev/prepare-storage.js')
const { EventPrinter } = await load('cli/dev/event-printer.js')

const directory = mkdtempSync(join(tmpdir(), 'odradek-demo-'))
const printer = new EventPrinter((text) => process.stdout.write(text), process.stdout.isTTY === true)
const since = (start) => `${Math.round(performance.now() - start)} ms`

// --- Cleanup: no node or file outlives this process ---

/** @type {any[]} */
let nodes = []
let isEnding = false
process.on('exit', () => {
  isEnding = true
  for (const node of nodes) node.kill()
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
})
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))
process.on('uncaughtException', (error) => fail(error))
process.on('unhandledRejection', (error) => fail(error))
setTimeout(() => fail(new Error(`timed out after ${demoMaxMs / 1000} s`)), demoMaxMs).unref()

/** @param {unknown} error @returns {never} */
function fail(error) {
  printer.line(`\nThe demo failed: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`)
  for (const { place } of nodes)
    printer.line(`\n── Last lines of the log of node ${place.id}\n${readFileSync(place.logFile, 'utf8').slice(-1500)}`)
  return process.exit(1)
}

/** @param {string} what @param {() => unknown} probe */
async function until(what, probe) {
  const start = performance.now()
  for (;;) {
    const found = await Promise.resolve(probe()).catch(() => false)
    if (found) return found
    if (performance.now() - start > waitMaxMs) throw new Error(`timed out after ${waitMaxMs / 1000} s waiting until ${what}`)
    await sleep(10)
  }
}

// --- Cluster ---

/** @param {number} port @returns {Promise<boolean>} */
function isFree(port) {
  return new Promise((done) => {
    const server = createServer()
    server.once('error', () => done(false))
    server.listen(port, '127.0.0.1', () => server.close(() => done(true)))
  })
}

/** Finds six free ports below the ephemeral range, so that no outgoing connection takes the port of the killed node. */
async function freePort() {
  for (;;) {
    const port = 10_000 + Math.floor(Math.random() * 2700)
    const wanted = [0, 1, 2].flatMap((at) => [port + at, port + 1000 + at])
    if ((await Promise.all(wanted.map(isFree))).every(Boolean)) return port
  }
}

async function startCluster() {
  const layout = layOut({ nodes: 3, port: await freePort(), data: join(directory, 'data'), memory: false, fresh: false, set: [] })
  prepareStorage(layout)
  nodes = layout.nodes.map(
    (place) =>
      new NodeProcess(place, program, {
        onEvent: (node, event) => isEnding || printer.event(node.place.id, event),
        onExit: (node, { wanted, how }) => wanted || isEnding || fail(new Error(`node ${node.place.id} exited unexpectedly: ${how}`)),
      }),
  )
  for (const node of nodes) node.start()
  await until('three nodes are ready', () => nodes.every((node) => node.state === 'running'))
  return layout
}

// --- Producer: one record at a time to each partition ---

class Writer {
  /** @param {string[]} brokers */
  constructor(brokers) {
    this.producer = new kafkajs.Kafka({
      clientId: 'demo-writer',
      brokers,
      logLevel: kafkajs.logLevel.NOTHING,
      retry: { initialRetryTime: 20, maxRetryTime: 100, retries: 200 },
    }).producer({ idempotent: true, maxInFlightRequests: 1, allowAutoTopicCreation: false })
    /** @type {{ at: number, values: number }[][]} per partition: when each record was acknowledged */
    this.acks = partitions.map(() => [])
    this.errors = 0
    this.isRunning = true
  }

  async start() {
    await this.producer.connect()
    this.done = Promise.all(partitions.map((partition) => this.write(partition)))
  }

  /** @param {number} partition */
  async write(partition) {
    for (let n = 0; this.isRunning; n += 1) {
      try {
        await this.producer.send({ topic, acks: -1, messages: [{ partition, value: String(n) }] })
        this.acks[partition]?.push({ at: performance.now(), values: n })
      } catch (error) {
        this.errors += 1
        printer.note(
          `Failed to produce record ${n} to partition ${partition}: ${error instanceof Error ? error.message : String(error)}`,
          'red',
        )
      }
      await sleep(2)
    }
  }

  async stop() {
    this.isRunning = false
    await this.done
    await this.producer.disconnect()
  }

  /** @param {number} [from] count only acknowledgements since this time */
  count(from = 0) {
    return this.acks.reduce((sum, acks) => sum + acks.filter(({ at }) => at >= from).length, 0)
  }

  /** The longest interval between `from` and `to` without an acknowledgement for the partition. */
  gapMs(partition, from, to) {
    const times = [from, ...(this.acks[partition] ?? []).map(({ at }) => at).filter((at) => at > from && at < to), to]
    return Math.max(...times.slice(1).map((at, i) => at - (times[i] ?? at)))
  }
}

// --- Consumer, without a group ---

class Reader {
  /**
   * @param {import('@platformatic/kafka').Admin} admin
   * @param {string[]} brokers
   * @param {string} topicId
   * @param {Map<number, number>} leaders the last known leader of each partition
   */
  constructor(admin, brokers, topicId, leaders) {
    this.admin = admin
    this.brokers = brokers
    this.topicId = topicId
    this.leaders = leaders
    /** @type {number[][]} per partition, in offset order */
    this.values = partitions.map(() => [])
    this.isRunning = true
    this.done = Promise.all(partitions.map((partition) => this.follow(partition)))
  }

  /** @param {number} partition */
  async follow(partition) {
    const options = { clientId: 'demo-reader', bootstrapBrokers: this.brokers, retries: 0, timeout: 3000, connectTimeout: 1000 }
    const consumer = new Consumer({ ...options, groupId: 'none' })
    consumer.on('error', () => {})
    let offset = 0n
    while (this.isRunning) {
      try {
        offset = await this.readOnce(consumer, partition, offset)
      } catch {
        await sleep(20)
        await refreshLeaders(this.admin, this.leaders).catch(() => {})
      }
    }
    await new Promise((done) => consumer.close(true, done))
  }

  /** @returns {Promise<bigint>} the next offset to fetch */
  async readOnce(consumer, partition, offset) {
    const wanted = { partition, currentLeaderEpoch: -1, fetchOffset: offset, lastFetchedEpoch: -1, partitionMaxBytes: 1_048_576 }
    const node = this.leaders.get(partition) ?? 1
    const topics = [{ topicId: this.topicId, partitions: [wanted] }]
    const response = await consumer.fetch({ node, topics, maxWaitTime: 100, minBytes: 1 })
    for (const batch of response.responses[0]?.partitions[0]?.records ?? []) {
      for (const record of batch.records) {
        const at = batch.firstOffset + BigInt(record.offsetDelta)
        // The first batch of a response can start before the fetch offset.
        if (at < offset) continue
        this.values[partition]?.push(Number(record.value.toString()))
        offset = at + 1n
      }
    }
    return offset
  }

  count() {
    return this.values.reduce((sum, values) => sum + values.length, 0)
  }

  async stop() {
    this.isRunning = false
    await this.done
  }
}

/** @param {import('@platformatic/kafka').Admin} admin */
async function describe(admin) {
  const found = (await admin.metadata({ topics: [topic], forceUpdate: true })).topics.get(topic)
  if (found === undefined) throw new Error(`topic ${topic} does not exist`)
  return found
}

/** @param {import('@platformatic/kafka').Admin} admin @param {Map<number, number>} leaders */
async function refreshLeaders(admin, leaders) {
  const found = await describe(admin)
  for (const partition of partitions) leaders.set(partition, found.partitions[partition]?.leader ?? -1)
  return found
}

// --- Verification ---

/** @param {Writer} writer @param {Reader} reader */
function compare(writer, reader) {
  const sums = { lost: 0, duplicated: 0, reordered: 0 }
  for (const partition of partitions) {
    const read = reader.values[partition] ?? []
    const distinct = new Set(read)
    sums.lost += (writer.acks[partition] ?? []).filter(({ values }) => !distinct.has(values)).length
    sums.duplicated += read.length - distinct.size
    sums.reordered += read.filter((value, i) => i > 0 && value < (read[i - 1] ?? 0)).length
  }
  return sums
}

// --- The demo ---

const begin = performance.now()
printer.note('Starting three nodes')
const layout = await startCluster()
const brokers = layout.bootstrap.split(',')
printer.note(`Cluster ready in ${since(begin)}: ${layout.bootstrap}`)

const admin = new Admin({
  clientId: 'demo-admin',
  bootstrapBrokers: brokers,
  retries: 3,
  retryDelay: 50,
  timeout: 3000,
  connectTimeout: 1000,
})
admin.on('error', () => {})
await admin.createTopics({ topics: [topic], partitions: partitions.length, replicas: 3 })
/** @type {Map<number, number>} */
const leaders = new Map()
const isInSync = async () =>
  (await refreshLeaders(admin, leaders)).partitions.every(
    (it) => it !== undefined && it.leader > 0 && it.isr.length === 3 && it.replicas.length === 3,
  )
await until('all replicas are in the ISR', isInSync)
printer.note(`Created topic ${topic}: ${partitions.length} partitions, replication factor 3, min.insync.replicas=2`)

const writer = new Writer(brokers)
await writer.start()
const reader = new Reader(admin, brokers, (await describe(admin)).id, leaders)
printer.note('Producing with kafkajs (idempotent, acks=all) and consuming with @platformatic/kafka')
await sleep(beforeKillMs)
printer.note(`${writer.count()} records acknowledged, ${reader.count()} consumed`)

await refreshLeaders(admin, leaders)
const victim = nodes[(leaders.get(0) ?? 1) - 1]
const leaderPartitions = partitions.filter((partition) => leaders.get(partition) === victim.place.id)
const killed = performance.now()
printer.note(`Killing node ${victim.place.id} (kill -9), the leader of ${leaderPartitions.map((it) => `${topic}-${it}`).join(', ')}`, 'red')
victim.kill()
await until('the new leaders acknowledge records', () => leaderPartitions.every((it) => (writer.acks[it]?.at(-1)?.at ?? 0) > killed + 50))
printer.note(`Failover complete: acknowledgements resumed ${since(killed)} after the kill`, 'green')
await sleep(afterFailoverMs)

await until('the killed process has exited', () => victim.state === 'down')
const returned = performance.now()
printer.note(`Restarting node ${victim.place.id}; ${writer.count(killed)} records were acknowledged while it was down`)
victim.start()
await until('the restarted node rejoins the ISR', isInSync)
const inSyncMs = Math.round(performance.now() - returned)
printer.note(`Node ${victim.place.id} rejoined the ISR ${inSyncMs} ms after its restart`, 'green')
await sleep(afterReturnMs)

const stopped = performance.now()
await writer.stop()
await until('all acknowledged records are consumed', () => reader.count() >= writer.count())
await reader.stop()
printer.note('Consuming the topic again from the beginning')
const again = new Reader(admin, brokers, reader.topicId, leaders)
await until('the second consumer has read all records', () => again.count() >= reader.count())
await again.stop()
await admin.close()

const live = compare(writer, reader)
const sums = compare(writer, again)
const gap = Math.max(...leaderPartitions.map((partition) => writer.gapMs(partition, killed, returned)))
const passed = [live, sums].every(({ lost, duplicated, reordered }) => lost + duplicated + reordered === 0) && writer.errors === 0
isEnding = true
await Promise.all(nodes.map((node) => node.stop()))
layout.release()

printer.line(`
  Acknowledged      ${writer.count()} records in ${((stopped - begin) / 1000).toFixed(1)} s
  Consumed live     ${reader.count()} records: ${live.lost} lost, ${live.duplicated} duplicated, ${live.reordered} out of order
  Consumed again    ${again.count()} records: ${sums.lost} lost, ${sums.duplicated} duplicated, ${sums.reordered} out of order
  Producer errors   ${writer.errors}
  Failover time     ${gap.toFixed(0)} ms (the longest pause in acknowledgements, including client retries)
  ISR restored      ${inSyncMs} ms after the restart

  ${printer.paint(passed ? 'green' : 'red', passed ? 'PASSED: every acknowledged record was read exactly once and in order.' : 'FAILED: records were lost, duplicated, reordered or not accepted.')}  (${since(begin)})`)
process.exit(passed ? 0 : 1)
