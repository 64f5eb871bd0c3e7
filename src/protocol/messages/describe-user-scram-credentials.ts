import { int16, int32, int8, message, string, structs } from '../schema.ts'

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
