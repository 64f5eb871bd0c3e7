import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import type { MetadataObserver } from '../metadata/quorum/metadata-observer.ts'
import type { CommittedBatch, QuorumListener } from '../metadata/quorum/metadata-quorum.ts'

/** Delivers committed batches `delayMs()` late and in order. Leader changes are not delayed, so the broker still finds the controller. */
export function delayedObserver(observer: MetadataObserver, clock: Clock, delayMs: () => Millis): MetadataObserver {
  let pending: CommittedBatch[] = []
  const delayed = (listener: QuorumListener): QuorumListener => ({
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
  })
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
    start: (listener) => observer.start(delayed(listener)),
    stop: () => observer.stop(),
    onRegistered: (broker) => observer.onRegistered(broker),
  }
}
