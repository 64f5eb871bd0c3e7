import type { LogLine } from '../cluster-world.ts'
import { Violation } from '../violation.ts'

/** The harm that a run's faults may have done so far. */
export interface Risks {
  /** The metadata may be older than the state of a broker. */
  readonly hasOlderMetadata: boolean
  /** The node that logged the line may hold committed records that are corrupt, or that their leader lacks. */
  readonly hasEndangeredRecords: boolean
}

/** D-3: a node reports a metadata conflict or sets records aside only with cause. Either needs an operator, so a false alarm is a failure. */
export function falseAlarmIn({ node, event, message }: LogLine, risks: Risks): Violation | null {
  if (event === 'metadata-conflict' && !risks.hasOlderMetadata)
    return new Violation('D-3', `node ${node} reports a conflict, but no metadata was lost: ${message}`)
  if (event === 'records-set-aside' && !risks.hasEndangeredRecords)
    return new Violation('D-3', `node ${node} sets records aside, but no committed record was at risk: ${message}`)
  return null
}
