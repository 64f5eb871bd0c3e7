// @needs own-process
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import type { Log } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { AddressCache, namesMax, type Resolution } from './address-cache.ts'
import { LookupLocks } from './lookup-locks.ts'
import { sharedAddressCache, withSharedAddresses } from './shared-address-cache.ts'

/** The caches of three threads. A name without a record fails after 5 s. */
function threeThreads(records: Record<string, string>, delayMs = 1) {
  const clock = new ManualClock()
  const running: string[] = []
  const events: string[] = []
  const log: Log = { write: (_level, event) => void events.push(event) }
  const lookup = async (host: string): Promise<string[]> => {
    const address = records[host]
    running.push(host)
    await sleep(clock, address === undefined ? 5_000 : delayMs)
    running.splice(running.indexOf(host), 1)
    if (address === undefined) throw Object.assign(new Error(), { code: 'ENOTFOUND' })
    return [address]
  }
  const publish = (host: string, resolution: Resolution): void => caches.forEach((it) => it.onResolution(host, resolution))
  const deps = { clock, log, lookup, threads: { locks: new LookupLocks(), publish } }
  const main = new AddressCache(deps)
  const caches = [main, new AddressCache(deps), new AddressCache(deps)]
  /** The distinct outcomes that the threads have after `waitMs`. */
  const resolve = async (host: string, waitMs = 20): Promise<string> => {
    const outcomes = caches.map(() => 'waiting')
    for (const [at, cache] of caches.entries()) {
      cache.resolve(host, 1_000).then(
        ({ addresses, age }) => (outcomes[at] = `${addresses.join()} ${age}`),
        (error: Error) => (outcomes[at] = error.message),
      )
    }
    await clock.advance(waitMs)
    return [...new Set(outcomes)].join()
  }
  return { clock, running, events, main, resolve }
}

test('a name that stops resolving keeps its address, with one lookup for all threads, until it has another', async () => {
  const records: Record<string, string> = { a: '127.0.0.1' }
  const { clock, running, events, main, resolve } = threeThreads(records)
  main.prefetch('a')
  await clock.advance(1_000)
  delete records['a']
  assert.equal(await resolve('a'), '127.0.0.1 stale')
  assert.equal(await resolve('a', 0), '127.0.0.1 stale')
  assert.deepEqual(running, ['a'])
  await clock.advance(60_000)
  assert.equal(await resolve('a', 0), '127.0.0.1 expired')
  records['a'] = '127.0.0.2'
  await clock.advance(7_000)
  main.prefetch('a')
  await clock.advance(1)
  assert.equal(await resolve('a', 0), '127.0.0.2 fresh')
  assert.deepEqual(events, ['dns-lookup-failed', 'dns-resolved'])
})

test('slow names share one lookup, and do not delay a name whose address changes', async () => {
  const records = { live: '127.0.0.1' }
  const { clock, running, resolve } = threeThreads(records)
  for (const host of ['live', 'x', 'y', 'z']) await resolve(host)
  await clock.advance(6_000)
  for (const host of ['x', 'y', 'z']) await resolve(host)
  assert.deepEqual(running, ['x'])
  records.live = '127.0.0.2'
  assert.equal(await resolve('live'), '127.0.0.2 fresh')
  assert.equal(await resolve('x', 1_000), 'getaddrinfo ENOTFOUND x')
})

test('a lookup that outlasts the dial timeout serves the next dial', async () => {
  const { resolve } = threeThreads({ a: '127.0.0.1' }, 1_500)
  assert.equal(await resolve('a', 1_000), 'getaddrinfo EAI_AGAIN a: no response within 1000 ms')
  assert.equal(await resolve('a', 500), '127.0.0.1 fresh')
})

test('the least recently used name is forgotten', async () => {
  let lookups = 0
  const lookup = (): Promise<string[]> => Promise.resolve([`lookup ${++lookups}`])
  const cache = new AddressCache({ clock: new ManualClock(), log: { write: () => {} }, lookup })
  for (let name = 0; name <= namesMax; name += 1) await cache.resolve(`n${name}`, 1)
  assert.deepEqual((await cache.resolve('n1', 1)).addresses, ['lookup 2'])
  assert.deepEqual((await cache.resolve('n0', 1)).addresses, [`lookup ${namesMax + 2}`])
})

test('a thread that starts while the resolver hangs gets the addresses of the main thread', async (t) => {
  await sharedAddressCache(new ManualClock(), { write: () => {} }, () => Promise.resolve(['127.0.0.7'])).resolve('a', 1)
  const program = `
    const { parentPort, workerData } = require('node:worker_threads')
    parentPort.on('message', () => {})
    import(workerData.url).then(async ({ sharedAddressCache }) => {
      const cache = sharedAddressCache({ after: () => ({ cancel() {} }) }, { write() {} }, () => new Promise(() => {}))
      parentPort.postMessage((await cache.resolve('a', 1)).addresses)
    })`
  const worker = new Worker(program, {
    eval: true,
    ...withSharedAddresses({ url: new URL('./shared-address-cache.js', import.meta.url).href }),
  })
  t.after(() => worker.terminate())
  assert.deepEqual(await once(worker, 'message'), [['127.0.0.7']])
})
