import type { ClientExchange, ClientStep } from './mechanism.ts'
import {
  deriveKeys,
  deriveKeysInSteps,
  hmac,
  iterationsMax,
  iterationsMin,
  keysMatch,
  type ScramKeys,
  type ScramMechanism,
  xor,
} from './scram-keys.ts'
import { escapeName, parseServerFinal, parseServerFirst } from './scram-messages.ts'

/** No channel binding and no authorization id. */
const gs2Header = 'n,,'

/** The client side of SCRAM for one user. It keeps the keys of the latest salt, so only the first login runs PBKDF2. */
export class ScramClient {
  private readonly mechanism: ScramMechanism
  private readonly username: string
  private readonly password: string
  private keys: ScramKeys | null = null

  constructor(mechanism: ScramMechanism, username: string, password: string) {
    this.mechanism = mechanism
    this.username = username
    this.password = password
  }

  /** `nonce` must be unpredictable, printable ASCII without commas. */
  exchange(nonce: string): ClientExchange {
    const bare = `n=${escapeName(this.username)},r=${nonce}`
    let serverSignature: Buffer | null = null
    const onServerFirst = (message: string): ClientStep => {
      const first = parseServerFirst(message)
      if (first === null) return failure('the first SCRAM message of the server is malformed')
      if (!first.nonce.startsWith(nonce) || first.nonce === nonce) return failure("the server's SCRAM nonce does not extend the client's")
      if (first.iterations < iterationsMin || first.iterations > iterationsMax)
        return failure(`the server requests ${first.iterations} SCRAM iterations, outside ${iterationsMin} to ${iterationsMax}`)
      const keys = this.keysFor(first.salt, first.iterations)
      const withoutProof = `c=${Buffer.from(gs2Header).toString('base64')},r=${first.nonce}`
      const authMessage = `${bare},${message},${withoutProof}`
      const proof = xor(keys.clientKey, hmac(this.mechanism, keys.storedKey, authMessage))
      serverSignature = hmac(this.mechanism, keys.serverKey, authMessage)
      return { kind: 'token', token: Buffer.from(`${withoutProof},p=${proof.toString('base64')}`) }
    }
    return {
      firstToken: Buffer.from(gs2Header + bare),
      step: (token) => (serverSignature === null ? onServerFirst(token.toString()) : onServerFinal(token.toString(), serverSignature)),
    }
  }

  /** Derives in short steps the keys that the exchange would derive at once for this token of the server, if any. */
  *prepareKeys(token: Buffer): Generator<void, void> {
    const first = parseServerFirst(token.toString())
    if (first === null || first.iterations < iterationsMin || first.iterations > iterationsMax) return
    if (this.keys?.iterations !== first.iterations || !this.keys.salt.equals(first.salt))
      this.keys = yield* deriveKeysInSteps(this.mechanism, this.password, first.salt, first.iterations)
  }

  private keysFor(salt: Buffer, iterations: number): ScramKeys {
    if (this.keys?.iterations !== iterations || !this.keys.salt.equals(salt))
      this.keys = deriveKeys(this.mechanism, this.password, salt, iterations)
    return this.keys
  }
}

function onServerFinal(message: string, expected: Buffer): ClientStep {
  const signature = parseServerFinal(message)
  if (signature !== null && keysMatch(signature, expected)) return { kind: 'success' }
  return failure('the server did not prove that it has the SCRAM credential of this user')
}

function failure(message: string): ClientStep {
  return { kind: 'failure', message }
}
