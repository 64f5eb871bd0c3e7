import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../base/time-slices.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { DownloadCache, type DownloadLimits, type DownloadRequest } from './download-cache.ts'

const blockBytes = 16 * 1024
const latencyMs = 100

/** The store fills a block with its key at the end of the download, even after a cancellation. */
function setUp(changed: Partial<DownloadLimits> = {}) {
  const clock = new ManualClock()
  const limits = { capacityBytes: 12 * blockBytes, downloadsMax: 10, bytesPerSecond: Infinity, ...changed }
  const cache = new DownloadCache(clock, () => limits)
  const started: { key: string; into: Buffer; signal: AbortSignal }[] = []
  const connect = () => {
    const closers: (() => void)[] = []
    const reader = { onClose: (run: () => void) => closers.push(run) }
    /** Whether the value has arrived. */
    const fetch = (key: string): boolean => {
      const load: DownloadRequest['load'] = async (target) => {
        started.push({ key, ...target })
        assert.ok(cache.usedBytes <= limits.capacityBytes)
        await sleep(clock, latencyMs)
        return [target.into.fill(key)]
      }
      if (!cache.has(key)) cache.request({ keys: [key], sizeBytes: blockBytes, load }, reader)
      const value = cache.get(key, { reader, waiter: { onRemoteProgress: () => {} } })
      cache.markConsumed(key)
      assert.notEqual(value?.equals(Buffer.alloc(blockBytes, key)), false)
      return value !== undefined
    }
    const fetchMany = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => fetch(`${prefix}${at}`))
    return { fetch, fetchMany, close: () => closers.forEach((run) => run()) }
  }
  return { clock, cache, limits, started, connect }
}

test('readers start their downloads in rotation', async () => {
  const { clock, started, connect } = setUp({ downloadsMax: 1 })
  connect().fetchMany('a', 4)
  connect().fetchMany('b', 2)
  connect().fetchMany('c', 1)
  await clock.advance(1_000)
  assert.equal(started.map((it) => it.key).join(), 'a0,b0,c0,a1,b1,a2,a3')
})

test('stalled readers of 160 partitions do not delay another reader, and their downloads stop', async () => {
  const { clock, started, connect } = setUp()
  for (const name of ['a', 'b', 'c']) connect().fetchMany(name, 160)
  await clock.advance(1_000)
  const other = connect()
  other.fetch('other')
  await clock.advance(latencyMs)
  assert.ok(other.fetch('other'))
  await clock.advance(120_000)
  assert.ok(started.length <= 12)
})

test('a reader that has left has no queued, running or claimed downloads, except those that it shared', async () => {
  const { clock, cache, limits, started, connect } = setUp({ downloadsMax: 2 })
  const [leaving, staying] = [connect(), connect()]
  leaving.fetchMany('a', 160)
  await clock.advance(1.5 * latencyMs)
  for (const key of ['a3', 'a99']) staying.fetch(key)
  leaving.close()
  leaving.fetch('late')
  await clock.advance(1_000)
  assert.equal(started.map((it) => (it.signal.aborted ? `(${it.key})` : it.key)).join(), 'a0,a1,(a2),a3,a99')
  assert.ok(staying.fetch('a3') && staying.fetch('a99'))
  assert.equal(cache.spareBytes(), limits.capacityBytes)
})

test('a cancelled download returns its quota', async () => {
  const { clock, started, connect } = setUp({ bytesPerSecond: 100 })
  const leaving = connect()
  leaving.fetch('a')
  connect().fetch('b')
  await clock.advance(10)
  assert.equal(started.length, 1)
  leaving.close()
  await clock.advance(10)
  assert.equal(started.length, 2)
})

test('a cancelled download keeps its block until the store has ended the call', async () => {
  const { clock, started, connect } = setUp({ capacityBytes: blockBytes })
  const [leaving, next] = [connect(), connect()]
  leaving.fetch('a')
  await clock.advance(10)
  leaving.close()
  next.fetch('a')
  await clock.advance(latencyMs / 2)
  assert.equal(started.length, 1)
  await clock.advance(2 * latencyMs)
  assert.ok(next.fetch('a'))
})

test('downloads reuse blocks, and a lower capacity frees them', async () => {
  const { clock, cache, limits, started, connect } = setUp()
  const reader = connect()
  for (let at = 0; at < 50; at++) while (!reader.fetch(`a${at}`)) await clock.advance(latencyMs)
  assert.deepEqual([started.length, new Set(started.map((it) => it.into.buffer)).size], [50, 12])
  limits.capacityBytes = blockBytes
  await clock.advance(5_000)
  assert.equal(cache.usedBytes, blockBytes)
})

test('after a seek, a reader does not wait for its own unread data to expire', async () => {
  const { clock, connect } = setUp()
  const reader = connect()
  reader.fetchMany('a', 8)
  await clock.advance(500)
  reader.fetch('b')
  await clock.advance(latencyMs)
  assert.ok(reader.fetch('b'))
})

test('an idle cache frees its memory without a garbage collection', async () => {
  const { clock, cache, started, connect } = setUp()
  connect().fetchMany('a', 2)
  await clock.advance(70_000)
  assert.deepEqual([cache.usedBytes, ...started.map((it) => it.into.buffer.byteLength)], [0, 0, 0])
})
