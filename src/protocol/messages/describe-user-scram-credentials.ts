import { type Draft, int16, int32, int8, type Message, message, string, structs } from '../schema.ts'

export const describeUserScramCredentialsRequest = message(
  'DescribeUserScramCredentialsRequest',
  50,
  { versions: '0', flexible: '0+' },
  {
    users: structs(
      '0+',
      {
        name: string('0+'),
      },
      { nullable: '0+' },
    ),
  },
)
export type DescribeUserScramCredentialsRequest = Message<typeof describeUserScramCredentialsRequest>
export type DescribeUserScramCredentialsRequestDraft = Draft<typeof describeUserScramCredentialsRequest>

export const describeUserScramCredentialsResponse = message(
  'DescribeUserScramCredentialsResponse',
  50,
  { versions: '0', flexible: '0+' },
  {
    throttleTimeMs: int32('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    results: structs('0+', {
      user: string('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+' }),
      credentialInfos: structs('0+', {
        mechanism: int8('0+'),
        iterations: int32('0+'),
      }),
    }),
  },
)
export type DescribeUserScramCredentialsResponse = Message<typeof describeUserScramCredentialsResponse>
export type DescribeUserScramCredentialsResponseDraft = Draft<typeof describeUserScramCredentialsResponse>
