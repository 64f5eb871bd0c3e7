import type { Millis, NodeId } from '../../base/units.ts'
import type { ApiName } from '../../protocol/apis.ts'
import type { ErrorName } from '../../protocol/errors.ts'

export type Action =
  { readonly kind: 'fail'; readonly error: ErrorName } | { readonly kind: 'delay'; readonly ms: Millis } | { readonly kind: 'drop' }

/** A checked call of failNext, delayNext or dropNextResponse. */
export interface RuleSpec {
  readonly api: ApiName
  readonly action: Action
  /** The number of requests; may be Infinity. */
  readonly times: number
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  readonly broker?: NodeId | undefined
  readonly clientId?: string | undefined
}

/** The number of distinct clients and reasons that a rule remembers for its timeout message. */
const missesMax = 8

/**
 * An armed rule. armed → used up (it has taken `times` requests); armed or used up → cancelled. Only an armed rule takes requests. A taken
 * request counts as fired when it fails, when its delay starts, or when its connection closes.
 */
export class Rule {
  readonly spec: RuleSpec
  taken = 0
  fired = 0
  isCancelled = false
  /** Counts the requests of the rule's API that it did not take, by description. */
  readonly misses = new Map<string, number>()
  private readonly listeners = new Set<() => void>()

  constructor(spec: RuleSpec) {
    this.spec = spec
  }

  get isArmed(): boolean {
    return !this.isCancelled && this.taken < this.spec.times
  }

  take(): void {
    this.taken += 1
  }

  onFired(): void {
    this.fired += 1
    this.notify()
  }

  onMissed(description: string): void {
    const count = this.misses.get(description) ?? 0
    if (count > 0 || this.misses.size < missesMax) this.misses.set(description, count + 1)
  }

  cancel(): void {
    this.isCancelled = true
    this.notify()
  }

  /** Calls `listener` when the rule fires or is cancelled. Returns a function that unregisters it. */
  onChange(listener: () => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  private notify(): void {
    for (const listener of [...this.listeners]) listener()
  }
}
