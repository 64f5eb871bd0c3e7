import type { Millis } from '../../../base/units.ts'
import type { EventLog } from '../../scenario/event-log.ts'
import type { ObservedSite } from '../observed-site.ts'

export const pauseMsMax: Millis = 500
export const transactionTimeoutMs: Millis = 4_000

/** The state that the moving clients share with the scenario. */
export interface MovingContext {
  readonly seed: number
  readonly sites: readonly ObservedSite[]
  readonly eventLog: EventLog
  /** The site that the bootstrap name points to. */
  bootstrap: ObservedSite
  /** An old source that does not redirect. With equal node ids, a client can keep its address long after it has moved. */
  forbidden: ObservedSite | null
  /** From the start of a switch without a redirect until every client has followed it. Only then may a send fail or be stored twice. */
  isUnguided: boolean
  /** The values that were sent to both sites in such a switch. */
  readonly repeatable: Set<string>
}

export interface MovingClient {
  readonly name: string
  /** The site of the last acknowledged record or commit. */
  site: ObservedSite | null
  /** Performs one operation. @throws Violation */
  step(): Promise<void>
}
