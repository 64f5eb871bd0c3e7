// Shows a failover on three nodes. kafkajs produces with idempotence and acks=all while @platformatic/kafka consumes. The demo kills a
// partition leader with SIGKILL and later restarts it. Finally it reads the topic again and compares it with the acknowledgements.
//
// The exit status is 0 if every acknowledged record was read exactly once and in order, and all replicas rejoined the ISR.
//
// kafkajs can consume only in a group, so the demo uses @platformatic/kafka's Consumer.fetch to read by offset.
import { setTimeout as sleep } from 'node:timers/promises'
import { Admin, Consumer } from '@platformatic/kafka'
import { printer, since, startCluster, stopClusters, until } from './clusters.mjs'
import { partitions, topic, Writer } from './writer.mjs'

const beforeKillMs = 3000
const afterFailoverMs = 2000
const afterReturnMs = 1000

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
    sums.lost += (writer.acks[partition] ?? []).filter(({ value }) => !distinct.has(value)).length
    sums.duplicated += read.length - distinct.size
    sums.reordered += read.filter((value, i) => i > 0 && value < (read[i - 1] ?? 0)).length
  }
  return sums
}

// --- The demo ---

const begin = performance.now()
printer.note('Starting three nodes')
const { layout, nodes } = await startCluster('data')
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
await stopClusters()

printer.line(`
  Acknowledged      ${writer.count()} records in ${((stopped - begin) / 1000).toFixed(1)} s
  Consumed live     ${reader.count()} records: ${live.lost} lost, ${live.duplicated} duplicated, ${live.reordered} out of order
  Consumed again    ${again.count()} records: ${sums.lost} lost, ${sums.duplicated} duplicated, ${sums.reordered} out of order
  Producer errors   ${writer.errors}
  Failover time     ${gap.toFixed(0)} ms (the longest pause in acknowledgements, including client retries)
  ISR restored      ${inSyncMs} ms after the restart

  ${printer.paint(passed ? 'green' : 'red', passed ? 'PASSED: every acknowledged record was read exactly once and in order.' : 'FAILED: records were lost, duplicated, reordered or not accepted.')}  (${since(begin)})`)
process.exit(passed ? 0 : 1)
