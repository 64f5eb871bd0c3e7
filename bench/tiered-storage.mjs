// Measures tiered storage, with the brokers, the readers and MinIO on this machine. It needs three times --megabytes of disk space.
//   node bench/tiered-storage.mjs [--only read,partition,start-up] [--megabytes 5000] [--readers 100] [--segments 100000] [--seconds 5]
// "read" has one node and one reader with 1 MiB per fetch, which reads up to 1,000 MB from the start; medians of three rounds.
//   read      from MinIO, beside one GET after another of the same objects
//   cpu       the broker's CPU time during that read
//   latency   from a server that responds to each request after 100 ms, and has the records in memory
// "partition" fills one partition with 40 segments, and measures it before and after tiering. Local retention is 5 % of its size.
//   replica   from the reassignment that adds an empty replica until that replica is in the ISR
//   memory    the leader's peak RSS with --readers, each in its own range of offsets, and the progress of the slowest one
// "start-up" restarts one node with 100 partitions, which have one remote segment each, and then --segments in all. It uses a directory
// as the store, and writes the segments itself. With 100,000 segments, that step and each restart take about a minute.
//   start-up  from the start of the process until a write is acknowledged, and until offset 0 of every partition is read; medians of three
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createServer, get, request } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { optionsOf } from '../scripts/lib/options.mjs'
import { buildBatch, load } from '../test/rig/build.mjs'
import { cliFor } from '../test/rig/cli.mjs'
import { freePorts, temporaryDirectory, until } from '../test/rig/processes.mjs'
import { append, createTopic } from '../test/rig/records.mjs'
import { startS3Server } from '../test/rig/s3-server.mjs'
import { firstOffsetOnDisk, logDirOf, offsetsAt, positions, startTieredCluster, waitOnlyRemote } from '../test/rig/tiered-cluster.mjs'
import { open } from './generator/connection.mjs'
import { FetchConnection, Fetches } from './generator/fetch.mjs'
import { usageOf, waitUntilQuiet } from './meter.mjs'
import { median } from './results.mjs'
import { fill, limits, million, requireNoErrors, segments } from './workload-helpers.mjs'

const options = optionsOf({
  only: { type: 'string', default: 'read,partition,start-up' },
  megabytes: { type: 'string', default: '5000' },
  readers: { type: 'string', default: '100' },
  segments: { type: 'string', default: '100000' },
  seconds: { type: 'string', default: '5' },
})
const topic = 'history'
const partitionBytes = Number(options.megabytes) * million
const segmentCount = 40
const localSegmentCount = 2
const readBytesMax = 1000 * million
const readSegmentCount = 8
const storeLatencyMs = 100
const startUpPartitions = 100
const roundMs = Number(options.seconds) * 1000
const patiently = { timeoutMs: 180_000, everyMs: 10 }

const print = (name, text) => process.stdout.write(`${name.padEnd(10)}${text}\n`)
const rateSince = (began, bytes) => (bytes * 1000) / million / (performance.now() - began)

/** Runs three rounds, and returns the median of each figure. @param {() => Promise<number[]>} round */
async function mediansOf(round) {
  const rounds = [await round(), await round(), await round()]
  return rounds[0].map((_, at) => median(rounds.map((figures) => figures[at])))
}

/** Reads each range on its own connection, until all are complete or the time is over. */
async function read(node, ranges, limitMs = roundMs) {
  const readers = ranges.map((range) => new FetchConnection({ topic, positions: [range], limits, fetches: new Fetches() }))
  const failures = []
  const onEnd = (error) => failures.push(error)
  for (const reader of readers)
    reader.socket = await open(node.port, { receiveBytes: 512 * 1024, onFrame: (frame) => reader.onFrame(frame), onEnd })
  const began = performance.now()
  const cpuSecondsBefore = usageOf(node.pid).cpuSeconds
  let peakMiB = 0
  for (const reader of readers) reader.sendFetch()
  while (performance.now() - began < limitMs && !readers.every((it) => it.isDone)) {
    await sleep(10)
    peakMiB = Math.max(peakMiB, node.rssMiB())
  }
  assert.ifError(failures[0])
  const rates = readers.map((it) => rateSince(began, requireNoErrors(it.fetches).bytes))
  const megabytes = readers.reduce((sum, it) => sum + it.fetches.bytes, 0) / million
  const cpuMsPerMegabyte = ((usageOf(node.pid).cpuSeconds - cpuSecondsBefore) * 1000) / megabytes
  for (const reader of readers) reader.socket.destroy()
  return { rate: rates.reduce((sum, it) => sum + it), slowestRate: Math.min(...rates), peakMiB, cpuMsPerMegabyte }
}

async function downloadRate(urls) {
  const began = performance.now()
  let bytes = 0
  for (const url of urls) {
    const response = await new Promise((resolve, reject) => get(url, resolve).on('error', reject))
    assert.equal(response.statusCode, 200)
    await new Promise((resolve) => response.on('data', (chunk) => (bytes += chunk.length)).on('end', resolve))
    if (performance.now() - began > roundMs) break
  }
  return rateSince(began, bytes)
}

async function printMemory(tier, leader, endOffset) {
  const count = Number(options.readers)
  const length = Math.floor(endOffset / count)
  const rangeFrom = (offset) => ({ partition: 0, offset, restartOffset: offset, endOffset: offset + length })
  const ranges = Array.from({ length: count }, (_, at) => rangeFrom(at * length))
  const beforeMiB = leader.rssMiB()
  const { peakMiB, rate, slowestRate } = await read(leader, ranges, 2 * roundMs)
  const rates = `${rate.toFixed(0)} MB/s, the slowest ${slowestRate.toFixed(1)} MB/s`
  print('memory', `${count} ${tier} readers: from ${beforeMiB.toFixed(0)} to ${peakMiB.toFixed(0)} MiB; ${rates}`)
}

/** Adds a replica, and removes it again. */
async function newReplicaMs(cluster, leader, follower) {
  const reassign = async (replicas) => {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, replicas }] }]
    const { responses } = await cluster.ask('alterPartitionReassignments', 0, { timeoutMs: 30_000, topics })
    assert.equal(responses[0].partitions[0].errorCode, 0)
    await until('the ISR has changed', async () => (await cluster.partitions(topic))[0].isr.length === replicas.length, patiently)
  }
  // Otherwise the replica would share the disk with the earlier writes and deletions.
  execFileSync('sync', ['--file-system', logDirOf(leader)])
  await waitUntilQuiet([leader.pid, follower.pid], 5)
  const began = performance.now()
  await reassign([leader.id, follower.id])
  const elapsedMs = performance.now() - began
  await reassign([leader.id])
  return elapsedMs
}

/** Delays each request. It serves the records from memory, because a proxy for them would take the CPU time of the broker. */
async function startSlowStore(urls) {
  const objects = new Map()
  for (const url of urls) {
    const [response] = await once(get(url), 'response')
    objects.set(decodeURIComponent(new URL(url).pathname), Buffer.concat(await response.toArray()))
  }
  const respond = (incoming, response) => {
    const { url, method, headers } = incoming
    const object = objects.get(decodeURIComponent(url))
    if (object === undefined || headers.range === undefined) {
      const forward = (reply) => reply.pipe(response.writeHead(reply.statusCode, reply.headers))
      incoming.pipe(request(new URL(url, urls[0]), { method, headers }, forward).on('error', () => response.destroy()))
      return
    }
    const [first, last] = headers.range.match(/\d+/g).map(Number)
    response.writeHead(206, { 'content-length': last + 1 - first, 'content-range': `bytes ${first}-${last}/${object.length}` })
    response.end(object.subarray(first, last + 1))
  }
  const server = createServer((incoming, response) => setTimeout(respond, storeLatencyMs, incoming, response))
  const [port] = await freePorts(1)
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return { endpoint: `http://127.0.0.1:${port}`, stop: () => server.close() }
}

async function measureRead() {
  const s3 = await startS3Server()
  const cluster = await startTieredCluster({ nodes: 1, properties: s3.properties })
  const node = cluster.node(1)
  const bytes = Math.min(partitionBytes, readBytesMax)
  await createTopic(cluster, topic, 1, { 'segment.bytes': String(bytes / readSegmentCount) })
  const subject = { leaders: () => [{ partition: 0, port: node.port }], directories: [logDirOf(node)] }
  await fill(topic, { subject, settings: { recordSize: 1000 } }, bytes)
  const [endOffset] = await offsetsAt(cluster, topic, positions.end)
  await cliFor(cluster.bootstrap).ok(`topic alter ${topic} -c remote.storage.enable=true -c local.retention.ms=1`)
  await until('all records are only remote', () => firstOffsetOnDisk(node, topic) === endOffset, patiently)
  const urls = await Promise.all((await s3.keys('')).filter((key) => key.endsWith('.log')).map(s3.downloadUrl))
  const readAll = () => read(node, [{ partition: 0, offset: 0, endOffset }]).then((it) => [it.rate, it.cpuMsPerMegabyte])
  const [plain, remote, cpuMs] = await mediansOf(async () => [await downloadRate(urls), ...(await readAll())])
  print('read', `${remote.toFixed(0)} MB/s, plain download ${plain.toFixed(0)} MB/s: ${(remote / plain).toFixed(2)} times`)
  print('cpu', `${cpuMs.toFixed(1)} ms per MB`)

  const [slowStore] = await Promise.all([startSlowStore(urls), shutDown(node)])
  appendFileSync(node.file, `\nodradek.remote.storage.s3.endpoint=${slowStore.endpoint}\n`)
  await node.restart()
  await offsetsAt(cluster, topic, positions.end)
  const [delayed] = await mediansOf(readAll)
  print('latency', `${delayed.toFixed(0)} MB/s from a store with ${storeLatencyMs} ms of latency`)
  await cluster.stop()
  slowStore.stop()
  await s3.stop()
}

async function measurePartition() {
  const s3 = await startS3Server()
  const cluster = await startTieredCluster({ properties: { ...s3.properties, 'min.insync.replicas': 1 } })
  const segmentBytes = partitionBytes / segmentCount
  await createTopic(cluster, topic, 1, { 'segment.bytes': String(segmentBytes) })
  const leader = await cluster.leaderOf(topic)
  const [second, third] = cluster.nodes.filter((node) => node !== leader)
  const subject = { leaders: () => [{ partition: 0, port: leader.port }], directories: [logDirOf(leader)] }
  await fill(topic, { subject, settings: { recordSize: 1000 } }, partitionBytes)
  const untieredMs = await newReplicaMs(cluster, leader, second)
  // A restart releases the memory of earlier work, which the readers would otherwise reuse.
  const restartLeader = () => cluster.swap(leader, leader.kind).then(() => offsetsAt(cluster, topic, positions.end))
  const [endOffset] = await restartLeader()
  await printMemory('local', leader, endOffset)

  const began = performance.now()
  const configs = `-c remote.storage.enable=true -c local.retention.bytes=${localSegmentCount * segmentBytes}`
  await cliFor(cluster.bootstrap).ok(`topic alter ${topic} ${configs}`)
  // Retention keeps at least its limit, in whole segments. A deletion during the copy would make the new replica start again.
  const bytesAfterOldest = () =>
    segments(subject, topic)
      .sort()
      .slice(1)
      .reduce((sum, path) => sum + statSync(path).size, 0)
  await until('the old segments are only remote', () => bytesAfterOldest() < localSegmentCount * segmentBytes, patiently)
  print('upload', `${rateSince(began, partitionBytes).toFixed(0)} MB/s`)
  const tieredMs = await newReplicaMs(cluster, leader, third)
  print('replica', `${tieredMs.toFixed(0)} ms, without tiering ${untieredMs.toFixed(0)} ms: ${(untieredMs / tieredMs).toFixed(1)} times`)

  await restartLeader()
  const [localStart] = await offsetsAt(cluster, topic, positions.localStart)
  await printMemory('remote', leader, localStart)
  await cluster.stop()
  await s3.stop()
}

/** Replaces the objects in a partition's folder with one segment for each record. */
async function splitHistory(root, folder, records) {
  const { uploadSegment } = await load('log/remote/segment-objects.js')
  const { encodeProducers } = await load('log/producers/producer-snapshots.js')
  const store = { put: async (key, body) => writeFileSync(join(root, key), Buffer.isBuffer(body) ? body : await buffer(body.chunks())) }
  const common = { folder, uploaderEpoch: 0, epochs: [{ epoch: 0, startOffset: 0 }], aborted: [], producerSnapshot: encodeProducers([]) }
  rmSync(join(root, folder), { recursive: true })
  mkdirSync(join(root, folder))
  for (const [offset, record] of records.entries()) {
    const batch = buildBatch({ baseOffset: offset, timestamp: Date.now() }, [record])
    const data = { sizeBytes: batch.length, chunks: () => [batch] }
    await uploadSegment(store, { ...common, id: String(offset).padStart(22, 'A'), startOffset: offset, endOffset: offset + 1, data })
  }
}

async function printStartUp(cluster, remoteSegments) {
  const node = cluster.node(1)
  const firstRecords = Array.from({ length: startUpPartitions }, (_, partition) => ({ partition, offset: 0, endOffset: 1 }))
  const [writeMs, readMs, rssMiB] = await mediansOf(async () => {
    const began = performance.now()
    await node.restart()
    await until('a write is acknowledged', () => append(cluster, topic, 0, [{ value: Buffer.alloc(1) }]).then(() => true), patiently)
    const acknowledgedMs = performance.now() - began
    await offsetsAt(cluster, topic, positions.end)
    assert.ok((await read(node, firstRecords, patiently.timeoutMs)).slowestRate > 0, 'a partition returned no record')
    const figures = [acknowledgedMs, performance.now() - began, node.rssMiB()]
    await shutDown(node)
    return figures
  })
  const times = `first write ${writeMs.toFixed(0)} ms, all history readable ${readMs.toFixed(0)} ms`
  print('start-up', `${remoteSegments} remote segments: ${times}; ${rssMiB.toFixed(0)} MiB`)
}

function shutDown(node) {
  node.kill('SIGTERM')
  return node.waitDown()
}

async function measureStartUp() {
  const root = temporaryDirectory('store')
  const cluster = await startTieredCluster({ nodes: 1, properties: { 'odradek.remote.storage.url': pathToFileURL(root).href } })
  const records = Array.from({ length: Number(options.segments) / startUpPartitions }, () => ({ value: Buffer.alloc(100) }))
  await createTopic(cluster, topic, startUpPartitions, { 'remote.storage.enable': 'true', 'local.retention.ms': '1' })
  for (let partition = 0; partition < startUpPartitions; partition += 1) await append(cluster, topic, partition, records)
  await waitOnlyRemote(cluster, topic)
  await cliFor(cluster.bootstrap).ok(`topic alter ${topic} --delete-config local.retention.ms`)
  await shutDown(cluster.node(1))
  await printStartUp(cluster, startUpPartitions)

  const [topicFolder] = readdirSync(join(root, cluster.clusterId))
  for (let partition = 0; partition < startUpPartitions; partition += 1)
    await splitHistory(root, `${cluster.clusterId}/${topicFolder}/${partition}/`, records)
  // Otherwise the node's first fsync would wait for these files.
  execFileSync('sync', ['--file-system', root])
  await printStartUp(cluster, startUpPartitions * records.length)
  await cluster.stop()
}

const measurements = { read: measureRead, partition: measurePartition, 'start-up': measureStartUp }
const names = options.only.split(',')
for (const name of names) assert.ok(name in measurements, `unknown measurement ${name}; see --help`)
// After an error, the rig kills all child processes as this process exits.
for (const name of names) await measurements[name]()
