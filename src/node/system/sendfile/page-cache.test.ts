// @tier integration
// A real log, the kernel's page cache and real sockets.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readdirSync, readlinkSync, rmSync, statSync, utimesSync, writeSync } from 'node:fs'
import { connect } from 'node:net'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import type { Connection } from '../../../base/ports.ts'
import { unlimitedMemory } from '../../../config/memory-plan.ts'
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
import { inlineSettings } from '../../tls/settings-fixture.test.ts'
import { TestAuthority } from '../../tls/test-authority.ts'
import { SystemClock } from '../clock.ts'
import { SystemDisk } from '../disk.ts'
import { SystemNetwork } from '../network.ts'
import { SendBuffers } from '../send-buffers.ts'
import { mayHaveKernelCalls } from './kernel-calls.ts'
import { SystemPageCache } from './page-cache.ts'

const options = { skip: !mayHaveKernelCalls() && 'needs Linux and node:ffi', timeout: 60_000 }
const MiB = 1 << 20
const windowMs = 600_000
const silent = { write: () => {} }
/** Far more than the buffers of two sockets. */
const logBytes = 16 * MiB
const host = '127.0.0.1'
const authority = new TestAuthority()
const tls = inlineSettings(authority.issue({ subject: 'CN=broker', hosts: [host] }), authority.certificate)
const warnings: Error[] = []
process.on('warning', (it) => warnings.push(it))

type Transport = 'plaintext' | 'TLS'

function testBoth(name: string, body: (t: TestContext, transport: Transport) => Promise<void>) {
  for (const transport of ['plaintext', 'TLS'] as const) test(`${transport}: ${name}`, options, (t) => body(t, transport))
}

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
    uncheckedBytes: () => cache.sentBytes + cache.copiedBytes,
    /** The kernel may evict a page at any time, and the ranges must then be read and verified again. */
    watchEvictions() {
      const { mock } = t.mock.method(cache['calls'] ?? assert.fail(), 'isCached')
      return () => mock.calls.some((it) => it.result === false)
    },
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
async function pausedReader(t: TestContext, transport: Transport, socketBytes = unlimitedMemory.socketBytes) {
  const accepted: Connection[] = []
  const events = { onData() {}, onDrain: t.mock.fn(), onClose: t.mock.fn(), onHandshake: t.mock.fn() }
  const buffers = new SendBuffers()
  const network = new SystemNetwork(silent, { buffers, socketBytes })
  const accept = (it: Connection) => {
    it.start(events)
    accepted.push(it)
  }
  const listener = await network.listen(host, 0, accept, transport === 'TLS' ? { tls } : {})
  const { port } = listener
  const socket = transport === 'TLS' ? connectTls({ host, port, ca: authority.certificate }) : connect(port, host)
  socket.on('error', () => {})
  t.after(() => socket.destroy() && listener.close().then(() => network.tlsStores.close()))
  await until(() => (transport === 'TLS' ? events.onHandshake.mock.callCount() : accepted.length) > 0)
  const [connection] = accepted
  assert.ok(connection?.sendsFileRanges === true)
  const readAll = async () => {
    const chunks: Buffer[] = []
    socket.on('data', (it: Buffer) => chunks.push(it))
    connection.end()
    if (!socket.closed) await once(socket, 'close').catch(() => {})
    return Buffer.concat(chunks)
  }
  return { connection, buffers, socket, events, readAll }
}

/** The whole log is on its way, and the socket is full. */
async function midResponse(t: TestContext, transport: Transport, config = {}) {
  const fixture = await filledLog(t, config)
  const reader = await pausedReader(t, transport)
  const [head, next] = [Buffer.from('head'), Buffer.from('next response')]
  const expected = Buffer.concat([head, ...(await fixture.copy()).records, next])
  assert.equal(reader.connection.write([head, fixture.range()?.range ?? assert.fail()]), false)
  reader.connection.write([next])
  await until(() => fixture.uncheckedBytes() > 0)
  await sleep(50)
  assert.ok(reader.connection.pendingBytes() > 4 * MiB)
  return { ...fixture, ...reader, expected }
}

testBoth('ranges have all batches that fit, and arrive in the order of the writes, without a warning', async (t, transport) => {
  const { log, uncheckedBytes, watchEvictions, range, copy } = await filledLog(t)
  const { connection, readAll } = await pausedReader(t, transport)
  const wasEvicted = watchEvictions()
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
    if (lent !== null || !wasEvicted()) assert.equal(lent !== null, wanted.length >= 32 * 1024)
    if (lent !== null) assert.deepEqual([lent.startOffset, lent.endOffset - 1], [first.baseOffset, last?.lastOffset])
    connection.write([Buffer.from([i]), lent?.range ?? wanted])
    expected.push(Buffer.from([i]), wanted)
  }
  const received = await readAll()
  assert.ok(received.equals(Buffer.concat(expected)))
  assert.ok(uncheckedBytes() > received.length / 2 || wasEvicted(), `${uncheckedBytes()} of ${received.length} bytes came from ranges`)
  assert.deepEqual(warnings, [])
})

testBoth('a slow reader causes one drain, when all bytes are sent', async (t, transport) => {
  const { connection, socket, events } = await midResponse(t, transport)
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

  testBoth(`${cause} during a response: the rest is read again`, async (t, transport) => {
    const fixture = await midResponse(t, transport)
    fixture[cause]()
    assert.ok((await fixture.readAll()).equals(fixture.expected))
    assert.ok(fixture.uncheckedBytes() < logBytes - 2 * MiB)
  })

  testBoth(`${cause} during a response: a corrupt rest is not sent`, async (t, transport) => {
    const fixture = await midResponse(t, transport)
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

testBoth('a range stays unverified after corruption is found, even if the log grows', async (t, transport) => {
  const { log, corrupt, copy, readAll } = await midResponse(t, transport)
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
  testBoth(`a deleted segment stays open until its reader ${reader}`, async (t, transport) => {
    const { log, socket, readAll, expected, deletedFiles } = await midResponse(t, transport)
    assert.equal(log.deleteOldSegments(log.logEndOffset, Date.now()), 1)
    await until(() => deletedFiles().length === 1)
    const timeout = AbortSignal.timeout(20_000)
    if (reader === 'finishes') assert.ok((await readAll()).equals(expected))
    else socket.destroy()
    await until(() => deletedFiles().length === 0)
    assert.equal(timeout.aborted, false, 'only the idle timer has closed the file')
  })
}

testBoth('a response outlasts a compaction, and compacted batches are never ranges', async (t, transport) => {
  const { log, range, copy, readAll, expected } = await midResponse(t, transport, { cleanupCompact: true, cleanupDelete: false })
  log.roll(2)
  await log.clean(cleanerOptions({ ioBufferBytes: MiB }), log.logEndOffset, Date.now())
  assert.ok(log.sizeBytes < 0.7 * logBytes)
  assert.ok((await readAll()).equals(expected))
  await copy()
  assert.equal(range(), null)
})

testBoth('a truncation resets the connections with its bytes, also before they have begun', async (t, transport) => {
  const { log, fill, range, copy, readAll, events, expected } = await midResponse(t, transport)
  const [late, other] = [await pausedReader(t, transport), await pausedReader(t, transport)]
  const unsent = range()?.range ?? assert.fail()
  log.truncateTo(100)
  fill(1)
  // A TLS socket holds copies, so only its next write fails.
  if (transport === 'plaintext') await until(() => events.onClose.mock.callCount() > 0)
  const received = await readAll()
  assert.ok(received.length < logBytes)
  if (transport === 'TLS') assert.ok(received.equals(expected.subarray(0, received.length)))
  late.connection.write([Buffer.alloc(1), unsent])
  assert.ok((await late.readAll()).length <= 1)
  other.connection.write([Buffer.alloc(1), range(100)?.range ?? assert.fail()])
  assert.ok((await other.readAll()).subarray(1).equals(Buffer.concat((await copy(100)).records)))
})

testBoth('a truncation of later, uncommitted batches leaves a response alone', async (t, transport) => {
  const { log, readAll, expected } = await midResponse(t, transport)
  log.appendAsLeader(buildBatch({ timestamp: 1 }, [{ key: null, value: null }]), 0, 1)
  log.truncateTo(log.logEndOffset - 1)
  assert.ok((await readAll()).equals(expected))
})

test('only a limited number of files have unsent ranges', options, async (t) => {
  const { log, range } = await filledLog(t, { segmentBytes: 10 * MiB }, 1)
  assert.notEqual(range(), null)
  assert.equal(range(log.activeBaseOffset), null)
})

for (const [socketBytes, blockBytes] of [
  [unlimitedMemory.socketBytes, MiB],
  [32_768, 32_768],
]) {
  test(`TLS: a slow reader holds one block of ${blockBytes} bytes`, options, async (t) => {
    const { range, copy } = await filledLog(t)
    const { connection, buffers, readAll } = await pausedReader(t, 'TLS', socketBytes)
    const [take, release] = [t.mock.method(buffers, 'take'), t.mock.method(buffers, 'release')]
    connection.write([Buffer.alloc(1), range()?.range ?? assert.fail()])
    await until(() => take.mock.callCount() > 1)
    assert.ok(take.mock.callCount() - release.mock.callCount() <= 1)
    assert.ok(connection.pendingBytes() > 4 * MiB, 'the unsent rest counts as response memory')
    assert.ok((await readAll()).subarray(1).equals(Buffer.concat((await copy()).records)))
    assert.equal(Math.max(...take.mock.calls.map((it) => it.arguments[0])), blockBytes)
    assert.equal(release.mock.callCount(), take.mock.callCount())
  })
}
