// Odradek's own APIs for the unfinished records of share groups. See decision 0168.
import { array, bool, int16, int32, int64, message, string, structs } from '../schema.ts'

const firstVersion = { versions: '0', flexible: '0+' } as const

/** From a tool to the leader of the partitions. */
export const describeSharePartitionsRequest = message('DescribeSharePartitionsRequest', 20_088, firstVersion, {
  groupId: string('0+'),
  topics: structs('0+', { name: string('0+'), partitions: structs('0+', { partitionIndex: int32('0+') }) }),
})
export const describeSharePartitionsResponse = message('DescribeSharePartitionsResponse', 20_088, firstVersion, {
  throttleTimeMs: int32('0+'),
  topics: structs('0+', {
    name: string('0+'),
    partitions: structs('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      waiting: int64('0+'),
      delayed: int64('0+'),
      running: int64('0+'),
      archiving: int64('0+'),
      lost: int64('0+'),
      oldestTimestamp: int64('0+', { default: -1 }),
      isExact: bool('0+'),
    }),
  }),
})

/** From a partition leader to a group coordinator. */
export const listShareGroupTopicsRequest = message('ListShareGroupTopicsRequest', 20_089, firstVersion, {})
export const listShareGroupTopicsResponse = message('ListShareGroupTopicsResponse', 20_089, firstVersion, {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  /** The partitions of `__consumer_offsets` whose share groups are all listed. */
  coordinatedPartitions: array('0+', 'int32'),
  groups: structs('0+', { groupId: string('0+'), topicIds: array('0+', 'uuid') }),
})
