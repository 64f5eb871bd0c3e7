import { PrivateField } from './private-field.ts'
import { array, bool, uint32 } from './schema.ts'

/** The fields that distinguish two clusters with the same cluster id, for nodes without a position in the timeline (decision 0077). */

/** In a BrokerRegistration request: topics in the broker's log directories, and whether its operator accepts metadata that lacks them. */
export const storedTopicsField = new PrivateField('StoredTopics', { topicIds: array('0+', 'uuid'), acceptsLoss: bool('0+') })

/** In a Fetch request for the metadata log: the checksum of the replica's batch at offset 0, which covers the time of the first election. */
export const firstBatchField = new PrivateField('FirstBatch', { crc: uint32('0+') })

/** In a Fetch request for the metadata log: the checksum of the replica's last batch. */
export const lastBatchField = new PrivateField('LastBatch', { crc: uint32('0+') })
