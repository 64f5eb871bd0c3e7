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

const iterationsPerStep = 512

const hashes = { 'SCRAM-SHA-256': { name: 'sha256', bytes: 32 }, 'SCRAM-SHA-512': { name: 'sha512', bytes: 64 } } as const

/** Takes milliseconds. Like Kafka's ScramFormatter, it uses the UTF-8 bytes of the password without SASLprep. */
export function deriveKeys(mechanism: ScramMechanism, password: string, salt: Buffer, iterations: number): ScramKeys {
  return keysOf(mechanism, saltPassword(mechanism, password, salt, iterations), salt, iterations)
}

/** `deriveKeys` for a thread that must not stall: it yields about once a millisecond. The loop is the function Hi of RFC 5802, section 2.2. */
export function* deriveKeysInSteps(
  mechanism: ScramMechanism,
  password: string,
  salt: Buffer,
  iterations: number,
): Generator<void, ScramKeys> {
  const { name, bytes } = hashes[mechanism]
  const key = Buffer.from(password)
  const saltedPassword = Buffer.alloc(bytes)
  let block: Buffer = Buffer.concat([salt, Buffer.of(0, 0, 0, 1)])
  for (let done = 0; done < iterations; done += 1) {
    if (done % iterationsPerStep === 0) yield
    block = createHmac(name, key).update(block).digest()
    for (let at = 0; at < bytes; at += 4) saltedPassword.writeInt32BE(saltedPassword.readInt32BE(at) ^ block.readInt32BE(at), at)
  }
  return keysOf(mechanism, saltedPassword, salt, iterations)
}

function keysOf(mechanism: ScramMechanism, saltedPassword: Buffer, salt: Buffer, iterations: number): ScramKeys {
  const clientKey = hmac(mechanism, saltedPassword, 'Client Key')
  return { salt, iterations, clientKey, storedKey: hash(mechanism, clientKey), serverKey: hmac(mechanism, saltedPassword, 'Server Key') }
}

export function saltPassword(mechanism: ScramMechanism, password: string, salt: Buffer, iterations: number): Buffer {
  const { name, bytes } = hashes[mechanism]
  return pbkdf2Sync(password, salt, iterations, bytes, name)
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
