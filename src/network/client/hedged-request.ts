import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { hasCode } from './admin-error.ts'
import type { Endpoint } from './connections.ts'

export interface Candidate {
  readonly endpoint: Endpoint
  /** A bootstrap name may lead to another host or cluster each time. */
  readonly isBootstrap: boolean
}

export interface Hedged<T> extends Candidate {
  readonly response: T
}

export interface HedgeWaits {
  /** The wait for one node before the next one is asked too. */
  readonly hedgeMs?: Millis
  /** The wait for a better response, after every node has been asked. It is also the interval between rounds of the bootstrap servers. */
  readonly roundMs?: Millis
  /** Extends both waits for a distant node. */
  readonly latencyMs?: (candidate: Candidate) => Millis
}

/**
 * Asks the candidates in order, the next one after a failure or a short silence, and resolves with the first response that `isGood`. No
 * request is given up, so a slow link only costs extra requests. Without a good response, the first other one stands. While requests hang,
 * the bootstrap servers are dialled again, because their names may have moved to another site.
 */
export function hedgedRequest<T>(
  clock: Clock,
  candidates: readonly Candidate[],
  ask: (candidate: Candidate) => Promise<T>,
  isGood: (result: Hedged<T>) => boolean,
  { hedgeMs = 150, roundMs = 1_000, latencyMs = () => 0 }: HedgeWaits,
): Promise<Hedged<T>> {
  return new Promise((resolve, reject) => {
    const unasked = [...candidates]
    const pending = new Set<Candidate>()
    let fallback: Hedged<T> | null = null
    let failure: Error | null = null
    let timer: Timer | null = null
    let isDone = false
    const finish = (result: Hedged<T> | null): void => {
      isDone = true
      timer?.cancel()
      if (result === null) reject(failure ?? new Error('there is no node to ask'))
      else resolve(result)
    }
    const onRoundEnd = (): void => {
      if (fallback !== null) return finish(fallback)
      unasked.push(...candidates.filter((it) => it.isBootstrap && !pending.has(it)))
      timer = null
      askNext()
    }
    const askNext = (): void => {
      if (isDone) return
      const candidate = unasked.shift()
      if (candidate === undefined && pending.size === 0) return finish(fallback)
      if (candidate === undefined) return void (timer ??= clock.after(roundMs, onRoundEnd))
      timer?.cancel()
      timer =
        unasked.length > 0 ? clock.after(hedgeMs + latencyMs(candidate), askNext) : clock.after(roundMs + latencyMs(candidate), onRoundEnd)
      pending.add(candidate)
      ask(candidate).then(
        (response) => {
          pending.delete(candidate)
          const result = { ...candidate, response }
          if (isGood(result)) return finish(result)
          fallback ??= result
          askNext()
        },
        (error: Error) => {
          pending.delete(candidate)
          // A node that was reached says more about the cause.
          if (failure === null || !hasCode(error, 'UNREACHABLE', 'REQUEST_TIMED_OUT')) failure = error
          if (hasCode(error, 'CANCELLED')) finish(null)
          else askNext()
        },
      )
    }
    askNext()
  })
}
