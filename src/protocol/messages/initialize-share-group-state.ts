import { int16, int32, int64, message, string, structs, uuid } from '../schema.ts'

export const initializeShareGroupStateRequest = message(
  'InitializeShareGroupStateRequest',
  83,
  { versions: '0', flexible: '0+' },
  {
    groupId: string('0+'),
    topics: structs('0+', {
      topicId: uuid('0+'),
      partitions: structs('0+', {
        partition: int32('0+'),
        stateEpoch: int32('0+'),
        startOffset: int64('0+'),
      }),
    }),
  },
)

export const initializeShareGroupStateResponse = message(
  'InitializeShareGroupStateResponse',
  83,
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
