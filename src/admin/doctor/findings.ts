import type { NodeId } from '../../base/units.ts'

export interface Finding {
  /** A problem keeps clients on this machine, or tiered storage, from working. A warning is a risk. */
  readonly level: 'ok' | 'warning' | 'problem'
  /** A stable name for scripts. */
  readonly code: string
  readonly brokerId: NodeId | null
  readonly message: string
  /** The change that removes the cause. */
  readonly remedy: string | null
}
