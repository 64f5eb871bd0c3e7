// @tier integration
// @node newest
// A real log, the kernel's page cache and real sockets.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readdirSync, readlinkSync, rmSync, statSync, utimesSync, writeSync } from 'node:fs'
import { connect } from 'node:net'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Connection } from '../../../base/ports.ts'
import { cleanerOptions } from '../../../log/compaction/fixture.test.ts'
import { defaultLogConfig } from '../../../log/log-config.ts'
import { OpenFiles } from '../../../log/open-files.ts'
import { CorruptLogError } from '../../../log/outcomes.ts'
import { PartitionLog } from '../../../log/partition-log.ts'
import { TailBudget } from '../../../log/tail.ts'
import { appendData, appendMarker } from '../../../log/transactions/fixture.test.ts'
import { VerifiedRanges } from '../../../log/verified-ranges.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { asRead } from '../../../sim/log-world.ts'
import { SystemClock } from '../clock.ts'
import { SystemDisk } from '../disk.ts'
import { SystemNetwork } from '../network.ts'
import { mayHaveKernelCalls } from './kernel-calls.ts'
import { SystemPageCache } from './page-cache.ts'

const options = { skip: !mayHaveKernelCalls() && 'needs Linux and node:ffi', timeout: 60_000 }
const MiB = 1 << 20
const windowMs = 600_000
const silent = { write: () => {} }
/** Far more than the buffers of two sockets. */
const logBytes = 16 * MiB
const warnings: Error[] = []
process.on('warning', (it) => warnings.push(it))

async function until(condition: () => boolean) {
  while (!condition()) await sleep(5)
}

/** A log with batches of 100 bytes to 100 KB. Pages of a tmpfs cannot be evicted, so it is in /var/tmp. */
async function filledLog(t: TestContext, config = {}, loansMax = 8) {
  const root = mkdtempSync('/var/tmp/odradek-sendfile-')
  const keepAlive = setInterval(() => {}, 1_000)
  const [clock, disk, cache] = [new SystemClock(), new SystemDisk(), new SystemPageCache(loansMax)]
  await until(() => cache.isReady())
  const shared = {
    files: new OpenFiles(disk, 8),
    tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, disk),
    verified: new VerifiedRanges(cache, clock, windowMs),
  }
  const identity = { directory: `${root}/t-0`, topic: 't', partition: 0, topicId: null, config: { ...defaultLogConfig, ...config } }
  const state = { recoveryPoint: 0, logStartOffset: 0, cleanShutdown: false, producerIdExpirationMs: 1, onCorruption: 'refuse' as const }
  const log = await PartitionLog.open({ clock, disk, log: silent }, { ...identity, ...state, shared })
  t.after(() => {
    clearInterval(keepAlive)
    log.abandon()
    rmSync(root, { recursive: true })
  })
  const fill = (epoch: number) => {
    for (let i = 0; log.sizeBytes < logBytes; i++) {
      const value = Buffer.alloc((i * 7_919) % (i % 16 === 0 ? 50_000 : 900), i + epoch)
      const records = ['same', String(i)].map((key) => ({ key: Buffer.from(key), value }))
      log.appendAsLeader(buildBatch({ timestamp: 1 }, records), epoch, 1)
    }
  }
  fill(0)
  const path = `${root}/t-0/00000000000000000000.log`
  return {
    log,
    cache,
    fill,
    range: (offset = 0, maxBytes = 2 * logBytes, untilOffset = Infinity) => log.readAsRange({ offset, maxBytes, untilOffset }),
    copy: async (offset = 0, maxBytes = 2 * logBytes, untilOffset = Infinity) =>
      asRead(await log.read(offset, maxBytes, untilOffset, true)),
    evict: () => execFileSync('sh', ['-c', 'sync -d "$0" && dd if="$0" iflag=nocache count=0 status=none', path]),
    expire() {
      const now = clock.mono()
      t.mock.method(clock, 'mono', () => now + windowMs)
    },
    /** A failing disk leaves the modification time alone. */
    corrupt({ isSilent = true } = {}) {
      const fd = openSync(path, 'r+')
      writeSync(fd, 'corrupt', statSync(path).size - 20)
      closeSync(fd)
      if (isSilent) utimesSync(path, 1, 1)
    },
    deletedFiles: () => readdirSync('/proc/self/fd').filter((fd) => targetOf(fd).startsWith(root) && targetOf(fd).endsWith('(deleted)')),
  }
}

function targetOf(fd: string) {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`)
  } catch {
    return ''
  }
}

/** The reader takes nothing until `readAll`. */
async function pausedReader(t: TestContext) {
  const accepted: Connection[] = []
  const events = { onData() {}, onDrain: t.mock.fn(), onClose: t.mock.fn() }
  const listener = await new SystemNetwork(silent).listen('127.0.0.1', 0, (it) => {
    it.start(events)
    accepted.push(it)
  })
  const socket = connect(listener.port, '127.0.0.1').on('error', () => {})
  t.after(() => socket.destroy() && listener.close())
  await until(() => accepted.length > 0)
  const [connection] = accepted
  assert.ok(connection?.sendsFileRanges === true)
  const readAll = async () => {
    const chunks: Buffer[] = []
    socket.on('data', (it: Buffer) => chunks.push(it))
    connection.end()
    if (!socket.closed) await once(socket, 'close').catch(() => {})
    return Buffer.concat(chunks)
  }
  return { connection, socket, events, readAll }
}

/** The whole log is on its way, and the socket is full. */
async function midResponse(t: TestContext, config = {}) {
  const fixture = await filledLog(t, config)
  const reader = await pausedReader(t)
  const [head, next] = [Buffer.from('head'), Buffer.from('next response')]
  const expected = Buffer.concat([head, ...(await fixture.copy()).records, next])
  assert.equal(reader.connection.write([head, fixture.range()?.range ?? assert.fail()]), false)
  reader.connection.write([next])
  await until(() => fixture.cache.sentBytes > 0)
  await sleep(50)
  assert.ok(reader.connection.pendingBytes() > 4 * MiB)
  return { ...fixture, ...reader, expected }
}

test('ranges have all batches that fit, and arrive in the order of the writes, without a warning', options, async (t) => {
  const { log, cache, range, copy } = await filledLog(t)
  const { connection, readAll } = await pausedReader(t)
  const expected: Buffer[] = []
  const bytes = Buffer.concat((await copy()).records)
  const batches = [...batchHeaders(bytes)].map(({ at, header }) => ({ ...header, from: at, to: at + header.sizeBytes }))
  for (let i = 0; i < 200; i++) {
    const offset = (i * 104_729) % log.logEndOffset
    const [maxBytes, untilOffset] = [(i * 15_485_863) % 400_000, i % 3 === 0 ? offset + i : Infinity]
    const first = batches.find((it) => it.lastOffset >= offset) ?? assert.fail()
    const last = batches.findLast((it) => it.to - first.from <= maxBytes && it.lastOffset < untilOffset)
    const wanted = bytes.subarray(first.from, last?.to ?? 0)
    const lent = range(offset, maxBytes, untilOffset)
    assert.equal(lent !== null, wanted.length >= 32 * 1024)
    if (lent !== null) assert.deepEqual([lent.startOffset, lent.endOffset - 1], [first.baseOffset, last?.lastOffset])
    connection.write([Buffer.from([i]), lent?.range ?? wanted])
    expected.push(Buffer.from([i]), wanted)
  }
  const received = await readAll()
  assert.ok(received.equals(Buffer.concat(expected)))
  assert.ok(cache.sentBytes > received.length / 2)
  assert.deepEqual(warnings, [])
})

test('a slow reader causes one drain, when all bytes are sent', options, async (t) => {
  const { connection, socket, events } = await midResponse(t)
  assert.equal(events.onDrain.mock.callCount(), 0)
  socket.resume()
  await until(() => events.onDrain.mock.callCount() > 0)
  assert.equal(connection.pendingBytes(), 0)
})

for (const cause of ['evict', 'expire'] as const) {
  test(`${cause}: a range needs a new verification, which finds corruption`, options, async (t) => {
    const fixture = await filledLog(t)
    fixture[cause]()
    assert.equal(fixture.range(), null)
    await fixture.copy(0, MiB)
    assert.notEqual(fixture.range(0, MiB), null)
    fixture.corrupt()
    const last = fixture.log.logEndOffset - 1
    assert.equal(fixture.range(last - 100), null)
    await assert.rejects(fixture.copy(last), CorruptLogError)
    assert.equal(fixture.range(0, MiB), null)
  })

  test(`${cause} during a response: the rest is read again`, options, async (t) => {
    const fixture = await midResponse(t)
    fixture[cause]()
    assert.ok((await fixture.readAll()).equals(fixture.expected))
    assert.ok(fixture.cache.sentBytes < logBytes - 2 * MiB)
  })

  test(`${cause} during a response: a corrupt rest is not sent`, options, async (t) => {
    const fixture = await midResponse(t)
    fixture.corrupt()
    fixture[cause]()
    assert.ok((await fixture.readAll()).length < logBytes - MiB)
    assert.equal(fixture.range(), null)
  })
}

test("another program's write ends the verification of cached pages", options, async (t) => {
  const { range, corrupt } = await filledLog(t)
  await sleep(30)
  corrupt({ isSilent: false })
  assert.deepEqual([range(), range()], [null, null])
})

test('a range stays unverified after corruption is found, even if the log grows', options, async (t) => {
  const { log, corrupt, copy, readAll } = await midResponse(t)
  corrupt()
  await assert.rejects(copy(log.logEndOffset - 1), CorruptLogError)
  appendData(log, -1)
  assert.ok((await readAll()).length < logBytes - MiB)
})

test('a range has its aborted transactions, also if their lookup has to pause', options, async (t) => {
  const { log, range } = await filledLog(t)
  const from = log.logEndOffset
  const aborts = 5_000
  for (let i = 0; i < aborts; i++) {
    appendData(log, 7)
    appendMarker(log, 'ABORT', 7)
  }
  const lookup = log.abortedTransactions(range(from) ?? assert.fail())
  assert.equal((await lookup)?.length, aborts)
  assert.ok(lookup instanceof Promise)
})

for (const reader of ['finishes', 'disconnects']) {
  test(`a deleted segment stays open until its reader ${reader}`, options, async (t) => {
    const { log, socket, readAll, expected, deletedFiles } = await midResponse(t)
    assert.equal(log.deleteOldSegments(log.logEndOffset, Date.now()), 1)
    await until(() => deletedFiles().length === 1)
    const timeout = AbortSignal.timeout(20_000)
    if (reader === 'finishes') assert.ok((await readAll()).equals(expected))
    else socket.destroy()
    await until(() => deletedFiles().length === 0)
    assert.equal(timeout.aborted, false, 'only the idle timer has closed the file')
  })
}

test('a response outlasts a compaction, and compacted batches are never ranges', options, async (t) => {
  const { log, range, copy, readAll, expected } = await midResponse(t, { cleanupCompact: true, cleanupDelete: false })
  log.roll(2)
  await log.clean(cleanerOptions({ ioBufferBytes: MiB }), log.logEndOffset, Date.now())
  assert.ok(log.sizeBytes < 0.7 * logBytes)
  assert.ok((await readAll()).equals(expected))
  await copy()
  assert.equal(range(), null)
})

test('a truncation resets the connections with its bytes, also before they have begun', options, async (t) => {
  const { log, fill, range, copy, readAll, events } = await midResponse(t)
  const [late, other] = [await pausedReader(t), await pausedReader(t)]
  const unsent = range()?.range ?? assert.fail()
  log.truncateTo(100)
  fill(1)
  await until(() => events.onClose.mock.callCount() > 0)
  assert.ok((await readAll()).length < logBytes)
  late.connection.write([Buffer.alloc(1), unsent])
  assert.ok((await late.readAll()).length <= 1)
  other.connection.write([Buffer.alloc(1), range(100)?.range ?? assert.fail()])
  assert.ok((await other.readAll()).subarray(1).equals(Buffer.concat((await copy(100)).records)))
})

test('a truncation of later, uncommitted batches leaves a response alone', options, async (t) => {
  const { log, readAll, expected } = await midResponse(t)
  log.appendAsLeader(buildBatch({ timestamp: 1 }, [{ key: null, value: null }]), 0, 1)
  log.truncateTo(log.logEndOffset - 1)
  assert.ok((await readAll()).equals(expected))
})

test('only a limited number of files have unsent ranges', options, async (t) => {
  const { log, range } = await filledLog(t, { segmentBytes: 10 * MiB }, 1)
  assert.notEqual(range(), null)
  assert.equal(range(log.activeBaseOffset), null)
})
