import { PrivateField } from '../private-field.ts'
import { string, type Tagged } from '../schema.ts'

/** In the entries of Metadata and ListGroups responses: the queue of which the topic or group is a part. */
export const ownerQueueField = new PrivateField('OwnerQueue', { queue: string('0+') })

/** To be spread into a request, to ask for that field. */
export const ownerQueueQuery: Tagged = ownerQueueField.write({ queue: '' })
