import { bytes, type Draft, int16, int32, int8, message, string, structs } from '../schema.ts'

export const alterUserScramCredentialsRequest = message(
  'AlterUserScramCredentialsRequest',
  51,
  { versions: '0', flexible: '0+' },
  {
    deletions: structs('0+', {
      name: string('0+'),
      mechanism: int8('0+'),
    }),
    upsertions: structs('0+', {
      name: string('0+'),
      mechanism: int8('0+'),
      iterations: int32('0+'),
      salt: bytes('0+'),
      saltedPassword: bytes('0+'),
    }),
  },
)
export type AlterUserScramCredentialsRequestDraft = Draft<typeof alterUserScramCredentialsRequest>

export const alterUserScramCredentialsResponse = message(
  'AlterUserScramCredentialsResponse',
  51,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    results: structs('0+', {
      user: string('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+' }),
    }),
  },
)
