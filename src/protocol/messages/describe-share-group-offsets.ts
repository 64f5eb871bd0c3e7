import { array, int16, int32, int64, message, type Message, string, structs, uuid } from '../schema.ts'

export const describeShareGroupOffsetsRequest = message(
  'DescribeShareGroupOffsetsRequest',
  90,
  { versions: '0-1', flexible: '0+' },
  {
    groups: structs('0+', {
      groupId: string('0+'),
      topics: structs(
        '0+',
        {
          topicName: string('0+'),
          partitions: array('0+', 'int32'),
        },
        { nullable: '0+' },
      ),
    }),
  },
)

export const describeShareGroupOffsetsResponse = message(
  'DescribeShareGroupOffsetsResponse',
  90,
  { versions: '0-1', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    groups: structs('0+', {
      groupId: string('0+'),
      topics: structs('0+', {
        topicName: string('0+'),
        topicId: uuid('0+'),
        partitions: structs('0+', {
          partitionIndex: int32('0+'),
          startOffset: int64('0+'),
          leaderEpoch: int32('0+'),
          lag: int64('1+', { default: -1, ignorable: true }),
          errorCode: int16('0+'),
          errorMessage: string('0+', { nullable: '0+', default: null }),
        }),
      }),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
    }),
  },
)
export type DescribeShareGroupOffsetsResponse = Message<typeof describeShareGroupOffsetsResponse>
