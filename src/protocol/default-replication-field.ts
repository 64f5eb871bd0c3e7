import { PrivateField } from './private-field.ts'
import { bool, string } from './schema.ts'

/**
 * In a CreateTopics entry for an internal topic whose replication factor is not set. The entry asks for three replicas, which is all that
 * Kafka's controller sees, and Odradek's may lower them to the number of hosts. `isMinIsrDefault`: it then drops the entry's
 * `min.insync.replicas`.
 */
export const defaultReplicationField = new PrivateField('DefaultReplication', { isMinIsrDefault: bool('0+') })

/**
 * In a new topic whose replication factor Odradek has computed, so that it is no user's choice. The topic grows with the cluster if the
 * topic `copiedFrom` does, or if there is no such topic.
 */
export const derivedReplicationField = new PrivateField('DerivedReplication', { copiedFrom: string('0+') })

/** For a factor that only the number of hosts has limited. */
export const limitedByHosts = derivedReplicationField.write({ copiedFrom: '' })
