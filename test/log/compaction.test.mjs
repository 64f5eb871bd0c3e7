// @tier integration, full
// @always lost records
// @seconds 35
// Compacts the same log with Apache Kafka and with Odradek, and compares the records. Odradek's result must also pass Kafka's
// DumpLogSegments. Odradek writes the partition (several codecs, idempotent producers, committed and aborted transactions), and the test
// copies it into a Kafka broker's log directory. Both sides clean it once, and again after each of several more batches, so that tombstones
// and markers pass their delete horizon. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { batchHeader, buildBatch, dist, ErrorCode } from '../rig/build.mjs'
import { startCluster, temporaryDirectory, until } from '../rig/cluster.mjs'
import { Java } from '../rig/java.mjs'
import { shortBrokerSession } from '../rig/node.mjs'
import { without } from '../rig/peers.mjs'
import { removeDirectory } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'
import { runsAllVariants } from '../rig/variants.mjs'

/** @param {string} module */
const load = (module) => import(pathToFileURL(join(dist, `${module}.js`)).href)
const { SystemDisk } = await load('node/system/disk')
const { PartitionLog } = await load('log/partition-log')
const { OpenFiles } = await load('log/open-files')
const { TailBudget } = await load('log/tail')
const { defaultLogConfig } = await load('log/log-config')
const { BytePacer } = await load('base/concurrency/byte-pacer')
const { controlKey } = await load('protocol/records/control-types')
const { decodeRecords } = await load('protocol/records/records')
const { Prng } = await load('base/prng')

const segmentBytes = 4000
const ioBufferBytes = 262_144
const deleteRetentionMs = 1500
const topicId = 'AbCdEfGhIjKlMnOpQrStUv'

const clock = {
  mono: () => performance.now(),
  wall: () => Date.now(),
  /** @param {number} delay @param {() => void} run */
  after: (delay, run) => {
    const timer = setTimeout(run, delay)
    return { cancel: () => clearTimeout(timer) }
  },
  /** @param {() => void} run */
  endOfIteration: (run) => queueMicrotask(run),
}

/** @param {string} directory @param {object} [config] */
function openLog(directory, config = {}) {
  const disk = new SystemDisk()
  return PartitionLog.open(
    { clock: clock, disk, log: { write: () => undefined } },
    {
      directory: join(directory, 't-0'),
      topic: 't',
      partition: 0,
      topicId,
      config: {
        ...defaultLogConfig,
        segmentBytes,
        indexIntervalBytes: 500,
        cleanupCompact: true,
        cleanupDelete: false,
        deleteRetentionMs,
        ...config,
      },
      recoveryPoint: 0,
      logStartOffset: 0,
      cleanShutdown: false,
      shared: { files: new OpenFiles(disk, 50), tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, disk) },
      producerIdExpirationMs: 86_400_000,
      onCorruption: 'refuse',
    },
  )
}

/** @param {any} log @param {object} [options] */
async function clean(log, options = {}) {
  const outcome = await log.clean(
    {
      dedupeBytesMax: 1 << 24,
      loadFactor: 0.9,
      ioBufferBytes,
      throttle: new BytePacer(Infinity),
      hashSecret: Buffer.alloc(16, 1),
      isStopped: () => false,
      ...options,
    },
    log.logEndOffset,
    Date.now(),
  )
  assert.equal(outcome.kind, 'cleaned', String(outcome.error))
  return outcome
}

/** Appends random batches, then rolls and appends one batch to the active segment. @param {any} log @param {number} seed */
function writeRandomBatches(log, seed) {
  const prng = new Prng(seed)
  const open = new Set()
  const sequences = new Map()
  const now = Date.now()
  const append = (options, records) => {
    const outcome = log.appendAsLeader(buildBatch({ timestamp: now, ...options }, records), 0, now)
    assert.equal(outcome.kind, 'appended', outcome.message)
  }
  const end = (producerId) => {
    const options = { producerId, producerEpoch: 0, isTransactional: true, isControl: true }
    append(options, [{ key: controlKey(prng.pick(['ABORT', 'COMMIT'])), value: Buffer.alloc(6) }])
    open.delete(producerId)
  }
  for (let i = 0; i < 300; i += 1) {
    const records = Array.from({ length: prng.between(1, 6) }, (_, n) => {
      const key = Buffer.from(`k${prng.below(40)}`)
      const value = prng.chance(0.2) ? null : Buffer.from(`value ${i} ${n} ${'x'.repeat(prng.below(60))}`)
      return { key, value, timestamp: now + prng.below(1000), headers: prng.chance(0.2) ? [{ key: 'h', value: Buffer.from('v') }] : [] }
    })
    const codec = prng.pick(['none', 'gzip', 'snappy', 'lz4'])
    const producerId = prng.pick([null, null, 1000, 1001, 2000, 2001, 2002])
    if (producerId === null) append({ codec }, records)
    else {
      const baseSequence = sequences.get(producerId) ?? 0
      append({ codec, producerId, producerEpoch: 0, baseSequence, isTransactional: producerId >= 2000 }, records)
      sequences.set(producerId, baseSequence + records.length)
      if (producerId >= 2000) open.add(producerId)
    }
    for (const id of [...open]) if (prng.chance(0.15)) end(id)
  }
  for (const id of [...open]) end(id)
  log.roll(now)
  append({}, [{ key: Buffer.from('active'), value: Buffer.from('0') }])
}

/** A batch large enough to force a segment roll. @param {number} round */
function trigger(round) {
  const values =
    round === 1
      ? [
          ['k1', 'one'],
          ['k2', null],
          ['k3', 'three'],
        ]
      : [[`k${round + 3}`, `round ${round}`]]
  const records = values.map(([key, value]) => ({ key: Buffer.from(key ?? ''), value: value === null ? null : Buffer.from(value ?? '') }))
  return buildBatch({ timestamp: Date.now() }, [...records, { key: Buffer.from('filling'), value: Buffer.alloc(segmentBytes - 170, 'f') }])
}

/** Describes the records, markers and non-empty batches of all segments in a directory. @param {string} directory */
function contentOf(directory) {
  const records = []
  const batches = []
  for (const name of readdirSync(directory).sort()) {
    if (!name.endsWith('.log')) continue
    const bytes = readFileSync(join(directory, name))
    for (const { at, header } of batchHeader.batchHeaders(bytes)) {
      assert.ok(batchHeader.batchCrcIsValid(bytes, at, header.sizeBytes))
      if (header.recordCount === 0) continue
      batches.push(
        `${header.baseOffset}-${header.lastOffset} ${header.codec} ${header.hasDeleteHorizon} ${header.maxTimestamp} ${header.baseSequence}`,
      )
      for (const { offset, timestamp, key, value, headers } of decodeRecords(bytes, at)) {
        const what = header.isControl ? `marker ${key?.readInt16BE(2)}` : `${key?.toString()}=${value?.toString().slice(0, 60)}`
        records.push(`${offset} ${timestamp} ${what} ${headers.length}`)
      }
    }
  }
  return { records, batches }
}

/** @param {Java} java @param {string} directory */
async function dumpLog(java, directory) {
  const run = async (/** @type {string[]} */ ...args) => {
    const { status, out: stdout, err: stderr } = await java.tool('dump-log', ...args)
    assert.equal(status, 0, stderr)
    const complaints = (stdout + stderr).match(/exception|corrupt|mismatch|out of order|isvalid: false|Found timestamp|not found|failed/gi)
    assert.deepEqual(complaints, null, (stdout + stderr).slice(0, 3000))
    return stdout
  }
  const paths = (/** @type {RegExp} */ pattern) =>
    readdirSync(directory)
      .filter((name) => pattern.test(name))
      .map((name) => join(directory, name))
      .join(',')
  await run('--index-sanity-check', '--files', paths(/\.(time)?index$/))
  await run('--verify-index-only', '--files', paths(/\.(time)?index$/))
  return run('--deep-iteration', '--print-data-log', '--files', paths(/\.log$/))
}

/** Prepares a stopped Kafka broker with a compacted topic whose only partition is a copy of `source`. @param {string} source */
async function kafkaWith(source) {
  const properties = {
    ...shortBrokerSession,
    'log.cleaner.backoff.ms': 100,
    'log.cleaner.dedupe.buffer.size': 2_097_152,
    'log.cleaner.min.cleanable.ratio': 0.0001,
    'transaction.partition.verification.enable': 'false',
  }
  const cluster = await startCluster({ nodes: 1, kind: 'kafka', properties })
  const configs = {
    'cleanup.policy': 'compact',
    'internal.segment.bytes': segmentBytes,
    'delete.retention.ms': deleteRetentionMs,
    'index.interval.bytes': 500,
  }
  const list = Object.entries(configs).map(([name, value]) => ({ name, value: String(value) }))
  const topic = { name: 't', numPartitions: 1, replicationFactor: 1, assignments: [], configs: list }
  const created = await cluster.ask('createTopics', 7, { topics: [topic], timeoutMs: 10_000 })
  assert.equal(created.topics[0].errorCode, ErrorCode.NONE, created.topics[0].errorMessage)
  const data = join(cluster.dataDir, 'data-1')
  const partitionDirectory = join(data, 't-0')
  await until('the partition directory exists', () => Promise.resolve(existsSync(join(partitionDirectory, 'partition.metadata'))))
  const [node] = cluster.nodes
  assert.ok(node !== undefined)
  node.kill('SIGKILL')
  await node.waitDown()
  for (const name of readdirSync(partitionDirectory)) if (name !== 'partition.metadata') rmSync(join(partitionDirectory, name))
  for (const name of readdirSync(source))
    if (/\.(log|index|timeindex)$|^leader-epoch/.test(name)) cpSync(join(source, name), join(partitionDirectory, name))
  return { cluster, node, data, partitionDirectory }
}

/** The offset up to which Kafka has cleaned the partition. @param {string} data */
function cleanedBelow(data) {
  const path = join(data, 'cleaner-offset-checkpoint')
  return existsSync(path) ? Number(/^t 0 (\d+)$/m.exec(readFileSync(path, 'utf8'))?.[1] ?? -1) : -1
}

test(
  "Kafka and Odradek compact a log to the same records in every round, and Kafka's dump-log reads the result",
  { skip: without('java') },
  async (t) => {
    const directory = temporaryDirectory('compaction')
    const log = await openLog(directory)
    writeRandomBatches(log, 11)
    const { cluster, node, data, partitionDirectory: theirs } = await kafkaWith(join(directory, 't-0'))
    try {
      await node.restart()
      for (let round = 0; round < 4; round += 1) {
        if (round > 0) {
          await sleep(deleteRetentionMs + 500)
          const batch = trigger(round)
          const leader = await cluster.leaderOf('t')
          const body = { acks: -1, timeoutMs: 5000, topicData: [{ name: 't', partitionData: [{ index: 0, records: Buffer.from(batch) }] }] }
          const response = await ask(leader.port, 'produce', 12, body, 10_000)
          assert.equal(response.responses[0].partitionResponses[0].errorCode, ErrorCode.NONE)
          assert.equal(log.appendAsLeader(batch, 1, Date.now()).kind, 'appended')
        }
        const done = await clean(log)
        await until(`Kafka has cleaned below ${done.cleanedOffset}`, () => Promise.resolve(cleanedBelow(data) === done.cleanedOffset), {
          timeoutMs: 60_000,
        })
        const [odradek, other] = [contentOf(join(directory, 't-0')), contentOf(theirs)]
        assert.deepEqual(odradek.records, other.records, `records after round ${round}`)
        assert.deepEqual(odradek.batches, other.batches, `batches after round ${round}`)
        t.diagnostic(`round ${round}: ${odradek.records.length} records in ${odradek.batches.length} batches, ${log.sizeBytes} bytes`)
      }
      const java = new Java()
      t.after(() => java.kill())
      assert.match(await dumpLog(java, join(directory, 't-0')), new RegExp(`lastOffset: ${log.logEndOffset - 1} `))
    } catch (error) {
      t.diagnostic(node.logTail())
      throw error
    } finally {
      await cluster.stop()
      await log.close()
      removeDirectory(directory)
    }
  },
)

const commits = runsAllVariants ? 1_000_000 : 250_000

test(`${commits} commits of 100 keys compact to a few KiB while the event loop keeps running`, async (t) => {
  const directory = temporaryDirectory('compaction')
  try {
    const log = await openLog(directory, { segmentBytes: 16 * 1024 * 1024, indexIntervalBytes: 4096 })
    const records = Array.from({ length: 100 }, (_, i) => ({
      key: Buffer.from(`offset-commit of group-${i} topic t partition 0`),
      value: Buffer.alloc(30, i),
    }))
    const template = buildBatch({ timestamp: Date.now() }, records)
    for (let i = 0; i < commits / records.length; i += 1) {
      assert.equal(log.appendAsLeader(Buffer.from(template), 0, Date.now()).kind, 'appended')
      if (i % 100 === 0) await sleep(0)
    }
    log.roll(Date.now())
    const before = log.sizeBytes
    const bytesByIteration = [0]
    let next = setImmediate(function nextIteration() {
      if (bytesByIteration[0] > 0) bytesByIteration.unshift(0)
      next = setImmediate(nextIteration)
    })
    const charge = (now, bytes) => {
      bytesByIteration[0] += bytes
      return now
    }
    await clean(log, { throttle: { charge } }).finally(() => clearImmediate(next))
    const bytesMax = Math.max(...bytesByIteration)
    t.diagnostic(`compacted ${before} bytes to ${log.sizeBytes}, with at most ${bytesMax} bytes of I/O per event-loop iteration`)
    assert.ok(log.sizeBytes < 16 * 1024, `${log.sizeBytes} bytes`)
    assert.equal(log.logEndOffset, commits)
    assert.ok(bytesMax > 0 && bytesMax <= 8 * ioBufferBytes, `${bytesMax} bytes in one iteration`)
    await log.close()
  } finally {
    removeDirectory(directory)
  }
})
