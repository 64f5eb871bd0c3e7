import { array, type Draft, int16, type Message, message, string } from '../schema.ts'

export const saslHandshakeRequest = message(
  'SaslHandshakeRequest',
  17,
  { versions: '0-1', flexible: 'none' },
  {
    mechanism: string('0+'),
  },
)
export type SaslHandshakeRequest = Message<typeof saslHandshakeRequest>
export type SaslHandshakeRequestDraft = Draft<typeof saslHandshakeRequest>

export const saslHandshakeResponse = message(
  'SaslHandshakeResponse',
  17,
  { versions: '0-1', flexible: 'none' },
  {
    errorCode: int16('0+'),
    mechanisms: array('0+', 'string'),
  },
)
export type SaslHandshakeResponse = Message<typeof saslHandshakeResponse>
export type SaslHandshakeResponseDraft = Draft<typeof saslHandshakeResponse>
