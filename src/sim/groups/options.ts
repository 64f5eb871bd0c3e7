import { Prng } from '../../base/prng.ts'
import type { Millis } from '../../base/units.ts'

export type GroupKind = 'classic' | 'consumer' | 'mixed' | 'simple'

export interface GroupOptions {
  readonly groupId: string
  readonly kind: GroupKind
  readonly clients: number
  /** The number of clients with an instance id. */
  readonly statics: number
}

/** The parameters drawn from a seed. Probabilities are per message or per opportunity. An interval of 0 disables that fault. */
export interface GroupsOptions {
  readonly brokers: number
  /** Partition count of the offsets topic. */
  readonly partitions: number
  readonly groups: readonly GroupOptions[]
  readonly topics: number
  readonly topicPartitionsMax: number
  /** Duration of the fault phase. */
  readonly faultsMs: Millis

  readonly delayMaxMs: Millis
  readonly lossChance: number
  readonly duplicateChance: number
  /** Probability that a message is delayed by seconds. */
  readonly stragglerChance: number
  readonly requestTimeoutMs: Millis

  readonly replicationMaxMs: Millis
  /** Probability that the replication of an append stalls for seconds. */
  readonly stallChance: number
  readonly commitTimeoutMs: Millis
  readonly loadMaxMs: Millis
  /** The maximum delay until a broker learns of a leader or topic change. */
  readonly noticeMaxMs: Millis
  readonly compaction: boolean

  readonly moveEveryMs: Millis
  readonly brokerCrashEveryMs: Millis
  readonly brokerFreezeEveryMs: Millis
  /**
   * After a pause, a broker runs its overdue timers before it reads requests, as an event loop does that was stopped while it waited.
   * Otherwise both run in the order in which they became due.
   */
  readonly resumesWithTimers: boolean
  readonly churnEveryMs: Millis
  readonly topicsEveryMs: Millis
  readonly expireEveryMs: Millis
  readonly adminEveryMs: Millis
  readonly wallSkewMaxMs: Millis

  readonly sessionTimeoutMs: Millis
  readonly rebalanceTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
  readonly initialRebalanceDelayMs: Millis
  readonly assignmentIntervalMs: Millis
  readonly commitEveryMs: Millis
  readonly offsetsRetentionMs: Millis
}

/** Each kind of fault is disabled in a third of the runs, because faults that are always on mask others. */
export function drawOptions(seed: number): GroupsOptions {
  const prng = new Prng(seed * 7919 + 17)
  const maybe = (value: number): number => (prng.chance(1 / 3) ? 0 : value)
  const heartbeatIntervalMs = prng.pick([300, 500, 1000])
  return {
    brokers: prng.between(2, 4),
    partitions: prng.between(1, 2),
    groups: drawGroups(prng),
    topics: prng.between(1, 3),
    topicPartitionsMax: prng.between(1, 6),
    faultsMs: prng.pick([15_000, 25_000, 40_000]),
    ...drawNetwork(prng, maybe),
    ...drawLog(prng, maybe),
    ...drawFaults(prng, maybe),
    sessionTimeoutMs: heartbeatIntervalMs * prng.between(4, 8),
    rebalanceTimeoutMs: prng.pick([1500, 3000, 5000]),
    heartbeatIntervalMs,
    initialRebalanceDelayMs: prng.pick([0, 200, 1000]),
    assignmentIntervalMs: prng.pick([0, 0, 200, 1000]),
    commitEveryMs: prng.pick([150, 400, 1000]),
    offsetsRetentionMs: prng.pick([4_000, 12_000, 7 * 24 * 3600 * 1000]),
    resumesWithTimers: prng.chance(2 / 3),
  }
}

function drawGroups(prng: Prng): GroupOptions[] {
  const kinds: readonly GroupKind[] = ['classic', 'classic', 'consumer', 'consumer', 'mixed', 'simple']
  return Array.from({ length: prng.between(1, 3) }, (_, at) => {
    const kind = prng.pick(kinds)
    const clients = prng.between(1, 4)
    return { groupId: `${kind}-${at}`, kind, clients, statics: prng.chance(0.5) ? 0 : prng.between(1, clients) }
  })
}

function drawNetwork(prng: Prng, maybe: (value: number) => number) {
  return {
    delayMaxMs: prng.pick([2, 20, 100]),
    lossChance: maybe(prng.fraction() * 0.1),
    duplicateChance: maybe(prng.fraction() * 0.1),
    stragglerChance: maybe(prng.fraction() * 0.04),
    requestTimeoutMs: prng.pick([500, 1500]),
  }
}

function drawLog(prng: Prng, maybe: (value: number) => number) {
  return {
    replicationMaxMs: prng.pick([1, 10, 60]),
    stallChance: maybe(prng.fraction() * 0.05),
    commitTimeoutMs: prng.pick([800, 5000]),
    loadMaxMs: prng.pick([5, 100, 800]),
    noticeMaxMs: prng.pick([5, 100, 1500]),
    compaction: prng.chance(0.5),
  }
}

function drawFaults(prng: Prng, maybe: (value: number) => number) {
  return {
    moveEveryMs: maybe(prng.pick([700, 2000, 6000])),
    brokerCrashEveryMs: maybe(prng.pick([4000, 10_000])),
    brokerFreezeEveryMs: maybe(prng.pick([4000, 10_000])),
    churnEveryMs: maybe(prng.pick([800, 2000, 5000])),
    topicsEveryMs: maybe(prng.pick([3000, 8000])),
    expireEveryMs: maybe(prng.pick([1000, 3000])),
    adminEveryMs: maybe(prng.pick([700, 3000])),
    wallSkewMaxMs: maybe(prng.pick([50, 3000])),
  }
}
