import { resolve, sep } from 'node:path'
import { Slots } from '../../base/concurrency/slots.ts'
import { nodeDefaultPoolSize } from './thread-pool.ts'

/**
 * Divides the thread pool among the log directories (decision 0026). Fsyncs never take the whole pool. Otherwise a slow disk would stop
 * reads, the broker could not resolve the name of a new controller, and the local controller could not sync its log.
 */

/** The most concurrent calls of each kind. */
interface Limits {
  /** Fsyncs and deletions. */
  readonly syncs: number
  /** Reads and writes. */
  readonly transfers: number
  /** Checkpoints and directories that are opened to be synced: thousands of logs can ask at once, and each call holds a descriptor. */
  readonly opens: number
}

/** Enough to keep a small pool busy. */
const smallPoolLimits: Limits = { syncs: nodeDefaultPoolSize - 1, transfers: nodeDefaultPoolSize, opens: 6 }
/** For the metadata log, and for files outside the log directories. */
const otherLimits: Limits = { syncs: 2, transfers: 2, opens: 2 }

/** The slots of one log directory. A hung disk blocks only the threads that its own slots allow. */
export class DirectorySlots {
  readonly transfers: Slots
  readonly opens: Slots
  private readonly syncs: Slots
  private readonly deletions = new Slots(1)
  private readonly allSyncs: Slots

  /** `allSyncs` limits the sum over all directories. It makes a call wait only if the pool is too small for their number. */
  constructor(limits: Limits, allSyncs: Slots) {
    this.syncs = new Slots(limits.syncs)
    this.transfers = new Slots(limits.transfers)
    this.opens = new Slots(limits.opens)
    this.allSyncs = allSyncs
  }

  sync<T>(work: () => Promise<T>, isUrgent = false): Promise<T> {
    return this.syncs.run(() => this.allSyncs.run(work, isUrgent), isUrgent)
  }

  /** Uses one thread at a time, because requests are waiting for the fsyncs on the others. */
  delete(work: () => Promise<void>): Promise<void> {
    return this.deletions.run(() => this.sync(work))
  }
}

/** The controller's thread, command-line tools and test clusters keep these slots, which assume Node's default pool. */
let other = new DirectorySlots(smallPoolLimits, new Slots(smallPoolLimits.syncs))
/** Longest prefix first. */
let directories: readonly { readonly prefix: string; readonly slots: DirectorySlots }[] = []

/** Gives about half of the pool to this thread's fsyncs and a quarter to its reads. Call it before the first file is opened. */
export function divideThreadPool(poolSize: number, logDirs: readonly string[], metadataLog: string): void {
  const syncsMax = Math.max(1, Math.min(poolSize - 1, Math.floor(poolSize / 2) + otherLimits.syncs))
  const share = (total: number, min: number): number => Math.max(min, Math.floor(total / logDirs.length))
  const limits = {
    // Even in a small pool, one of several directories must leave a slot to the others.
    syncs: share(syncsMax - otherLimits.syncs, smallPoolLimits.syncs - (logDirs.length > 1 ? 1 : 0)),
    transfers: share(poolSize / 4, smallPoolLimits.transfers),
    opens: share(smallPoolLimits.opens, 1),
  }
  const allSyncs = new Slots(syncsMax)
  other = new DirectorySlots(otherLimits, allSyncs)
  directories = [
    { prefix: prefixOf(metadataLog), slots: other },
    ...logDirs.map((it) => ({ prefix: prefixOf(it), slots: new DirectorySlots(limits, allSyncs) })),
  ].sort((a, b) => b.prefix.length - a.prefix.length)
}

export function slotsOf(path: string): DirectorySlots {
  if (directories.length === 0) return other
  const own = prefixOf(path)
  return directories.find(({ prefix }) => own.startsWith(prefix))?.slots ?? other
}

function prefixOf(path: string): string {
  const absolute = resolve(path)
  return absolute.endsWith(sep) ? absolute : absolute + sep
}
