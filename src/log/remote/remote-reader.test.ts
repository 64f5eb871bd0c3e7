import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../base/time-slices.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { bufferToSend } from '../../sim/sent-memory.ts'
import { MemoryBucket } from '../../sim/tiered-storage/memory-bucket.ts'
import { RemoteTimeoutError, RemoteUnreadableError } from '../outcomes.ts'
import { chainOf, copiesAt } from './chain.ts'
import { type RemoteSegment, segmentKeys } from './object-names.ts'
import { RemoteReader } from './remote-reader.ts'
import { ChunkBuilder } from './segment-indexes.ts'
import { loadManifest, loadProducerSnapshot, uploadSegment } from './segment-objects.ts'

const mebibyte = 1024 * 1024
const batchAt = (baseOffset: number, bytes: number, timestamp = 0) =>
  buildBatch({ baseOffset, leaderEpoch: 0, timestamp }, [{ value: Buffer.alloc(bytes, baseOffset) }])
const batches = Array.from({ length: 100 }, (_, offset) => batchAt(offset, 100_000))
const bytesOf = (from: number, until: number) => Buffer.concat(batches.slice(from, until))

const newReader = () => ({ onClose: () => {} })
const client = newReader()

function remoteTier(dataCacheBytes = 32 * mebibyte) {
  const clock = new ManualClock()
  const bucket = new MemoryBucket(clock)
  const store = bucket.open()
  const settings = { cacheBytes: dataCacheBytes, downloadsMax: 10, fetchMaxBytesPerSecond: Infinity, fetchMaxWaitMs: 500 }
  const reader = new RemoteReader({ store, clock, bufferToSend, settings: () => settings })
  const history = { epochs: [{ epoch: 0, startOffset: 0 }], logStartOffset: 0, logEndOffset: 1_000 }
  const segments: RemoteSegment[] = []
  const listing = { at: clock.mono(), logStartOffset: 0 }
  const problems = new Set<string>()
  const log = reader.open({
    chain: () => chainOf(segments, history),
    listedAt: () => listing.at,
    isDeleted: (offset) => offset < listing.logStartOffset,
    copiesAt: (offset) => copiesAt(segments, history, offset),
    onUncovered: () => problems.add('uncovered'),
    onReadFailure: (_, error) => problems.add(error.problem),
  })
  const run = async <T>(work: Promise<T>): Promise<T> => {
    const settled: unknown[] = []
    void Promise.allSettled([work]).then((it) => settled.push(it))
    while (settled.length === 0) {
      await clock.advance(100)
      assert.ok(reader.cachedBytes <= dataCacheBytes + segments.length * 16 * 1024)
    }
    return work
  }
  const upload = async (startOffset: number, endOffset: number, bytes = bytesOf(startOffset, endOffset)) => {
    const data = {
      sizeBytes: bytes.length,
      async *chunks() {
        yield bytes
      },
    }
    const name = { folder: 'f/', id: `id${segments.length}`, uploaderEpoch: 0, startOffset, endOffset }
    const segment = await run(
      uploadSegment(store, { ...name, data, epochs: history.epochs, aborted: [], producerSnapshot: Buffer.from('state') }),
    )
    segments.push(segment)
    return segment
  }
  const fetchAt = (offset: number, untilOffset: number, by = client) => ({
    reader: by,
    isToSend: true,
    offset,
    untilOffset,
    maxBytes: mebibyte,
    minOneMessage: true,
    localLogStartOffset: 1_000,
  })
  const read = (offset: number, until = 1_000) => log.waitFor(clock.mono() + 10_000, (waiter) => log.read(fetchAt(offset, until), waiter))
  const verify = async (from: number, until: number) => {
    for (let offset = from; offset < until;) {
      const { records, endOffset, sizeBytes } = await read(offset, until)
      assert.ok(sizeBytes <= mebibyte && endOffset <= until && Buffer.concat(records).equals(bytesOf(offset, endOffset)))
      offset = endOffset
    }
  }
  return { clock, bucket, store, settings, reader, history, listing, problems, log, run, upload, fetchAt, read, verify }
}

test('the chunks of a segment do not depend on the pieces in which it is read', () => {
  const bytes = Buffer.concat([bytesOf(0, 3), batchAt(3, 300_000), batchAt(4, 1)])
  const chunksOf = (pieceBytes: number, end = bytes.length) => {
    const builder = new ChunkBuilder()
    for (let at = 0; at < end; at += pieceBytes) builder.add(bytes.subarray(at, Math.min(end, at + pieceBytes)))
    return builder.finish()
  }
  assert.deepEqual(
    chunksOf(mebibyte).map((it) => it.endOffset),
    [2, 3, 4, 5],
  )
  for (const size of [59, 100_080]) assert.deepEqual(chunksOf(size), chunksOf(mebibyte))
  assert.throws(() => chunksOf(mebibyte, bytes.length - 1), /ends inside a batch/)
})

test('readers share large downloads, and an idle cache is freed', async () => {
  const { upload, run, verify, bucket, reader, clock } = remoteTier()
  await upload(0, 30)
  await upload(20, 50)
  await run(Promise.all([verify(0, 50), verify(0, 50), verify(7, 33)]))
  assert.equal(bucket.requests.get, 6)
  await clock.advance(120_000)
  assert.equal(reader.cachedBytes, 0)
})

test('TS-8: readers that need ten times the cache and do not wait for a slow store all progress, with one download each', async () => {
  const { upload, run, bucket, log, fetchAt, clock, reader } = remoteTier(mebibyte)
  await upload(0, 100)
  bucket.latencyMs = 700
  const poll = async (offset: number) => {
    const fetch = fetchAt(offset, offset + 2, newReader())
    while (log.read(fetch, { onRemoteProgress: () => {} }) === null) await sleep(clock, 2_000)
  }
  await run(Promise.all(Array.from({ length: 50 }, (_, at) => poll(at * 2))))
  assert.equal(reader.stats.requests, 51)
})

test('a download covers a whole fetch although other readers have claimed the cache', async () => {
  const { upload, run, read } = remoteTier(13 * mebibyte)
  const offsets = Array.from({ length: 40 }, (_, at) => at * 4)
  for (const offset of offsets) await upload(offset, offset + 4, Buffer.concat([0, 1, 2, 3].map((it) => batchAt(offset + it, 100_000))))
  for (const it of await run(Promise.all(offsets.map((offset) => read(offset))))) assert.equal(it.endOffset - it.startOffset, 4)
})

test('TS-8: a corrupt or missing object is never served, and an overlapping copy replaces it', async () => {
  for (const kind of ['manifest', 'indexes', 'data'] as const) {
    for (const problem of ['corrupt', 'no-object']) {
      const { upload, run, verify, bucket, problems } = remoteTier()
      const key = segmentKeys(await upload(0, 4))[kind]
      await upload(0, 3)
      // In the data, this is the leader epoch of a batch in the second chunk. The batch's own CRC does not cover it.
      bucket.objects.get(key)?.bytes.writeUInt8(0x55, 13 + (kind === 'data' ? bytesOf(0, 2).length : 0))
      if (problem === 'no-object') bucket.objects.delete(key)
      await run(verify(0, 3))
      assert.deepEqual([...problems], [problem])
    }
  }
})

test('a producer snapshot is verified', async () => {
  const { upload, run, store, bucket } = remoteTier()
  const segment = await upload(0, 1)
  const manifest = await run(loadManifest(store, segment))
  assert.equal(String(await run(loadProducerSnapshot(store, segment, manifest))), 'state')
  bucket.fault = () => ({ wrongByteAt: 0.5 })
  await assert.rejects(run(loadProducerSnapshot(store, segment, manifest)), { problem: 'corrupt' })
})

test('a failing store is retried with a pause until it recovers', async () => {
  const { upload, run, verify, bucket } = remoteTier()
  await upload(0, 2)
  bucket.fault = () => ({ problem: 'throttled' })
  await assert.rejects(run(verify(0, 2)), RemoteTimeoutError)
  assert.ok(bucket.requests.get <= 21)
  bucket.fault = () => null
  await run(verify(0, 2))
})

test('downloads keep to the fetch quota', async () => {
  const { upload, run, verify, settings, clock } = remoteTier()
  await upload(0, 30)
  settings.fetchMaxBytesPerSecond = 1_000_000
  const startedAt = clock.mono()
  await run(verify(0, 30))
  assert.equal(Math.round((clock.mono() - startedAt) / 1000), 3)
})

test('a read skips offsets without batches, and stops where the segment leaves this history', async () => {
  const { upload, run, read, history } = remoteTier()
  await upload(0, 10, Buffer.concat([batchAt(0, 1), batchAt(5, 1)]))
  const rangeAt = (offset: number) => run(read(offset)).then((it) => [it.startOffset, it.endOffset, it.records.length])
  assert.deepEqual(
    [await rangeAt(1), await rangeAt(6)],
    [
      [5, 6, 1],
      [6, 10, 0],
    ],
  )
  history.epochs.push({ epoch: 1, startOffset: 3 })
  assert.deepEqual(
    [await rangeAt(0), await rangeAt(1)],
    [
      [0, 1, 1],
      [1, 3, 0],
    ],
  )
})

test('lookups by time ignore deleted records, and never skip a hole', async () => {
  const { upload, run, log, clock, problems } = remoteTier()
  const timed = [90, 10, 30, 20, 70, 70].map((timestamp, offset) => batchAt(offset, 1, timestamp))
  await upload(3, 6, Buffer.concat(timed.slice(3)))
  const from = (offset: number) => ({ reader: client, startOffset: () => offset, endOffset: 6, deadline: clock.mono() + 1_000 })
  await assert.rejects(run(log.offsetForTimestamp(15, from(1))), RemoteTimeoutError)
  assert.deepEqual([...problems], ['uncovered'])
  await upload(0, 3, Buffer.concat(timed.slice(0, 3)))
  const found = await run(Promise.all([0, 15, 31, 71].map((it) => log.offsetForTimestamp(it, from(1)))))
  assert.deepEqual(
    found.map((it) => it?.offset),
    [1, 2, 4, undefined],
  )
  assert.equal((await run(log.offsetOfMaxTimestamp(0, from(0))))?.offset, 0)
  assert.deepEqual(await run(log.offsetOfMaxTimestamp(70, from(1))), { offset: 4, timestamp: 70, leaderEpoch: 0 })
  assert.equal(await run(log.offsetOfMaxTimestamp(71, from(1))), null)
})

test('the results of reads and lookups stay valid while the cache reuses its memory', async () => {
  const { upload, run, read, verify, log, clock } = remoteTier(mebibyte)
  await upload(0, 30)
  const first = await run(read(0))
  await run(verify(0, 30))
  assert.ok(Buffer.concat(first.records).equals(bytesOf(0, first.endOffset)))

  const timed = Array.from({ length: 20 }, (_, at) => batchAt(30 + at, 1, at + 1))
  await upload(30, 50, Buffer.concat(timed))
  // The lookup pauses after it has taken its chunk, until the cache has released all blocks.
  const waitFor = log.waitFor.bind(log)
  log.waitFor = (deadline, attempt) => waitFor(deadline, attempt).then((part) => sleep(clock, 70_000).then(() => part))
  const lookup = log.offsetForTimestamp(20, { reader: client, startOffset: () => 30, endOffset: 50, deadline: clock.mono() + 1_000 })
  await clock.advance(80_000)
  assert.equal((await lookup)?.offset, 49)
})

test('the read-ahead grows with the rate of a reader, and hides the latency of the store', async () => {
  const { upload, run, read, verify, bucket, reader, clock } = remoteTier()
  for (let offset = 0; offset < 100; offset += 5) await upload(offset, offset + 5)
  bucket.latencyMs = 100
  await run(read(0, 1))
  await clock.advance(1_000)
  assert.ok(reader.stats.bytes < mebibyte)
  const startedAt = clock.mono()
  await run(verify(0, 100))
  // The 57 remaining requests would take 5.7 s in sequence.
  assert.ok(clock.mono() - startedAt <= 1_200)
})

test('an offset whose every copy is corrupt, missing or archived fails until an object is put back', async () => {
  for (const fault of [{ wrongByteAt: 0 }, { problem: 'no-object' }, { problem: 'archived' }] as const) {
    for (const kind of ['manifest', 'indexes', 'data'] as const) {
      const { upload, run, verify, bucket, log, clock } = remoteTier()
      const keys = new Set([await upload(0, 1), await upload(0, 1)].map((it) => segmentKeys(it)[kind]))
      bucket.fault = ({ key }) => (keys.has(key) ? fault : null)
      await assert.rejects(run(verify(0, 1)), RemoteUnreadableError)
      const search = { reader: client, startOffset: () => 0, endOffset: 1, deadline: clock.mono() + 1_000 }
      await assert.rejects(run(log.offsetForTimestamp(0, search)), RemoteUnreadableError)
      keys.delete([...keys][1] ?? '')
      await clock.advance(3_000)
      await run(verify(0, 1))
    }
  }
})

test('only the damaged chunks of a segment fail', async () => {
  const { upload, run, verify, bucket, store } = remoteTier()
  const { data } = segmentKeys(await upload(0, 8))
  await run(store.put(data, bytesOf(0, 7)))
  bucket.objects.get(data)?.bytes.writeUInt8(0x55, bytesOf(0, 2).length + 100)
  for (const offset of [2, 6]) await assert.rejects(run(verify(offset, offset + 2)), RemoteUnreadableError)
  for (const offset of [0, 4]) await run(verify(offset, offset + 2))
})

test('TS-5: a bad download, or a damaged copy beside an unreachable one, only delays a reader', async () => {
  const { upload, run, verify, bucket } = remoteTier()
  const damaged = segmentKeys(await upload(0, 1)).data
  await upload(0, 1)
  bucket.fault = ({ key }) => (key.endsWith('.log') ? { problem: key === damaged ? 'corrupt' : 'unavailable' } : null)
  await assert.rejects(run(verify(0, 1)), RemoteTimeoutError)
  let badDownloads = 2
  bucket.fault = () => (badDownloads-- > 0 ? { wrongByteAt: 0 } : null)
  await run(verify(0, 1))
})

test('a reader that rarely fetches from a slow store gets the error too', async () => {
  const { upload, bucket, log, fetchAt, clock } = remoteTier()
  await upload(0, 1)
  bucket.fault = () => ({ problem: 'no-object', delayMs: 1_000 })
  const poll = () => log.read(fetchAt(0, 1), { onRemoteProgress: () => {} })
  for (let count = 0; count < 3; count++) {
    assert.equal(poll(), null)
    await clock.advance(60_000)
  }
  assert.throws(poll, RemoteUnreadableError)
})

test('a hole fails only after a new listing has confirmed it', async () => {
  const { upload, run, read, listing, clock } = remoteTier()
  await upload(1, 2)
  await assert.rejects(run(read(0)), RemoteTimeoutError)
  listing.at = clock.mono()
  await assert.rejects(run(read(0)), RemoteUnreadableError)
})

test('an earlier wait at another offset does not confirm a hole', async () => {
  for (const pauseMs of [0, 3_600_000]) {
    const { run, read, listing, clock } = remoteTier()
    await assert.rejects(run(read(0)), RemoteTimeoutError)
    listing.at = clock.mono() - 1
    await clock.advance(pauseMs)
    await assert.rejects(run(read(5)), RemoteTimeoutError)
  }
})

test('a lagging follower does not report the offsets that retention has deleted as lost', async () => {
  const { run, read, listing } = remoteTier()
  Object.assign(listing, { at: Infinity, logStartOffset: 1 })
  await assert.rejects(run(read(0)), RemoteTimeoutError)
  await assert.rejects(run(read(1)), RemoteUnreadableError)
})
