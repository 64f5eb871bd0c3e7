// @tier integration
// @always stored data
// Kafka's DumpLogSegments reads the segments, indexes, transaction indexes and producer snapshots that Odradek writes, after rolls and a truncation, both
// cleanly closed and as a crash leaves them. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { Java } from '../rig/java.mjs'
import { root, without } from '../rig/peers.mjs'

const dist = resolve(process.env.ODRADEK_DIST ?? join(root, 'dist'))
/** @param {string} module */
const load = (module) => import(pathToFileURL(join(dist, `${module}.js`)).href)

/** @type {Java | undefined} */
let java
after(() => java?.kill())

/** @param {...string} args */
async function dumpLog(...args) {
  java ??= new Java()
  const { status, out, err } = await java.tool('dump-log', ...args)
  assert.equal(status, 0, err)
  return out + err
}

const clock = {
  mono: () => 0,
  wall: () => 1_760_000_000_000,
  after: (_delay, run) => {
    const timer = setImmediate(() => run())
    return { cancel: () => clearImmediate(timer) }
  },
  endOfIteration: (run) => queueMicrotask(run),
}

/** Writes partition t-0 with many kinds of batches. @param {string} directory */
async function writeLog(directory) {
  const { SystemDisk } = await load('node/system/disk')
  const { PartitionLog } = await load('log/partition-log')
  const { OpenFiles } = await load('log/open-files')
  const { TailBudget } = await load('log/tail')
  const { defaultLogConfig } = await load('log/log-config')
  const { buildBatch } = await load('protocol/records/batch-builder')
  const disk = new SystemDisk()
  const log = await PartitionLog.open(
    { clock, disk, log: { write: () => undefined } },
    {
      directory: join(directory, 't-0'),
      topic: 't',
      partition: 0,
      topicId: 'AbCdEfGhIjKlMnOpQrStUv',
      config: { ...defaultLogConfig, segmentBytes: 100_000, indexIntervalBytes: 1000 },
      recoveryPoint: 0,
      logStartOffset: 0,
      cleanShutdown: false,
      shared: { files: new OpenFiles(disk, 20), tail: new TailBudget({ tailBytesMax: 1e6, tailBytesPerLogMax: 1e6 }, disk) },
      producerIdExpirationMs: 86_400_000,
      onCorruption: 'refuse',
    },
  )
  const value = Buffer.alloc(100, 'v')
  const codecs = ['none', 'gzip', 'snappy', 'lz4']
  const sequences = new Map()
  for (let i = 0; i < 2000; i += 1) {
    // Timestamps that mostly rise, but not always.
    const timestamp = 1_750_000_000_000 + i * 10 - (i % 7 === 0 ? 500 : 0)
    const records = Array.from({ length: 1 + (i % 4) }, (_, n) => ({ key: Buffer.from(`k${n}`), value, timestamp: timestamp + n }))
    const producerId = i % 3 === 0 ? 1000 + (i % 5) : undefined
    const baseSequence = sequences.get(producerId) ?? 0
    const idempotent = producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence }
    const outcome = log.appendAsLeader(
      buildBatch({ timestamp, codec: codecs[i % 4], ...idempotent }, records),
      Math.floor(i / 300),
      timestamp,
    )
    assert.equal(outcome.kind, 'appended')
    if (producerId !== undefined) sequences.set(producerId, baseSequence + records.length)
    if (i === 1200) {
      log.truncateTo(log.logEndOffset - 300)
      sequences.clear()
      for (const { producerId, lastSequence } of log.describeProducers()) sequences.set(producerId, lastSequence + 1)
    }
  }
  const { controlKey } = await load('protocol/records/control-types')
  for (const isControl of [false, true]) {
    const options = { timestamp: 1_750_000_100_000, producerId: 7, producerEpoch: 0, isTransactional: true, isControl }
    const batch = buildBatch(isControl ? options : { ...options, baseSequence: 0 }, [{ key: controlKey('ABORT'), value: Buffer.alloc(6) }])
    assert.equal(log.appendAsLeader(batch, 6, options.timestamp).kind, 'appended')
  }
  return log
}

/** @param {string} directory @param {number} logEndOffset */
async function checkWithKafka(directory, logEndOffset) {
  const names = readdirSync(directory).sort()
  const paths = (suffix) => names.filter((name) => name.endsWith(suffix)).map((name) => join(directory, name))
  const errorPattern = /exception|corrupt|mismatch|out of order|isvalid: false|Found timestamp|not found|failed/gi
  const logs = await dumpLog('--deep-iteration', '--print-data-log', '--files', paths('.log').join(','))
  assert.deepEqual(logs.match(errorPattern), null, logs.slice(0, 2000))
  const last = [...logs.matchAll(/lastOffset: (\d+)/g)].at(-1)
  assert.equal(Number(last?.[1]) + 1, logEndOffset)
  // The first flag checks an index by itself; the second checks each entry against the segment.
  for (const flag of ['--index-sanity-check', '--verify-index-only']) {
    const indexes = await dumpLog(flag, '--files', [...paths('.index'), ...paths('.timeindex')].join(','))
    assert.deepEqual(
      indexes.match(/exception|corrupt|mismatch|out of order|Found timestamp|not found|failed/gi),
      null,
      indexes.slice(0, 3000),
    )
  }
  const snapshots = await dumpLog('--files', [...paths('.snapshot'), ...paths('.txnindex')].join(','))
  const aborted = `producerId: 7 firstOffset: ${logEndOffset - 2} lastOffset: ${logEndOffset - 1} lastStableOffset: ${logEndOffset}`
  assert.deepEqual(snapshots.match(/^version: .*/gm), [`version: 0 ${aborted}`])
  assert.deepEqual(snapshots.match(errorPattern), null)
  return { logs: paths('.log').length, indexes: paths('.index').length, snapshots: (snapshots.match(/producerId: /g) ?? []).length }
}

const needs = { skip: without('java') }

test("Kafka's dump-log finds no errors in a cleanly closed partition", needs, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-log-'))
  try {
    const log = await writeLog(directory)
    const end = log.logEndOffset
    await log.close()
    const seen = await checkWithKafka(join(directory, 't-0'), end)
    assert.ok(seen.logs >= 3 && seen.indexes === seen.logs && seen.snapshots > 0, JSON.stringify(seen))
    assert.match(readFileSync(join(directory, 't-0', 'leader-epoch-checkpoint'), 'utf8'), /^0\n7\n0 0\n/)
    assert.equal(readFileSync(join(directory, 't-0', 'partition.metadata'), 'utf8'), 'version: 0\ntopic_id: AbCdEfGhIjKlMnOpQrStUv')
  } finally {
    rmSync(directory, { recursive: true })
  }
})

test("Kafka's dump-log finds no errors in a partition that was not closed", needs, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-log-'))
  try {
    const log = await writeLog(directory)
    // The copy excludes any later writes of the log's background tasks.
    const crashed = join(directory, 'crashed', 't-0')
    cpSync(join(directory, 't-0'), crashed, { recursive: true })
    await checkWithKafka(crashed, log.logEndOffset)
    log.abandon()
  } finally {
    rmSync(directory, { recursive: true })
  }
})
