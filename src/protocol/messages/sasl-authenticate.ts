import { bytes, type Draft, int16, int64, type Message, message, string } from '../schema.ts'

export const saslAuthenticateRequest = message(
  'SaslAuthenticateRequest',
  36,
  { versions: '0-2', flexible: '2+' },
  {
    authBytes: bytes('0+'),
  },
)
export type SaslAuthenticateRequest = Message<typeof saslAuthenticateRequest>
export type SaslAuthenticateRequestDraft = Draft<typeof saslAuthenticateRequest>

export const saslAuthenticateResponse = message(
  'SaslAuthenticateResponse',
  36,
  { versions: '0-2', flexible: '2+' },
  {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    authBytes: bytes('0+'),
    sessionLifetimeMs: int64('1+', { default: 0, ignorable: true }),
  },
)
export type SaslAuthenticateResponse = Message<typeof saslAuthenticateResponse>
export type SaslAuthenticateResponseDraft = Draft<typeof saslAuthenticateResponse>
