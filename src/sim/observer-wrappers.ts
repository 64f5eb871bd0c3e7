import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import type { MetadataObserver } from '../metadata/quorum/metadata-observer.ts'
import type { CommittedBatch, QuorumListener } from '../metadata/quorum/metadata-quorum.ts'

/** Delivers committed batches `delayMs()` late and in order. Leader changes are not delayed, so the broker still finds the controller. */
export function delayedObserver(observer: MetadataObserver, clock: Clock, delayMs: () => Millis): MetadataObserver {
  let pending: CommittedBatch[] = []
  return withListener(observer, (listener) => ({
    ...listener,
    onCommitted: (batch) => {
      const queue = pending
      queue.push({ ...batch, values: [...batch.values].map((value) => Buffer.from(value)) })
      clock.after(delayMs(), () => {
        const next = queue.shift()
        if (next !== undefined && queue === pending) listener.onCommitted(next)
      })
    },
    onSnapshot: (snapshot) => {
      pending = []
      listener.onSnapshot(snapshot)
    },
  }))
}

export type MetadataTap = Pick<QuorumListener, 'onCommitted' | 'onSnapshot'>

/** Delivers all committed metadata to `tap` too, before the broker gets it. */
export function tappedObserver(observer: MetadataObserver, tap: MetadataTap): MetadataObserver {
  return withListener(observer, (listener) => ({
    ...listener,
    onCommitted: (batch) => {
      tap.onCommitted(batch)
      listener.onCommitted(batch)
    },
    onSnapshot: (snapshot) => {
      tap.onSnapshot(snapshot)
      listener.onSnapshot(snapshot)
    },
  }))
}

function withListener(observer: MetadataObserver, wrap: (listener: QuorumListener) => QuorumListener): MetadataObserver {
  return {
    get leader() {
      return observer.leader
    },
    get kraftVersion() {
      return observer.kraftVersion
    },
    get sessionUntil() {
      return observer.sessionUntil
    },
    voters: () => observer.voters?.() ?? [],
    start: (listener) => observer.start(wrap(listener)),
    stop: () => observer.stop(),
    reload: () => observer.reload(),
    onRegistered: (broker) => observer.onRegistered(broker),
  }
}
