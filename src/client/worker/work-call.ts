import type { TopicRef } from '../types.ts'

export interface WorkCall {
  /** Null if the options name a group and its topics. */
  readonly queue: TopicRef | null
  readonly options: unknown
  readonly handler: unknown
}

/** Distinguishes `work(queue, handler)`, `work(queue, options, handler)` and `work(options, handler)`. */
export function workCallOf([first, second, third]: readonly unknown[]): WorkCall {
  const isQueue = typeof first === 'string' || (typeof first === 'object' && first !== null && 'tombstones' in first)
  if (!isQueue) return { queue: null, options: first, handler: second }
  const queue = first as TopicRef
  return third === undefined ? { queue, options: {}, handler: second } : { queue, options: second, handler: third }
}
