// The tagged field in which a broker reports trouble with the state of its clients to `health`.
import { PrivateField } from './private-field.ts'
import { array, string, structs } from './schema.ts'

export const clientFindingKinds = [
  'client-state-refused',
  'producer-state-evicted',
  'producer-state-lost',
  'hanging-transaction',
  'offset-beyond-log-end',
  'share-records-expiring',
  'share-records-lost',
  'share-partition-stalled',
] as const

export interface ClientFinding {
  readonly kind: (typeof clientFindingKinds)[number]
  /**
   * The limit that was reached, as `key=value`, or the group id. For lost records, their number and a space precede the group id. For a
   * stall, the reason and the producer id do. It names no topic, because a user may not see all topics.
   */
  readonly subject: string
  /** As `topic-0`. */
  readonly partitions: readonly string[]
}

/** In a DescribeLogDirs response, if the request asks for the health report. A reader skips the kinds that it does not know. */
export const clientFindingsField = new PrivateField('ClientFindings', {
  findings: structs('0+', { kind: string('0+'), subject: string('0+'), partitions: array('0+', 'string') }),
})
