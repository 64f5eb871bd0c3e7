// The tagged fields of automatic replica repair (decision 0080).
import { PrivateField } from './private-field.ts'
import { array, bool, int32, int64, type Message, string, structs, uuid } from './schema.ts'

/** In a BrokerHeartbeat response: the controller asks for a storage report with the next heartbeat. */
export const storageRequestField = new PrivateField('StorageRequest', {})

/** In a BrokerHeartbeat request: the online log directories, and the size of each replica. */
export const storageReportField = new PrivateField('StorageReport', {
  directories: structs('0+', {
    totalBytes: int64('0+'),
    freeBytes: int64('0+'),
    /** Neither cordoned nor full. */
    takesReplicas: bool('0+'),
    replicas: structs('0+', { topicId: uuid('0+'), partition: int32('0+'), bytes: int64('0+'), isInSync: bool('0+') }),
  }),
})
export type StorageReport = Message<typeof storageReportField.schema>

/** In a ListPartitionReassignments response, unless repair and balancing are both off. It names no topics, which need their own ACLs. */
export const repairStatusField = new PrivateField('RepairStatus', {
  isEnabled: bool('0+'),
  /** The repairs that cannot proceed, by reason. */
  blocked: structs('0+', { reason: string('0+'), message: string('0+'), partitions: int32('0+'), brokers: array('0+', 'int32') }),
})
export type BlockedRepair = Message<typeof repairStatusField.schema>['blocked'][number]
