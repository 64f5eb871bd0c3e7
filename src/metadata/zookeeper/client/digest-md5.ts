/** The client's side of SASL DIGEST-MD5 (RFC 2831), for authentication only. ZooKeeper uses no integrity or privacy layer. */
import { createHash, timingSafeEqual } from 'node:crypto'

export interface DigestClient {
  readonly username: string
  readonly password: string
  /** `service/host` */
  readonly uri: string
  /** Unpredictable, and used once. */
  readonly nonce: string
}

export interface DigestResponse {
  readonly token: Buffer
  /** Whether the server's final token proves that the server knows the password. */
  verify(serverToken: Buffer): boolean
}

/** RFC 2831, sections 2.1.1 and 2.1.3. */
const serverTokenBytesMax = 2_048
const nonceCount = '00000001'

/** Returns null unless the challenge is valid and offers UTF-8 and plain authentication, as every Java server does. */
export function respondToChallenge(challenge: Buffer, client: DigestClient): DigestResponse | null {
  const offer = directivesOf(challenge)
  const nonce = offer.get('nonce')
  const offersAuth = (offer.get('qop') ?? 'auth').split(',').some((it) => it.trim() === 'auth')
  if (nonce === undefined || !offersAuth || offer.get('algorithm') !== 'md5-sess' || offer.get('charset') !== 'utf-8') return null
  const realm = offer.get('realm') ?? ''
  const secret = md5(Buffer.concat([client.username, ':', realm, ':', client.password].map(credentialBytes)))
  const sessionKey = md5(Buffer.concat([secret, Buffer.from(`:${nonce}:${client.nonce}`)])).toString('hex')
  const proof = (method: string): string =>
    md5([sessionKey, nonce, nonceCount, client.nonce, 'auth', md5(`${method}:${client.uri}`).toString('hex')].join(':')).toString('hex')
  const quoted = Object.entries({ username: client.username, realm, nonce, cnonce: client.nonce, 'digest-uri': client.uri }).map(
    ([name, value]) => `${name}="${value.replace(/["\\]/g, '\\$&')}"`,
  )
  return {
    token: Buffer.from(['charset=utf-8', ...quoted, `nc=${nonceCount}`, 'qop=auth', `response=${proof('AUTHENTICATE')}`].join(',')),
    verify: (serverToken) => {
      const [given, expected] = [Buffer.from(directivesOf(serverToken).get('rspauth') ?? ''), Buffer.from(proof(''))]
      return given.length === expected.length && timingSafeEqual(given, expected)
    },
  }
}

/** Reads `name=value,name="value"` up to the first malformed directive. */
function directivesOf(token: Buffer): ReadonlyMap<string, string> {
  const text = token.length > serverTokenBytesMax ? '' : token.toString()
  const directives = new Map<string, string>()
  for (const [, name = '', quoted, bare = ''] of text.matchAll(/[\s,]*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,"]+))/gy))
    directives.set(name.toLowerCase(), quoted?.replace(/\\(.)/g, '$1') ?? bare)
  return directives
}

/** Text that fits ISO 8859-1 is hashed in that encoding (section 2.1.2.1). */
function credentialBytes(text: string): Buffer {
  return Buffer.from(text, /[\u0100-\uffff]/.test(text) ? 'utf8' : 'latin1')
}

function md5(data: Buffer | string): Buffer {
  return createHash('md5').update(data).digest()
}
