// Measures the cleaner's longest time slice and its throughput, on one log in this process and on a real disk.
//   node test/performance/measure/compaction.mjs [--megabytes 256] [--batch 100] [--dir DIRECTORY]
// --batch is the number of 1,000-byte records per batch; --dir selects the disk.
// Slices are measured in process CPU time, not wall time. That excludes other processes but includes the thread pool, so real slices are
// somewhat shorter than reported.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { optionsOf } from '../../../scripts/lib/options.mjs'
import { ascending } from '../../rig/cluster.mjs'
import { buildBatch, dist } from '../../rig/build.mjs'

const load = (/** @type {string} */ path) => import(pathToFileURL(join(dist, path)).href)
const { systemPorts } = await load('node/system/ports.js')
const { PartitionLog } = await load('log/partition-log.js')
const { defaultLogConfig } = await load('log/log-config.js')
const { OpenFiles } = await load('log/open-files.js')
const { TailBudget } = await load('log/tail.js')
const { BytePacer } = await load('base/concurrency/byte-pacer.js')

const values = optionsOf({
  megabytes: { type: 'string', default: '256' },
  batch: { type: 'string', default: '100' },
  dir: { type: 'string' },
})
const recordsPerBatch = Number(values.batch)
const valueBytes = 1000
const keys = 20_000

/** @param {string} codec */
async function measure(codec) {
  const directory = mkdtempSync(join(values.dir ?? tmpdir(), 'odradek-compaction-'))
  try {
    const ports = systemPorts({ write: () => {} })
    const log = await PartitionLog.open(ports, {
      directory: join(directory, 't-0'),
      topic: 't',
      partition: 0,
      topicId: 'AbCdEfGhIjKlMnOpQrStUv',
      config: { ...defaultLogConfig, cleanupCompact: true, cleanupDelete: false, segmentBytes: 64 * 1024 * 1024 },
      recoveryPoint: 0,
      logStartOffset: 0,
      cleanShutdown: false,
      shared: { files: new OpenFiles(ports.disk, 100), tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, ports.disk) },
      producerIdExpirationMs: 86_400_000,
      onCorruption: 'refuse',
    })
    const bytes = fill(log, codec)
    const { slices, ms, outcome } = await timeCleaning(log, new BytePacer(Infinity))
    await log.close()
    const at = (/** @type {number} */ share) => (slices[Math.ceil(slices.length * share) - 1] ?? 0).toFixed(1)
    const before = Math.round(outcome.bytesBefore / 1e6)
    const speed = Math.round(bytes / 1000 / ms)
    return `${codec.padEnd(7)} ${Math.round(bytes / 1e6)} MB of records, ${before} MB in the log: time slice max ${at(1)} ms, p99.9 ${at(0.999)} ms; ${speed} MB of records/s`
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Fills the log with values that are half compressible. @param {any} log @param {string} codec */
function fill(log, codec) {
  let bytes = 0
  for (let number = 0; bytes < Number(values.megabytes) * 1e6; number += recordsPerBatch) {
    const records = Array.from({ length: recordsPerBatch }, (_unused, i) => {
      const value = Buffer.alloc(valueBytes, 0x61)
      for (let at = 0; at < valueBytes / 2; at += 4) value.writeUInt32LE(Math.random() * 2 ** 32, at)
      return { key: Buffer.from(`key ${((number + i) * 7919) % keys}`), value }
    })
    log.appendAsLeader(buildBatch({ codec, timestamp: Date.now() }, records), 1, Date.now())
    bytes += recordsPerBatch * valueBytes
  }
  log.roll(Date.now())
  return bytes
}

/** @param {any} log @param {any} throttle */
async function timeCleaning(log, throttle) {
  /** @type {number[]} */
  const slices = []
  let isOver = false
  const watch = (async () => {
    let before = process.cpuUsage()
    while (!isOver) {
      await new Promise((resolve) => void setImmediate(resolve))
      const { user, system } = process.cpuUsage(before)
      before = process.cpuUsage()
      slices.push((user + system) / 1000)
    }
  })()
  const began = process.cpuUsage()
  const options = {
    dedupeBytesMax: 64 * 1024 * 1024,
    loadFactor: 0.9,
    ioBufferBytes: 256 * 1024,
    throttle,
    hashSecret: Buffer.alloc(16, 7),
    isStopped: () => false,
  }
  const outcome = await log.clean(options, log.logEndOffset, Date.now())
  const { user, system } = process.cpuUsage(began)
  isOver = true
  await watch
  if (outcome.kind !== 'cleaned') throw new Error(`cleaning failed: ${JSON.stringify(outcome)}`)
  return { slices: slices.sort(ascending), ms: (user + system) / 1000, outcome }
}

for (const codec of ['none', 'lz4', 'snappy', 'gzip']) process.stdout.write(`${await measure(codec)}\n`)
