import { array, bool, type Draft, int16, int32, int64, int8, message, type Message, string, structs } from '../schema.ts'

export const writeTxnMarkersRequest = message(
  'WriteTxnMarkersRequest',
  27,
  { versions: '1-2', flexible: '1+' },
  {
    markers: structs('0+', {
      producerId: int64('0+'),
      producerEpoch: int16('0+'),
      transactionResult: bool('0+'),
      topics: structs('0+', {
        name: string('0+'),
        partitionIndexes: array('0+', 'int32'),
      }),
      coordinatorEpoch: int32('0+'),
      transactionVersion: int8('2+', { default: 0, ignorable: true }),
    }),
  },
)
export type WriteTxnMarkersRequest = Message<typeof writeTxnMarkersRequest>

export const writeTxnMarkersResponse = message(
  'WriteTxnMarkersResponse',
  27,
  { versions: '1-2', flexible: '1+' },
  {
    markers: structs('0+', {
      producerId: int64('0+'),
      topics: structs('0+', {
        name: string('0+'),
        partitions: structs('0+', {
          partitionIndex: int32('0+'),
          errorCode: int16('0+'),
        }),
      }),
    }),
  },
)
export type WriteTxnMarkersResponse = Message<typeof writeTxnMarkersResponse>
export type WriteTxnMarkersResponseDraft = Draft<typeof writeTxnMarkersResponse>
