// Encrypts the objects and the manifest of a backup, and authenticates the manifest's header. See docs/internals/backup-format.md.
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import { freeMemory } from '../../base/free-memory.ts'
import type { Entropy } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { decrypt, deriveKey, encrypt, type Encrypted } from '../../network/security/passphrase-encryption.ts'
import { hiddenNameOf } from './hidden-names.ts'

const saltBytes = 24
const tagBytes = 16
/** Encryption adds this to each piece. */
export const cipherOverheadBytes = saltBytes + tagBytes
/** Longer than a key that 0.6.0 derived from the passphrase, so the two stay distinct after wrapping. */
const randomKeyBytes = 64
/** The passphrase encrypts the users too. Without this prefix, a known list of users, such as an empty one, could pass as a key. */
const keyLabel = Buffer.from('odradek-backup key ')
/** Each object has its own key, so the nonce is constant, and GCM's limits for one key do not limit a series. */
const nonce = Buffer.alloc(12)

/** Identifies the key of a backup's records. The strings are Base64. */
export interface Encryption {
  readonly salt: string
  readonly check: string
  /** The key, encrypted with the passphrase. Without it, the key is derived from the passphrase and `salt`, as in 0.6.0. */
  readonly wrappedKey?: Encrypted | undefined
  /** The file's header has a MAC. 0.6.0 writes none. */
  readonly hasMac?: boolean | undefined
}

interface OffsetRange {
  readonly baseOffset: Offset
  readonly nextOffset: Offset
}

/** The place of encrypted bytes, so that they cannot pass as others: the offsets of a piece, or a part of a manifest. */
type Place = OffsetRange | 'header' | 'content'

export class RecordCipher {
  readonly encryption: Encryption
  /** A closure, so that the key cannot appear in a printed plan. */
  private readonly key: () => Buffer

  private constructor(key: Buffer, salt: string, wrappedKey?: Encrypted) {
    this.key = () => key
    const check = this.derive('check', Buffer.from(salt, 'base64')).toString('base64')
    this.encryption = { salt, check, ...(wrappedKey && { wrappedKey }), hasMac: true }
  }

  static create(passphrase: string, entropy: Entropy): RecordCipher {
    const salt = drawBytes(entropy, saltBytes).toString('base64')
    return new RecordCipher(drawBytes(entropy, randomKeyBytes), salt).wrappedWith(passphrase, entropy)
  }

  /** Null without encryption, and if the passphrase is missing or wrong. */
  static open(passphrase: string | undefined, encryption: Encryption | undefined): RecordCipher | null {
    if (!passphrase || encryption === undefined) return null
    const { salt, check, wrappedKey } = encryption
    const key = wrappedKey ? unwrap(wrappedKey, passphrase) : deriveKey(passphrase, Buffer.from(salt, 'base64'))
    const cipher = key && new RecordCipher(key, salt, wrappedKey)
    return cipher?.encryption.check === check ? cipher : null
  }

  wrappedWith(passphrase: string, entropy: Entropy): RecordCipher {
    const labeled = Buffer.concat([keyLabel, this.key()])
    const wrappedKey = encrypt(labeled, passphrase, drawBytes(entropy, saltBytes), drawBytes(entropy, nonce.length))
    return new RecordCipher(this.key(), this.encryption.salt, wrappedKey)
  }

  /** Covers the kind of file, so that a checkpoint cannot pass as a backup. */
  macOf(kind: 'manifest' | 'checkpoint', header: string): string {
    return this.derive('header', Buffer.from(`${kind} ${header}`)).toString('hex')
  }

  /** False only for a file that 0.6.0 can have written. */
  needsMac({ hasMac, wrappedKey }: Encryption): boolean {
    return hasMac === true || wrappedKey !== undefined || this.key().length === randomKeyBytes
  }

  hideName(name: string): string {
    return hiddenNameOf(this.derive('name', Buffer.from(name)))
  }

  encrypt(plain: Buffer, place: Place, entropy: Entropy): Buffer {
    const salt = drawBytes(entropy, saltBytes)
    const cipher = createCipheriv('aes-256-gcm', this.derive('object', salt), nonce).setAAD(associatedData(place))
    const data = cipher.update(plain)
    const stored = Buffer.concat([salt, data, cipher.final(), cipher.getAuthTag()])
    freeMemory(data)
    return stored
  }

  /** Null if the object was changed, or has another key or place. */
  decrypt(stored: Buffer, place: Place): Buffer | null {
    if (stored.length < saltBytes + tagBytes) return null
    const decipher = this.decipherOf(stored).setAAD(associatedData(place)).setAuthTag(stored.subarray(-tagBytes))
    const plain = decipher.update(stored.subarray(saltBytes, -tagBytes))
    try {
      decipher.final()
      return plain
    } catch {
      return null
    }
  }

  private derive(label: 'check' | 'object' | 'header' | 'name', bytes: Buffer): Buffer {
    return createHmac('sha256', this.key()).update(label).update(bytes).digest()
  }

  private decipherOf(stored: Buffer) {
    return createDecipheriv('aes-256-gcm', this.derive('object', stored.subarray(0, saltBytes)), nonce, { authTagLength: tagBytes })
  }
}

function unwrap(wrappedKey: Encrypted, passphrase: string): Buffer | null {
  const labeled = decrypt(wrappedKey, passphrase)
  return labeled?.indexOf(keyLabel) === 0 ? labeled.subarray(keyLabel.length) : null
}

function associatedData(place: Place): Buffer {
  return Buffer.from(typeof place === 'string' ? place : `${place.baseOffset} ${place.nextOffset}`)
}

function drawBytes(entropy: Entropy, length: number): Buffer {
  const bytes = Buffer.alloc(length)
  for (let at = 0; at < length; at += 4) bytes.writeUInt32BE(entropy.uint32(), at)
  return bytes
}
