// The private tagged field with which the console reads the latest entries of a node's audit trail (decision 0172).
import { PrivateField } from './private-field.ts'
import { int32, int64, string, type StructOf, structs } from './schema.ts'

const entryFields = {
  at: int64('0+'),
  /** The node that logged the entry. */
  nodeId: int32('0+'),
  principal: string('0+'),
  address: string('0+'),
  /** The HTTP client that the sender named; null if it named none. */
  browserAddress: string('0+', { nullable: '0+' }),
  clientId: string('0+'),
  operation: string('0+'),
  object: string('0+'),
  details: string('0+'),
  /** `OK`, or the name of an error. */
  result: string('0+'),
}
export type AuditEntry = StructOf<typeof entryFields>

/** In a request, an empty list asks for the list in the response, oldest first. */
export const auditEntriesField = new PrivateField('AuditEntries', { entries: structs('0+', entryFields) })
