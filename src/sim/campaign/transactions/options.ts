import { Prng } from '../../../base/prng.ts'
import type { Millis } from '../../../base/units.ts'

/** The transactional clients of one run. */
export interface TransactionOptions {
  /** The cluster's `transaction.version` when the clients start. */
  readonly level: number
  /** The time after which an operator raises the level to 2; null if the level stays. */
  readonly upgradeAfterMs: Millis | null
  /** Applications that produce new values. */
  readonly producers: number
  /** One application consumes these values and produces them again, committing its offsets in the transaction. */
  readonly hasCopier: boolean
  /** The probability that an application's client library supports only the old protocol. */
  readonly oldClientProbability: number
  /** `transaction.timeout.ms` */
  readonly timeoutMs: Millis
  /** The probability that a request is delivered a second time, later. */
  readonly duplicateProbability: number
  /** `transaction.state.log.num.partitions` */
  readonly statePartitions: number
  /** The coordinators' topics exist before the faults begin. Creating them under faults can take most of a run. */
  readonly startsWithCoordinators: boolean
}

/** Uses a separate generator, so transactions do not affect the seed's other options. Returns null for a seed without transactions. */
export function drawTransactions(seed: number): TransactionOptions | null {
  const prng = new Prng(seed + 23_000_009)
  if (!prng.chance(0.8)) return null
  const level = prng.pick([0, 1, 2, 2])
  return {
    level,
    upgradeAfterMs: level < 2 && prng.chance(0.5) ? prng.between(500, 6_000) : null,
    producers: prng.between(1, 2),
    hasCopier: prng.chance(0.6),
    oldClientProbability: prng.pick([0, 0.3, 0.6]),
    timeoutMs: prng.pick([600, 1_500, 3_000]),
    duplicateProbability: prng.pick([0.03, 0.1, 0.3]),
    statePartitions: prng.pick([1, 1, 2]),
    startsWithCoordinators: prng.chance(0.85),
  }
}
