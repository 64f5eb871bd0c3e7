import { bytes, int16, int32, int64, message, string, structs } from '../schema.ts'

export const describeDelegationTokenRequest = message(
  'DescribeDelegationTokenRequest',
  41,
  { versions: '1-3', flexible: '2+' },
  {
    owners: structs(
      '0+',
      {
        principalType: string('0+'),
        principalName: string('0+'),
      },
      { nullable: '0+' },
    ),
  },
)

export const describeDelegationTokenResponse = message(
  'DescribeDelegationTokenResponse',
  41,
  { versions: '1-3', flexible: '2+' },
  {
    errorCode: int16('0+'),
    tokens: structs('0+', {
      principalType: string('0+'),
      principalName: string('0+'),
      tokenRequesterPrincipalType: string('3+'),
      tokenRequesterPrincipalName: string('3+'),
      issueTimestamp: int64('0+'),
      expiryTimestamp: int64('0+'),
      maxTimestamp: int64('0+'),
      tokenId: string('0+'),
      hmac: bytes('0+'),
      renewers: structs('0+', {
        principalType: string('0+'),
        principalName: string('0+'),
      }),
    }),
    throttleTimeMs: int32('0+'),
  },
)
