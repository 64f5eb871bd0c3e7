import { PrivateField } from './private-field.ts'
import { bool } from './schema.ts'

/**
 * In a CreateTopics entry for an internal topic whose replication factor is not set. The entry asks for three replicas, which is all that
 * Kafka's controller sees, and Odradek's may lower them to the number of hosts. `isMinIsrDefault`: it then drops the entry's
 * `min.insync.replicas`.
 */
export const defaultReplicationField = new PrivateField('DefaultReplication', { isMinIsrDefault: bool('0+') })
