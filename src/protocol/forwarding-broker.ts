import { PrivateField } from './private-field.ts'
import { bool, string } from './schema.ts'

/**
 * The broker that forwarded a request, as the controller sees it. A blank field in the request asks for it. ListPartitionReassignments
 * carries it, because every release forwards that API, and it changes nothing.
 */
export const forwardingBrokerField = new PrivateField('ForwardingBroker', {
  principal: string('0+'),
  host: string('0+'),
  isSuperUser: bool('0+'),
})
