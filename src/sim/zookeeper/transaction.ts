import type { Timestamp } from '../../base/units.ts'
import type { Response } from '../../metadata/zookeeper/client/wire/responses.ts'
import type { Effect } from './tree.ts'

/** One entry of the transaction log. A rejected request gets an entry too, so that its response stays in order. */
export interface Transaction {
  readonly zxid: bigint
  readonly time: Timestamp
  readonly session: bigint
  readonly kind: 'createSession' | 'closeSession' | 'operations'
  readonly effects: readonly Effect[]
  readonly error: number
  readonly response: Response | null
  /** The connection that waits for its server to apply the transaction; null if there is none. */
  readonly origin: Origin | null
}

export interface Origin {
  onApplied(transaction: Transaction): void
}
