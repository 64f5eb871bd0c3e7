import type { Clock, Entropy, Log } from '../../base/ports.ts'
import { type Millis, NEVER, type Offset } from '../../base/units.ts'
import { HeldPermits } from '../../coordinators/share/partition/held-permits.ts'
import type { PermitRequest, Permits } from '../../coordinators/share/state/rate-budget.ts'
import type { SharePartitionKey } from '../../coordinators/share/state/share-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Sleeper, WakeQueue } from '../scheduling/wake-queue.ts'
import { WriteFailures } from './write-failures.ts'

export interface RateGateDeps {
  readonly clock: Clock
  readonly log: Log
  readonly entropy: Entropy
  readonly wakeQueue: WakeQueue
  /** Resolves with the reason if the request fails. */
  requestPermits(request: PermitRequest): Promise<Permits | string>
}

interface GatedPartition {
  readonly key: SharePartitionKey
  readonly name: string
  isReading(): boolean
  /** Makes the waiting fetches try again. */
  notify(): void
  onBug(error: unknown): void
}

/** A closed gate gives up its last report after this many failures. Its permits then count as used. */
const failuresAfterCloseMax = 8

/** Drives the `HeldPermits` of one share-partition: it sends their requests and runs their timer. */
export class RateGate implements Sleeper {
  readonly permits: HeldPermits
  readonly failures: WriteFailures
  private readonly deps: RateGateDeps
  private readonly partition: GatedPartition
  private isClosed = false

  constructor(deps: RateGateDeps, partition: GatedPartition) {
    this.deps = deps
    this.partition = partition
    this.permits = new HeldPermits(() => 1 + deps.entropy.uint32() * 2 ** 20 + (deps.entropy.uint32() >>> 12))
    this.failures = new WriteFailures(deps, partition.key.groupId, partition.name)
  }

  /** How many of `records` may be delivered now. After a result of 0, the partition is notified when that may have changed. */
  admit(records: number): number {
    const available = this.permits.available(records, this.deps.clock.mono())
    if (available === 0) this.runEffects()
    return Math.min(records, available)
  }

  refund(memberId: string, offset: Offset): void {
    this.permits.refund(memberId, offset)
    this.runEffects()
    this.partition.notify()
  }

  close(): void {
    this.isClosed = true
    this.runEffects()
  }

  wakeAt(): Millis {
    return this.isClosed && this.permits.failures >= failuresAfterCloseMax ? NEVER : this.permits.deadline
  }

  wake(now: Millis): void {
    this.permits.onTime(now, this.partition.isReading())
    this.runEffects()
    this.partition.notify()
  }

  private runEffects(): void {
    if (this.isClosed) this.permits.closeGrant()
    const request = this.permits.takeRequest(this.deps.clock.mono())
    if (request !== null) void this.send({ ...this.partition.key, ...request }).catch((error: unknown) => this.partition.onBug(error))
    this.deps.wakeQueue.schedule(this)
  }

  private async send(request: PermitRequest): Promise<void> {
    this.failures.onStarted()
    const result = await this.deps.requestPermits(request)
    const hasFailed = typeof result === 'string'
    this.permits.onResponse(hasFailed ? null : result, this.deps.clock.mono())
    this.failures.onResult({
      errorCode: hasFailed ? ErrorCode.COORDINATOR_NOT_AVAILABLE : ErrorCode.NONE,
      errorMessage: hasFailed ? `The group's rate limit needs permits from the share coordinator, but ${result}.` : null,
    })
    this.runEffects()
    this.partition.notify()
  }
}
