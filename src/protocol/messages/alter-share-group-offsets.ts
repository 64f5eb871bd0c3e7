import { int16, int32, int64, message, string, structs, uuid } from '../schema.ts'

export const alterShareGroupOffsetsRequest = message(
  'AlterShareGroupOffsetsRequest',
  91,
  { versions: '0', flexible: '0+' },
  {
    groupId: string('0+'),
    topics: structs('0+', {
      topicName: string('0+'),
      partitions: structs('0+', {
        partitionIndex: int32('0+'),
        startOffset: int64('0+'),
      }),
    }),
  },
)

export const alterShareGroupOffsetsResponse = message(
  'AlterShareGroupOffsetsResponse',
  91,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
    responses: structs('0+', {
      topicName: string('0+'),
      topicId: uuid('0+'),
      partitions: structs('0+', {
        partitionIndex: int32('0+'),
        errorCode: int16('0+'),
        errorMessage: string('0+', { nullable: '0+', default: null }),
      }),
    }),
  },
)
