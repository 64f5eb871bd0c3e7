import type { Millis } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import type { RecordBatch } from '../state.ts'

/** The time in which the next node of a starting cluster is expected to register. */
export const joinWaitMs: Millis = 30_000
/** The same while there is one host, which may well stay alone. A default kafkajs client gives up after about 9 s. */
export const soleHostWaitMs: Millis = 5_000

/** Tracks when a node has last registered for the first time. A restart of a known node does not count. */
export class NodeJoins {
  private readonly image: ClusterImage
  private lastJoinAt: Millis = -Infinity
  private now: Millis = 0

  constructor(image: ClusterImage) {
    this.image = image
  }

  hasJoinWithin(waitMs: Millis): boolean {
    return this.now - this.lastJoinAt < waitMs
  }

  advanceTo(now: Millis): void {
    this.now = now
  }

  /** The metadata has no times of registrations. A cluster without topics may still be starting. */
  beginTerm(): void {
    this.lastJoinAt = this.image.topics.size === 0 ? this.now : -Infinity
  }

  /** Call it before the records are replayed. */
  onDecided({ records }: RecordBatch): void {
    const [first] = records
    const isNewBroker = first?.type === 'registerBroker' && this.image.brokers.byId(first.message.brokerId) === undefined
    const isNewController = first?.type === 'registerController' && this.image.controllers.byId(first.message.controllerId) === undefined
    if (isNewBroker || isNewController) this.lastJoinAt = this.now
  }
}
