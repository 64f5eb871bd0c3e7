import { int16, int32, int64, int8, message, string, structs, uuid } from '../schema.ts'

export const writeShareGroupStateRequest = message(
  'WriteShareGroupStateRequest',
  85,
  { versions: '0-1', flexible: '0+' },
  {
    groupId: string('0+'),
    topics: structs('0+', {
      topicId: uuid('0+'),
      partitions: structs('0+', {
        partition: int32('0+'),
        stateEpoch: int32('0+'),
        leaderEpoch: int32('0+'),
        startOffset: int64('0+'),
        deliveryCompleteCount: int32('1+', { default: -1, ignorable: true }),
        stateBatches: structs('0+', {
          firstOffset: int64('0+'),
          lastOffset: int64('0+'),
          deliveryState: int8('0+'),
          deliveryCount: int16('0+'),
        }),
      }),
    }),
  },
)

export const writeShareGroupStateResponse = message(
  'WriteShareGroupStateResponse',
  85,
  { versions: '0-1', flexible: '0+' },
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
