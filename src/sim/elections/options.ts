import type { Prng } from '../../base/prng.ts'

export interface ElectionOptions {
  /** Each broker has a replica. */
  readonly brokers: number
  readonly minIsr: number
  readonly hasElr: boolean
  /** `flush.messages=1` */
  readonly isDurable: boolean
  /** `unclean.leader.election.enable` */
  readonly allowsUnclean: boolean
  /** `odradek.unclean.recovery.enable` */
  readonly isRecoveryEnabled: boolean
  readonly hasKafkaBrokers: boolean
  /** Leaders that do not run Kafka also acknowledge records below `min.insync.replicas`. */
  readonly hasAcksOne: boolean
  /** The probability that a disk has a fault after a power loss. */
  readonly diskFaultRate: number
}

export function drawOptions(random: Prng): ElectionOptions {
  const brokers = random.pick([2, 3, 3, 3, 3, 4, 5])
  return {
    brokers,
    minIsr: Math.min(brokers, random.pick([1, 2, 2, 2, 3])),
    hasElr: random.chance(0.6),
    isDurable: random.chance(0.8),
    allowsUnclean: random.chance(0.1),
    isRecoveryEnabled: random.chance(0.9),
    hasKafkaBrokers: random.chance(0.2),
    diskFaultRate: random.pick([0, 0.15, 0.3]),
    hasAcksOne: random.chance(0.5),
  }
}
