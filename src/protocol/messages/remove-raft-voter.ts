import { int16, int32, message, string, uuid } from '../schema.ts'

export const removeRaftVoterRequest = message(
  'RemoveRaftVoterRequest',
  81,
  { versions: '0', flexible: '0+' },
  {
    clusterId: string('0+', { nullable: '0+' }),
    voterId: int32('0+'),
    voterDirectoryId: uuid('0+'),
  },
)

export const removeRaftVoterResponse = message(
  'RemoveRaftVoterResponse',
  81,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', ignorable: true }),
  },
)
