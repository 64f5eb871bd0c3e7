import { BroadcastChannel, getEnvironmentData, setEnvironmentData } from 'node:worker_threads'
import type { Clock, Log } from '../../base/ports.ts'
import { AddressCache, type Resolution } from './address-cache.ts'
import { LookupLocks } from './lookup-locks.ts'
import { systemLookup } from './system-lookup.ts'

const sharedName = 'odradek.addresses'

/** A thread sends null when it starts, to ask for the known addresses. */
type Message = { readonly host: string; readonly resolution: Resolution } | null

/**
 * The address cache of one thread of a node. The threads exchange their results, and none depends on another's event loop: the backup
 * heartbeat needs the controller's address just when the main thread is blocked. The main thread must call this before it starts workers.
 */
export function sharedAddressCache(timers: Pick<Clock, 'after'>, log: Log, lookup = systemLookup): AddressCache {
  const inherited = getEnvironmentData(sharedName)
  const locks = new LookupLocks(inherited instanceof SharedArrayBuffer ? inherited : undefined)
  setEnvironmentData(sharedName, locks.memory)
  const channel = new BroadcastChannel(sharedName)
  const post = (message: Message): void => channel.postMessage(message)
  const clock = { mono: () => process.uptime() * 1000, after: timers.after.bind(timers) }
  const cache = new AddressCache({ clock, log, lookup, threads: { locks, publish: (host, resolution) => post({ host, resolution }) } })
  channel.onmessage = (event) => {
    const { data } = event as { readonly data: Message }
    if (data === null) cache.publishAll()
    else cache.onResolution(data.host, data.resolution)
  }
  channel.unref()
  post(null)
  return cache
}
