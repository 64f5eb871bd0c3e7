import { createDecipheriv, createHash, createHmac, type KeyObject, pbkdf2Sync } from 'node:crypto'
import { type Asn1, bytesOf, childAt, childrenOf, FormatError, integerOf, oidOf, Tag, tagOf } from './der.ts'
import { rc2, util } from './forge.ts'
import { parsePrivateKey, WrongPasswordError } from './store-contents.ts'

// Password-based encryption and integrity checks of PKCS #5 (RFC 8018) and PKCS #12 (RFC 7292).

/** Java's limit. A corrupt count would otherwise block the thread for hours. */
const iterationsMax = 5_000_000

const pbes2 = '1.2.840.113549.1.5.13'
const pbmac1 = '1.2.840.113549.1.5.14'
const pbkdf2 = '1.2.840.113549.1.5.12'

type Digest = 'sha1' | 'sha256' | 'sha384' | 'sha512'

const digests: ReadonlyMap<string, Digest> = new Map([
  ['1.3.14.3.2.26', 'sha1'],
  ['2.16.840.1.101.3.4.2.1', 'sha256'],
  ['2.16.840.1.101.3.4.2.2', 'sha384'],
  ['2.16.840.1.101.3.4.2.3', 'sha512'],
])

const hmacDigests: ReadonlyMap<string, string> = new Map([
  ['1.2.840.113549.2.7', 'sha1'],
  ['1.2.840.113549.2.8', 'sha224'],
  ['1.2.840.113549.2.9', 'sha256'],
  ['1.2.840.113549.2.10', 'sha384'],
  ['1.2.840.113549.2.11', 'sha512'],
])

interface Cipher {
  readonly name: string
  readonly keyBytes: number
}

const pbes2Ciphers: ReadonlyMap<string, Cipher> = new Map([
  ['2.16.840.1.101.3.4.1.2', { name: 'aes-128-cbc', keyBytes: 16 }],
  ['2.16.840.1.101.3.4.1.22', { name: 'aes-192-cbc', keyBytes: 24 }],
  ['2.16.840.1.101.3.4.1.42', { name: 'aes-256-cbc', keyBytes: 32 }],
  ['1.2.840.113549.3.7', { name: 'des-ede3-cbc', keyBytes: 24 }],
])

const pkcs12Ciphers: ReadonlyMap<string, Cipher> = new Map([
  ['1.2.840.113549.1.12.1.3', { name: 'des-ede3-cbc', keyBytes: 24 }],
  ['1.2.840.113549.1.12.1.4', { name: 'des-ede-cbc', keyBytes: 16 }],
  ['1.2.840.113549.1.12.1.5', { name: 'rc2', keyBytes: 16 }],
  ['1.2.840.113549.1.12.1.6', { name: 'rc2', keyBytes: 5 }],
])
const pkcs12IvBytes = 8

/** The purposes of derived bytes (RFC 7292, appendix B.3). */
const Purpose = { key: 1, iv: 2, mac: 3 } as const

/** `algorithm` is an AlgorithmIdentifier. @throws WrongPasswordError, FormatError */
export function decrypt(algorithm: Asn1, encrypted: Buffer, password: string): Buffer {
  const parameters = childAt(algorithm, 1)
  if (oidOf(childAt(algorithm, 0)) === pbes2) {
    const cipher = lookUp(pbes2Ciphers, childAt(parameters, 1))
    const key = derivePbkdf2(childAt(parameters, 0), password, cipher.keyBytes)
    return decipher(cipher, key, bytesOf(childAt(parameters, 1, 1)), encrypted)
  }
  const cipher = lookUp(pkcs12Ciphers, algorithm)
  const derive = (purpose: number, bytes: number): Buffer =>
    derivePkcs12('sha1', password, childAt(parameters, 0), iterationsOf(childAt(parameters, 1)), purpose, bytes)
  return decipher(cipher, derive(Purpose.key, cipher.keyBytes), derive(Purpose.iv, pkcs12IvBytes), encrypted)
}

/** Decrypts an EncryptedPrivateKeyInfo. @throws WrongPasswordError, FormatError */
export function decryptKey(info: Asn1, password: string): KeyObject {
  // One wrong password in 256 yields valid padding.
  const key = parsePrivateKey(decrypt(childAt(info, 0), bytesOf(childAt(info, 1)), password))
  if (key === null) throw new WrongPasswordError()
  return key
}

/** Checks the MacData of a PKCS #12 file. @throws WrongPasswordError, FormatError */
export function verifyMac(macData: Asn1, content: Buffer, password: string): void {
  const algorithm = childAt(macData, 0, 0)
  const expected = bytesOf(childAt(macData, 0, 1))
  const [, , count] = childrenOf(macData)
  let hmac
  if (oidOf(childAt(algorithm, 0)) === pbmac1) {
    const derivation = childAt(algorithm, 1, 0)
    const key = derivePbkdf2(derivation, password, integerOf(childAt(derivation, 1, 2)))
    hmac = createHmac(lookUp(hmacDigests, childAt(algorithm, 1, 1)), key)
  } else {
    const digest = lookUp(digests, algorithm)
    const iterations = count === undefined ? 1 : iterationsOf(count)
    hmac = createHmac(digest, derivePkcs12(digest, password, childAt(macData, 1), iterations, Purpose.mac, expected.length))
  }
  if (!hmac.update(content).digest().equals(expected)) throw new WrongPasswordError()
}

function lookUp<T>(table: ReadonlyMap<string, T>, algorithm: Asn1): T {
  return table.get(oidOf(childAt(algorithm, 0))) ?? unsupported(algorithm)
}

function unsupported(algorithm: Asn1): never {
  throw new FormatError(`it is protected with the unsupported algorithm ${oidOf(childAt(algorithm, 0))}; export it again with AES`)
}

function iterationsOf(value: Asn1): number {
  const count = integerOf(value)
  if (count < 1 || count > iterationsMax) throw new FormatError(`its iteration count is not between 1 and ${iterationsMax}`)
  return count
}

function derivePbkdf2(algorithm: Asn1, password: string, bytes: number): Buffer {
  if (oidOf(childAt(algorithm, 0)) !== pbkdf2) unsupported(algorithm)
  const parameters = childAt(algorithm, 1)
  const hmac = childrenOf(parameters).find((it) => tagOf(it) === Tag.sequence)
  const digest = hmac === undefined ? 'sha1' : lookUp(hmacDigests, hmac)
  return pbkdf2Sync(password, bytesOf(childAt(parameters, 0)), iterationsOf(childAt(parameters, 1)), bytes, digest)
}

/** RFC 7292, appendix B.2. */
function derivePkcs12(digest: Digest, password: string, salt: Asn1, iterations: number, purpose: number, bytes: number): Buffer {
  const blockBytes = digest === 'sha1' || digest === 'sha256' ? 64 : 128
  const repeated = (it: Buffer): Buffer => (it.length === 0 ? it : Buffer.alloc(blockBytes * Math.ceil(it.length / blockBytes), it))
  const input = Buffer.concat([repeated(bytesOf(salt)), repeated(Buffer.from(`${password}\0`, 'utf16le').swap16())])
  let output: Buffer = Buffer.alloc(0)
  while (output.length < bytes) {
    let hash: Buffer = Buffer.concat([Buffer.alloc(blockBytes, purpose), input])
    for (let count = 0; count < iterations; count += 1) hash = createHash(digest).update(hash).digest()
    output = Buffer.concat([output, hash])
    // Adds the repeated hash and 1 to each block of the input, as big-endian numbers.
    for (let at = input.length - 1, sum = 0; at >= 0; at -= 1) {
      const inBlock = at % blockBytes
      sum = (inBlock === blockBytes - 1 ? 1 : sum >> 8) + input.readUInt8(at) + hash.readUInt8(inBlock % hash.length)
      input.writeUInt8(sum & 0xff, at)
    }
  }
  return output.subarray(0, bytes)
}

function decipher({ name }: Cipher, key: Buffer, iv: Buffer, encrypted: Buffer): Buffer {
  if (name === 'rc2') return decipherRc2(key, iv, encrypted)
  const cipher = createDecipheriv(name, key, iv)
  try {
    return Buffer.concat([cipher.update(encrypted), cipher.final()])
  } catch {
    throw new WrongPasswordError()
  }
}

/** OpenSSL 3 has RC2 only in its legacy provider, which Node.js does not load. */
function decipherRc2(key: Buffer, iv: Buffer, encrypted: Buffer): Buffer {
  const cipher = rc2.createDecryptionCipher(key.toString('latin1'), key.length * 8)
  cipher.start(iv.toString('latin1'))
  cipher.update(util.createBuffer(encrypted.toString('latin1')))
  if (!cipher.finish()) throw new WrongPasswordError()
  return Buffer.from(cipher.output.getBytes(), 'latin1')
}
