import { PrivateField } from './private-field.ts'
import { int32, type Message, structs, uuid } from './schema.ts'

/** In a BrokerHeartbeat request: recently written partitions that still have an inactive broker in their ISR (decision 0022). */
export const busyPartitionsField = new PrivateField('BusyPartitions', {
  partitions: structs('0+', { topicId: uuid('0+'), partition: int32('0+') }),
})
export type BusyPartitions = Message<typeof busyPartitionsField.schema>['partitions']
