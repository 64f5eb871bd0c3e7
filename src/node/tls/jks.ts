import { createHash, type KeyObject, type X509Certificate } from 'node:crypto'
import { bytesOf, childAt, decode, FormatError } from './der.ts'
import { corruptKey, parseCertificate, parsePrivateKey, type StoreContents, type StoredKey, WrongPasswordError } from './store-contents.ts'

const magic = 0xfeedfeed
const Entry = { privateKey: 1, trustedCertificate: 2 } as const
const sha1Bytes = 20
const timestampBytes = 8
/** The format hashes this constant between the password and the content. */
const integrityConstant = Buffer.from('Mighty Aphrodite')

export function isJks(bytes: Buffer): boolean {
  return bytes.length >= 4 && bytes.readUInt32BE(0) === magic
}

/**
 * Reads a Java KeyStore (sun.security.provider.JavaKeyStore). As in Java, its integrity is not checked without a password.
 * @throws WrongPasswordError, FormatError
 */
export function readJks(bytes: Buffer, password: string | null): StoreContents {
  let at = 0
  const take = (count: number): Buffer => {
    if (count > bytes.length - at) throw new FormatError('it is truncated or corrupt')
    return bytes.subarray(at, (at += count))
  }
  const uint32 = (): number => take(4).readUInt32BE()
  const skipString = (): void => void take(take(2).readUInt16BE())
  uint32()
  const version = uint32()
  const certificate = (): X509Certificate => {
    if (version >= 2) skipString()
    return parseCertificate(take(uint32()))
  }
  const keys: StoredKey[] = []
  const certificates: X509Certificate[] = []
  const trusted: X509Certificate[] = []
  for (let entries = uint32(); entries > 0; entries--) {
    const kind = uint32()
    skipString()
    take(timestampBytes)
    if (kind === Entry.trustedCertificate) trusted.push(certificate())
    else if (kind === Entry.privateKey) {
      const encrypted = take(uint32())
      keys.push((keyPassword) => decryptKey(encrypted, keyPassword))
      const chain: X509Certificate[] = []
      for (let count = uint32(); count > 0; count--) chain.push(certificate())
      certificates.push(...chain)
      trusted.push(...chain.slice(0, 1))
    } else throw new FormatError(`it has an entry of the unknown kind ${kind}`)
  }
  const content = bytes.subarray(0, at)
  const digest = take(sha1Bytes)
  if (password !== null && !sha1(password, integrityConstant, content).equals(digest)) throw new WrongPasswordError()
  return { keys, certificates: [...certificates, ...trusted], trusted }
}

/** The data is a salt, the key XORed with a chain of hashes, and a hash of the key (sun.security.provider.KeyProtector). */
function decryptKey(info: Buffer, password: string): KeyObject {
  const data = bytesOf(childAt(decode(info), 1))
  const key = Buffer.from(data.subarray(sha1Bytes, -sha1Bytes))
  let mask = data.subarray(0, sha1Bytes)
  for (const [at, byte] of key.entries()) {
    if (at % sha1Bytes === 0) mask = sha1(password, mask)
    key[at] = byte ^ mask.readUInt8(at % sha1Bytes)
  }
  if (!sha1(password, key).equals(data.subarray(-sha1Bytes))) throw new WrongPasswordError()
  return parsePrivateKey(key) ?? corruptKey()
}

function sha1(password: string, ...parts: readonly Buffer[]): Buffer {
  const hash = createHash('sha1').update(Buffer.from(password, 'utf16le').swap16())
  for (const part of parts) hash.update(part)
  return hash.digest()
}
