import { int16, int32, int64, message } from '../schema.ts'

export const allocateProducerIdsRequest = message(
  'AllocateProducerIdsRequest',
  67,
  { versions: '0', flexible: '0+' },
  {
    brokerId: int32('0+'),
    brokerEpoch: int64('0+', { default: -1 }),
  },
)

export const allocateProducerIdsResponse = message(
  'AllocateProducerIdsResponse',
  67,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    producerIdStart: int64('0+'),
    producerIdLen: int32('0+'),
  },
)
