// AES-256-GCM with a key from scrypt. The parameters are part of the backup format.
import { createCipheriv, createDecipheriv, createHmac, scryptSync } from 'node:crypto'

/** A derivation needs 32 MiB. */
const scryptOptions = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * 2 ** 20 }
const keyBytes = 32
const cipherOptions = { authTagLength: 16 }
/** A command checks a key before it uses it, and has one for the records and one for the users. */
const recentKeys = new Map<string, Buffer>()
const recentKeysMax = 8

/** All fields are Base64. */
export interface Encrypted {
  readonly salt: string
  readonly nonce: string
  readonly tag: string
  readonly data: string
}

export function deriveKey(passphrase: string, salt: Buffer): Buffer {
  const name = `${salt.toString('hex')} ${createHmac('sha256', salt).update(passphrase).digest('hex')}`
  const key = recentKeys.get(name) ?? scryptSync(passphrase, salt, keyBytes, scryptOptions)
  if (recentKeys.size === recentKeysMax) recentKeys.clear()
  recentKeys.set(name, key)
  return key
}

/** `salt` and `nonce` must be random. */
export function encrypt(plain: Buffer, passphrase: string, salt: Buffer, nonce: Buffer): Encrypted {
  const cipher = createCipheriv('aes-256-gcm', deriveKey(passphrase, salt), nonce, cipherOptions)
  const data = Buffer.concat([cipher.update(plain), cipher.final()]).toString('base64')
  return { salt: salt.toString('base64'), nonce: nonce.toString('base64'), tag: cipher.getAuthTag().toString('base64'), data }
}

/** Null if the passphrase is wrong or a field was changed. */
export function decrypt({ salt, nonce, tag, data }: Encrypted, passphrase: string): Buffer | null {
  const key = deriveKey(passphrase, Buffer.from(salt, 'base64'))
  try {
    const decipher = createDecipheriv('aes-256-gcm', key, Buffer.from(nonce, 'base64'), cipherOptions)
    decipher.setAuthTag(Buffer.from(tag, 'base64'))
    return Buffer.concat([decipher.update(data, 'base64'), decipher.final()])
  } catch {
    return null
  }
}
