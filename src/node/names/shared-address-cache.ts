// Connects the address caches of a node's threads. A BroadcastChannel would load Node's fetch and HTTP/2 implementations.
import { MessageChannel, type MessagePort, workerData } from 'node:worker_threads'
import type { Clock, Log } from '../../base/ports.ts'
import { AddressCache, type Resolution } from './address-cache.ts'
import { LookupLocks } from './lookup-locks.ts'
import { systemLookup } from './system-lookup.ts'

interface Message {
  readonly host: string
  readonly resolution: Resolution
}

interface AddressSharing {
  readonly port: MessagePort
  readonly locks: SharedArrayBuffer
}

const inherited: AddressSharing | undefined = workerData?.addressSharing
const locks = new LookupLocks(inherited?.locks)
/** To the workers, or to the main thread. */
const ports = new Set<MessagePort>()
let cache: AddressCache | null = null

/**
 * Creates the address cache of this thread. The threads exchange their results, and none waits for another's event loop: the backup
 * heartbeat needs the controller's address just when the main thread is blocked.
 */
export function sharedAddressCache(timers: Pick<Clock, 'after'>, log: Log, lookup = systemLookup): AddressCache {
  const clock = { mono: () => process.uptime() * 1000, after: timers.after.bind(timers) }
  cache = new AddressCache({ clock, log, lookup, threads: { locks, publish: (host, resolution) => publish({ host, resolution }) } })
  if (inherited !== undefined) connect(inherited.port)
  return cache
}

/** The options of a Worker that gets `data` and shares this thread's addresses. */
export function withSharedAddresses(data: object): { workerData: object; transferList: MessagePort[] } {
  const { port1, port2: port } = new MessageChannel()
  connect(port1)
  cache?.publishAll()
  return { workerData: { ...data, addressSharing: { port, locks: locks.memory } satisfies AddressSharing }, transferList: [port] }
}

function connect(port: MessagePort): void {
  ports.add(port)
  port.on('message', (message: Message) => {
    cache?.onResolution(message.host, message.resolution)
    publish(message, port)
  })
  port.once('close', () => ports.delete(port))
  // Deno's `once` does not return the port.
  port.unref()
}

function publish(message: Message, source?: MessagePort): void {
  for (const port of ports) if (port !== source) port.postMessage(message)
}
