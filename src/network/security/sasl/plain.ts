/** SASL/PLAIN (RFC 4616). The messages for clients are those of Kafka's PlainSaslServer. */
import { createHash, timingSafeEqual } from 'node:crypto'
import { type ClientExchange, differentAuthorizationId, type LoginFailure, type ServerExchange, type ServerStep } from './mechanism.ts'

const invalidCredentials = 'Authentication failed: Invalid username or password'

/** `passwords` maps user names to passwords. */
export function plainServerExchange(passwords: ReadonlyMap<string, string>): ServerExchange {
  return { step: (token) => verify(passwords, token) }
}

export function plainClientExchange(username: string, password: string): ClientExchange {
  return { firstToken: Buffer.from(`\0${username}\0${password}`), step: () => ({ kind: 'success' }) }
}

function verify(passwords: ReadonlyMap<string, string>, token: Buffer): ServerStep {
  const fields = token.toString('utf8').split('\0', 4)
  const [authorizationId = '', user = '', password = ''] = fields
  if (fields.length !== 3) {
    // No field is logged, because the password may be in any of them.
    return failure(null, 'the token is not in the PLAIN format', `Invalid SASL/PLAIN response: expected 3 tokens, got ${fields.length}`)
  }
  if (user === '') return failure(null, 'the user name is empty', 'Authentication failed: username not specified')
  if (password === '') return failure(user, 'the password is empty', 'Authentication failed: password not specified')
  const expected = passwords.get(user)
  // An unknown user costs the same comparison, and digests hide the length of the password.
  const matches = timingSafeEqual(digest(password), digest(expected ?? ''))
  if (expected === undefined) return failure(user, 'the JAAS configuration has no such user', invalidCredentials)
  if (!matches) return failure(user, 'wrong password', invalidCredentials)
  if (authorizationId !== '' && authorizationId !== user) return differentAuthorizationId(user)
  return { kind: 'success', token: Buffer.alloc(0), user }
}

function failure(user: string | null, cause: string, clientMessage: string): LoginFailure {
  return { kind: 'failure', user, cause, clientMessage }
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
