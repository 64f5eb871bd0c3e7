import { bytes, type Draft, int16, int32, int64, type Message, message } from '../schema.ts'

export const renewDelegationTokenRequest = message(
  'RenewDelegationTokenRequest',
  39,
  { versions: '1-2', flexible: '2+' },
  {
    hmac: bytes('0+'),
    renewPeriodMs: int64('0+'),
  },
)
export type RenewDelegationTokenRequest = Message<typeof renewDelegationTokenRequest>
export type RenewDelegationTokenRequestDraft = Draft<typeof renewDelegationTokenRequest>

export const renewDelegationTokenResponse = message(
  'RenewDelegationTokenResponse',
  39,
  { versions: '1-2', flexible: '2+' },
  {
    errorCode: int16('0+'),
    expiryTimestampMs: int64('0+'),
    throttleTimeMs: int32('0+'),
  },
)
export type RenewDelegationTokenResponse = Message<typeof renewDelegationTokenResponse>
export type RenewDelegationTokenResponseDraft = Draft<typeof renewDelegationTokenResponse>
