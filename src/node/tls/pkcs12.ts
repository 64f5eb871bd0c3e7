import type { X509Certificate } from 'node:crypto'
import { type Asn1, bytesOf, childAt, childrenOf, decode, encode, FormatError, oidOf } from './der.ts'
import { decrypt, decryptKey, verifyMac } from './password-encryption.ts'
import { corruptKey, parseCertificate, parsePrivateKey, type StoreContents, type StoredKey, WrongPasswordError } from './store-contents.ts'

const plainContent = '1.2.840.113549.1.7.1'
const encryptedContent = '1.2.840.113549.1.7.6'
const keyBag = '1.2.840.113549.1.12.10.1.1'
const encryptedKeyBag = '1.2.840.113549.1.12.10.1.2'
const certificateBag = '1.2.840.113549.1.12.10.1.3'
/** The attribute that links a certificate to its private key. */
const localKeyId = '1.2.840.113549.1.9.21'
/** The attribute with which keytool marks a trustedCertEntry. */
const javaTrustedUsage = '2.16.840.1.113894.746875.1.1'

const sequenceByte = 0x30

export function isPkcs12(bytes: Buffer): boolean {
  // The second byte tells a long DER length or an indefinite BER length from text that starts with '0'.
  return bytes[0] === sequenceByte && (bytes[1] ?? 0) >= 0x80
}

/** Reads a PKCS #12 file (RFC 7292). As in Java, its integrity is not checked without a password. @throws WrongPasswordError, FormatError */
export function readPkcs12(bytes: Buffer, password: string | null): StoreContents {
  const file = decode(bytes)
  if (childrenOf(childAt(file, 0)).length > 0) throw new FormatError('it is a DER certificate or key; convert it to PEM')
  const content = bytesOf(childAt(file, 1, 1, 0))
  const [, , macData] = childrenOf(file)
  if (macData !== undefined && password !== null) verifyMac(macData, content, password)
  const keys: StoredKey[] = []
  const certificates: X509Certificate[] = []
  const trusted: X509Certificate[] = []
  for (const bag of childrenOf(decode(content)).flatMap((part) => bagsOf(part, password ?? ''))) {
    const type = oidOf(childAt(bag, 0))
    const value = childAt(bag, 1, 0)
    if (type === keyBag) keys.push(() => parsePrivateKey(encode(value)) ?? corruptKey())
    if (type === encryptedKeyBag) keys.push((keyPassword) => decryptKey(value, keyPassword))
    if (type !== certificateBag) continue
    const certificate = parseCertificate(bytesOf(childAt(value, 1, 0)))
    certificates.push(certificate)
    const attributes = childrenOf(childrenOf(bag)[2]).map((it) => oidOf(childAt(it, 0)))
    if (attributes.includes(javaTrustedUsage) || attributes.includes(localKeyId)) trusted.push(certificate)
  }
  // `openssl pkcs12 -export -nokeys` marks no certificate as trusted.
  return { keys, certificates, trusted: keys.length === 0 ? certificates : trusted }
}

function bagsOf(part: Asn1, password: string): readonly Asn1[] {
  const type = oidOf(childAt(part, 0))
  if (type === plainContent) return childrenOf(decode(bytesOf(childAt(part, 1, 0))))
  if (type !== encryptedContent) throw new FormatError(`it has content of the unsupported type ${type}`)
  const info = childAt(part, 1, 0, 1)
  const plain = decrypt(childAt(info, 1), bytesOf(childAt(info, 2)), password)
  try {
    return childrenOf(decode(plain))
  } catch {
    throw new WrongPasswordError()
  }
}
