import { int16, int32, message, string, structs, uuid } from '../schema.ts'

export const deleteShareGroupStateRequest = message(
  'DeleteShareGroupStateRequest',
  86,
  { versions: '0', flexible: '0+' },
  {
    groupId: string('0+'),
    topics: structs('0+', {
      topicId: uuid('0+'),
      partitions: structs('0+', {
        partition: int32('0+'),
      }),
    }),
  },
)

export const deleteShareGroupStateResponse = message(
  'DeleteShareGroupStateResponse',
  86,
  { versions: '0', flexible: '0+' },
  {
    results: structs('0+', {
      topicId: uuid('0+'),
      partitions: structs('0+', {
        partition: int32('0+'),
        errorCode: int16('0+'),
        errorMessage: string('0+', { nullable: '0+', default: null }),
      }),
    }),
  },
)
