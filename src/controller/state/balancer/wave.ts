// Bounds the moves that copy at the same time. The controller and the `rebalance` command both start their moves through it.
import type { NodeId } from '../../../base/units.ts'

export interface Transfer {
  /** The partition's leader. */
  readonly source: NodeId
  /** The new replicas. A move without any copies nothing. */
  readonly targets: readonly NodeId[]
  /** The size of one replica. */
  readonly bytes: number
}

/** The per-broker limits apply to sending and to receiving separately. */
export interface WaveLimits {
  readonly movesMax: number
  readonly movesPerBrokerMax: number
  readonly bytesPerBrokerMax: number
}

export const defaultWaveLimits: WaveLimits = { movesMax: 200, movesPerBrokerMax: 20, bytesPerBrokerMax: 1024 ** 3 }

/** This many moves per broker are exempt from the byte limit, so that one large partition does not delay all others. */
const movesOfAnySize = 2

interface Load {
  moves: number
  bytes: number
  isClosed: boolean
}

/**
 * Callers build a wave from the ongoing moves, and offer the pending ones in order of priority.
 *
 *  1. An empty wave admits any move, so every plan finishes.
 *  2. A broker that had no capacity for one move admits no later one, so small moves cannot starve a large one.
 */
export class Wave {
  private readonly limits: WaveLimits
  private readonly loads = new Map<string, Load>()
  private moves = 0

  constructor(ongoing: Iterable<Transfer>, limits = defaultWaveLimits) {
    this.limits = limits
    for (const transfer of ongoing) this.add(transfer)
  }

  get isFull(): boolean {
    return this.moves >= this.limits.movesMax
  }

  /** Adds the move if it may start now. */
  admit(transfer: Transfer): boolean {
    if (transfer.targets.length === 0) return true
    if (this.isFull) return false
    const { movesPerBrokerMax, bytesPerBrokerMax } = this.limits
    const loads = this.loadsOf(transfer)
    for (const load of loads)
      load.isClosed ||= load.moves >= movesPerBrokerMax || (load.moves >= movesOfAnySize && load.bytes + transfer.bytes > bytesPerBrokerMax)
    if (loads.some((it) => it.isClosed)) return false
    this.add(transfer)
    return true
  }

  private add(transfer: Transfer): void {
    if (transfer.targets.length === 0) return
    this.moves += 1
    for (const load of this.loadsOf(transfer)) {
      load.moves += 1
      load.bytes += transfer.bytes
    }
  }

  private loadsOf({ source, targets }: Transfer): Load[] {
    return [`from ${source}`, ...targets.map((id) => `to ${id}`)].map((key) => {
      const load = this.loads.getOrInsertComputed(key, () => ({ moves: 0, bytes: 0, isClosed: false }))
      return load
    })
  }
}
