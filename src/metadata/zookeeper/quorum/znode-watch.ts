import type { Clock, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { notificationLists } from '../znodes/notifications.ts'
import { imageRoots, isAtOrBelow, paths } from '../znodes/paths.ts'
import type { ZnodeChange } from '../znodes/znode-tree.ts'

/** The active controller compares these znodes and their descendants with its metadata. */
export const comparedRoots: readonly string[] = [...imageRoots, paths.admin, paths.clusterId]

export function isCompared(path: string): boolean {
  return comparedRoots.some((root) => isAtOrBelow(path, root))
}

const notifiedRoots = new Map(notificationLists.map((it) => [it.path, it.roots]))

/** A standard watch covers only one znode and its list of children. */
export function watchedPaths(isRecursive: boolean): readonly string[] {
  return isRecursive ? [...comparedRoots, paths.log] : [...comparedRoots, paths.deleteTopics, ...notifiedRoots.keys()]
}

/** A tool's operation takes several writes, so a znode is read only when it has not changed for this long. */
const quietMs: Millis = 100
/** Writes that never pause delay the reading of other znodes by at most this long. */
const delayMsMax: Millis = 1_000

/** `children` reads only the descendants that were added or removed. */
export type ReadDepth = 'children' | 'subtree'

/**
 * Collects the znodes that another program may have written. A recursive watch also reports the controller's own writes, one event for
 * each. Those are counted off, so they cause no reads.
 */
export class ZnodeWatch {
  private readonly clock: Clock
  private readonly suspects = new Map<string, { readonly depth: ReadDepth; readonly at: Millis }>()
  private readonly ownEvents = new Map<string, number>()
  private onDue: (() => void) | null = null
  private timer: Timer | null = null
  private waitingSince: Millis = 0
  private lastEventAt: Millis = 0

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Events before this call are kept. */
  start(onDue: () => void): void {
    this.onDue = onDue
  }

  stop(): void {
    this.onDue = null
    this.timer?.cancel()
    this.timer = null
  }

  onOwnWrite(changes: readonly ZnodeChange[]): void {
    for (const { path } of changes) this.ownEvents.set(path, (this.ownEvents.get(path) ?? 0) + 1)
  }

  /** No write is in flight. An event precedes the response to its write, so the events that are still expected will never come. */
  onOwnWritesEnded(): void {
    this.ownEvents.clear()
  }

  onEvent(path: string, isRecursive: boolean): void {
    const own = this.ownEvents.get(path) ?? 0
    if (own > 1) this.ownEvents.set(path, own - 1)
    else if (own === 1) this.ownEvents.delete(path)
    else if (isCompared(path) || path === paths.brokerIds) this.suspect(path, isRecursive ? 'subtree' : 'children')
    else for (const root of notifiedRoots.get(path) ?? []) this.suspect(root, 'subtree')
  }

  suspect(path: string, depth: ReadDepth): void {
    this.lastEventAt = this.clock.mono()
    this.suspects.set(path, { depth: this.suspects.get(path)?.depth === 'subtree' ? 'subtree' : depth, at: this.lastEventAt })
    this.arm()
  }

  /** Whether the znode may have changed since it was read. */
  isSuspect(path: string): boolean {
    return this.suspects.has(path)
  }

  /** Removes and returns the suspects that are quiet. */
  take(): Map<string, ReadDepth> {
    const quietSince = this.clock.mono() - quietMs
    const taken = new Map([...this.suspects].filter(([, it]) => it.at <= quietSince).map(([path, it]) => [path, it.depth]))
    for (const path of taken.keys()) this.suspects.delete(path)
    if (this.suspects.size > 0) this.arm()
    return taken
  }

  private arm(): void {
    if (this.timer !== null || this.onDue === null) return
    this.waitingSince = this.clock.mono()
    this.timer = this.clock.after(quietMs, () => this.onTimer())
  }

  private onTimer(): void {
    const leftMs = Math.min(this.lastEventAt + quietMs, this.waitingSince + delayMsMax) - this.clock.mono()
    this.timer = leftMs > 0 ? this.clock.after(Math.ceil(leftMs), () => this.onTimer()) : null
    if (this.timer === null) this.onDue?.()
  }
}
