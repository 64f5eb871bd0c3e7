/** The key derivation of SCRAM (RFC 5802, section 3). */
import { createHash, createHmac, pbkdf2Sync, timingSafeEqual } from 'node:crypto'

export type ScramMechanism = 'SCRAM-SHA-256' | 'SCRAM-SHA-512'

/** The server's record of a password. It is not sufficient to log in. */
export interface ScramCredential {
  readonly salt: Buffer
  readonly iterations: number
  readonly storedKey: Buffer
  readonly serverKey: Buffer
}

export interface ScramKeys extends ScramCredential {
  readonly clientKey: Buffer
}

/** The bounds of Kafka's ScramMechanism. */
export const iterationsMin = 4096
export const iterationsMax = 16384

const hashes = { 'SCRAM-SHA-256': { name: 'sha256', bytes: 32 }, 'SCRAM-SHA-512': { name: 'sha512', bytes: 64 } } as const

/** Takes milliseconds. Like Kafka's ScramFormatter, it uses the UTF-8 bytes of the password without SASLprep. */
export function deriveKeys(mechanism: ScramMechanism, password: string, salt: Buffer, iterations: number): ScramKeys {
  const { name, bytes } = hashes[mechanism]
  const saltedPassword = pbkdf2Sync(password, salt, iterations, bytes, name)
  const clientKey = hmac(mechanism, saltedPassword, 'Client Key')
  return { salt, iterations, clientKey, storedKey: hash(mechanism, clientKey), serverKey: hmac(mechanism, saltedPassword, 'Server Key') }
}

export function hmac(mechanism: ScramMechanism, key: Buffer | string, text: string): Buffer {
  return createHmac(hashes[mechanism].name, key).update(text).digest()
}

export function hash(mechanism: ScramMechanism, bytes: Buffer): Buffer {
  return createHash(hashes[mechanism].name).update(bytes).digest()
}

/** The result has the length of `a`. */
export function xor(a: Buffer, b: Buffer): Buffer {
  return Buffer.from(a.map((byte, at) => byte ^ (b[at] ?? 0)))
}

/** Compares in constant time. The length of a key is not secret. */
export function keysMatch(a: Buffer, b: Buffer): boolean {
  return a.length === b.length && timingSafeEqual(a, b)
}
