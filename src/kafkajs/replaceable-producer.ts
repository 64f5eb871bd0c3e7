// Owns the underlying kafkajs producer. Only a new producer resets kafkajs's sequence numbers and its transaction state.
import type { Listener, Producer } from './client-types.ts'

export interface Lease {
  readonly producer: Producer
  /** Later leases get a new producer. This one disconnects when its last lease is released. */
  replace(): void
  release(): void
}

export class ReplaceableProducer {
  current: Producer
  private readonly create: () => Producer
  private connecting: Promise<void> | undefined
  /** Has every producer that may still be connected. */
  private readonly leaseCounts = new Map<Producer, number>()
  private readonly subscriptions = new Set<{ eventName: string; listener: Listener; remove: () => void }>()

  constructor(create: () => Producer) {
    this.create = create
    this.current = create()
  }

  /** Connects the current producer if necessary. */
  async acquire(): Promise<Lease> {
    const producer = this.current
    const lease = { producer, replace: () => this.replace(producer), release: () => this.countLeases(producer, -1) }
    this.countLeases(producer, 1)
    try {
      await (this.connecting ??= producer.connect())
      return lease
    } catch (error) {
      // kafkajs would ask the same broker for a producer id again, until its metadata expires.
      lease.replace()
      lease.release()
      throw error
    }
  }

  async disconnect(): Promise<void> {
    this.connecting = undefined
    await Promise.all([...this.leaseCounts.keys()].map((producer) => producer.disconnect()))
  }

  on(eventName: string, listener: Listener): () => void {
    const subscription = { eventName, listener, remove: this.current.on(eventName, listener) }
    this.subscriptions.add(subscription)
    return () => {
      if (this.subscriptions.delete(subscription)) subscription.remove()
    }
  }

  private replace(producer: Producer): void {
    if (producer !== this.current) return
    this.current = this.create()
    this.connecting = undefined
    for (const subscription of this.subscriptions) {
      subscription.remove()
      subscription.remove = this.current.on(subscription.eventName, subscription.listener)
    }
  }

  private countLeases(producer: Producer, change: number): void {
    const count = (this.leaseCounts.get(producer) ?? 0) + change
    this.leaseCounts.set(producer, count)
    if (count > 0 || producer === this.current) return
    const forget = (): boolean => this.leaseCounts.delete(producer)
    producer.disconnect().then(forget, forget)
  }
}
