import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { FormatError } from './der.ts'

/** A password does not open the store, or a key in it. */
export class WrongPasswordError extends Error {
  override readonly name = 'WrongPasswordError'
}

/** A key store or trust store of any format. Keys stay encrypted, because a trust store is read without the key password. */
export interface StoreContents {
  readonly keys: readonly StoredKey[]
  /** The certificates of all keys and their issuers. */
  readonly certificates: readonly X509Certificate[]
  /** The certificates that the file trusts when it is used as a trust store. */
  readonly trusted: readonly X509Certificate[]
}

/** Decrypts a key. @throws WrongPasswordError, FormatError */
export type StoredKey = (password: string) => KeyObject

/** Accepts DER and PEM. @throws FormatError */
export function parseCertificate(bytes: Buffer): X509Certificate {
  try {
    return new X509Certificate(bytes)
  } catch {
    throw new FormatError('it contains a corrupt certificate')
  }
}

/** Parses an unencrypted PKCS #8 key. Returns null if the bytes are not one. */
export function parsePrivateKey(der: Buffer): KeyObject | null {
  try {
    return createPrivateKey({ key: der, format: 'der', type: 'pkcs8' })
  } catch {
    return null
  }
}

export function corruptKey(): never {
  throw new FormatError('it contains a corrupt or unsupported private key')
}
