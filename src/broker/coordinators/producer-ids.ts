import { assert } from '../../base/assert.ts'
import type { Millis, NodeId, Offset } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { NoControllerError } from '../channels/controller-channel.ts'
import type { ForwardingContext } from '../channels/forwarding.ts'

export interface ProducerIdsContext extends Pick<ForwardingContext, 'config' | 'clock' | 'log' | 'controller'> {
  readonly brokerId: NodeId
  readonly brokerEpoch: Offset
  readonly image: ClusterImage
}

interface Block {
  next: number
  /** Exclusive. */
  readonly end: number
  readonly size: number
}

/** The next block is prefetched when this fraction of the current one is used (RPCProducerIdManager.PID_PREFETCH_THRESHOLD). */
const prefetchThreshold = 0.9
const retryBackoffMs: Millis = 50
const waitersMax = 10_000

/**
 * Hands out ids to idempotent and transactional producers, from blocks that the controller allocates (AllocateProducerIds, 67). Each block goes to one
 * broker, so ids are unique in the cluster. The next block is prefetched; callers wait if no id is available.
 */
export class ProducerIds {
  private readonly broker: ProducerIdsContext
  private block: Block | null = null
  private nextBlock: Block | null = null
  /** Ids that `reserve` has set aside for `take`. */
  private reserved: number[] = []
  private isFetching = false
  private waiting: ((id: number) => void)[] = []

  constructor(broker: ProducerIdsContext) {
    this.broker = broker
  }

  /** Returns null if no id is available within `timeoutMs`. The client can retry. */
  next(timeoutMs: Millis): number | null | Promise<number | null> {
    const id = this.take()
    if (id !== null) return id
    if (this.waiting.length >= waitersMax) return null
    const { clock } = this.broker
    return new Promise((resolve) => {
      const timer = clock.after(timeoutMs, () => {
        this.waiting = this.waiting.filter((it) => it !== give)
        resolve(null)
      })
      const give = (given: number): void => {
        timer.cancel()
        resolve(given)
      }
      this.waiting.push(give)
    })
  }

  /** Waits at most `timeoutMs` until the next `take` can return an id. */
  async reserve(timeoutMs: Millis): Promise<void> {
    const id = await this.next(timeoutMs)
    if (id !== null) this.reserved.push(id)
  }

  /** Returns null if no id is available now. */
  take(): number | null {
    this.discardEarlierRanges()
    const reserved = this.reserved.shift()
    if (reserved !== undefined) return reserved
    if (this.block === null || this.block.next >= this.block.end) {
      this.block = this.nextBlock
      this.nextBlock = null
    }
    const { block } = this
    const id = block === null ? null : block.next
    if (block !== null) block.next += 1
    this.prefetch()
    return id
  }

  /** A new link moves the cluster to another range, because its source uses the earlier ids too. */
  private discardEarlierRanges(): void {
    const start = producerIdRangeStart(this.broker.image.nextProducerId)
    this.reserved = this.reserved.filter((id) => id >= start)
    if (this.block !== null && this.block.next < start) this.block = null
    if (this.nextBlock !== null && this.nextBlock.next < start) this.nextBlock = null
  }

  private prefetch(): void {
    const { block } = this
    const isLow = block === null || block.size - (block.end - block.next) >= block.size * prefetchThreshold
    if (!isLow || this.nextBlock !== null || this.isFetching) return
    this.isFetching = true
    this.fetch().then(
      (fetched) => this.onFetched(fetched),
      (error: unknown) => {
        this.broker.log.write('error', 'producer-ids-failed', `Failed to allocate a producer ID block: ${String(error)}`)
        this.onFetched(null)
      },
    )
  }

  private onFetched(fetched: Block | null): void {
    if (fetched === null) {
      this.broker.clock.after(retryBackoffMs, () => {
        this.isFetching = false
        if (this.waiting.length > 0) this.prefetch()
      })
      return
    }
    this.isFetching = false
    assert(this.nextBlock === null, 'a producer id block is already prefetched')
    this.nextBlock = fetched
    this.serveWaiting()
  }

  private serveWaiting(): void {
    while (this.waiting.length > 0) {
      const id = this.take()
      if (id === null) return
      this.waiting.shift()?.(id)
    }
  }

  private async fetch(): Promise<Block | null> {
    const { broker } = this
    const { brokerId, brokerEpoch } = broker
    if (brokerEpoch < 0) return null
    try {
      const options = {
        timeoutMs: broker.config.requestTimeoutMs,
        errorOf: (response: { readonly errorCode: number }) => response.errorCode,
      }
      const api = apis.allocateProducerIds
      const allocation = await broker.controller.request(api, api.versionMax, { brokerId, brokerEpoch }, options)
      if (allocation.errorCode === ErrorCode.NONE && allocation.producerIdLen > 0) {
        return {
          next: allocation.producerIdStart,
          end: allocation.producerIdStart + allocation.producerIdLen,
          size: allocation.producerIdLen,
        }
      }
      broker.log.write(
        'warn',
        'producer-ids-refused',
        `Failed to allocate a producer ID block from the controller: ${errorName(allocation.errorCode)}`,
      )
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
      broker.log.write('warn', 'producer-ids-refused', error.message)
    }
    return null
  }
}
