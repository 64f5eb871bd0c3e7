// Decides whether a backup run encrypts its records, and with which key (decision 0174). Pure.
//
// Promise: a run with a passphrase stores readable records only with --no-encrypt. A run without one stores them in an encrypted location only
// if --no-encrypt asked for that, in this run or earlier in its series. The run's passphrase opens the key that it uses, and a passphrase that
// does not open the previous backup is refused without --new-passphrase. This holds through interrupted runs, several series in one location,
// and stored backups without a key.
//
// Beyond the promise:
// - Headers are not authenticated. A forged one can make a run without a passphrase store readable records, but only by denying every key or
//   by claiming the exemption, of which each run warns.
// - If every manifest with a key is corrupt or of a newer format, no passphrase can be checked. The run warns of each, and creates a key.
//   If a manifest may become readable again, passphrase.ts refuses the run instead.
//
// A *series* is the backups of one cluster and one selection of topics. The passphrase also encrypts a backup's SCRAM *users*.
//
// There are two steps, because the first names the manifests that the second needs: `chooseStorage` uses only headers, and `chooseKey` the
// previous backup.
import { assert } from '../../base/assert.ts'

/** A header does not show whether a backup has users, so this limits the manifests that are read to find some. */
export const candidatesMax = 3

/** The header of a backup, or of the checkpoint of an unfinished run. */
export interface Header {
  /** Ids sort by age. */
  readonly id: string
  readonly kind: 'manifest' | 'checkpoint'
  /** It belongs to the run's series. */
  readonly isOwn: boolean
  /** Present if the records are encrypted. */
  readonly keyId?: string | undefined
  /** --no-encrypt has exempted the series. */
  readonly isPlainByChoice?: boolean | undefined
}

export interface StorageFacts {
  /** The backups of each series are in order, from the oldest. */
  readonly headers: readonly Header[]
  /** True for --encrypt, false for --no-encrypt, and undefined without either. */
  readonly encrypts: boolean | undefined
  readonly hasPassphrase: boolean
}

/** `encryptedId` is the newest file with a key, which makes the location an encrypted one. */
export type Storage =
  /** No records in the location are encrypted, and the run has no passphrase or has --no-encrypt. */
  | { readonly kind: 'plain-location' }
  /** --no-encrypt has exempted the series from the location's encryption. The run warns. */
  | { readonly kind: 'plain-by-choice' }
  | { readonly kind: 'encrypted' }
  /** The series' previous backup has readable records. The run warns, because it copies them again and leaves the readable ones. */
  | { readonly kind: 'newly-encrypted' }
  /** Refused: --encrypt has no passphrase. */
  | { readonly kind: 'flag-needs-passphrase' }
  /** Refused: the location is encrypted, and the run has no passphrase. */
  | { readonly kind: 'location-needs-passphrase'; readonly encryptedId: string }

export function chooseStorage(facts: StorageFacts): Storage {
  const storage = storageOf(facts)
  assertMayBePlain(facts, storage)
  return storage
}

function storageOf({ headers, encrypts, hasPassphrase }: StorageFacts): Storage {
  const previous = ownBackups(headers).at(-1)
  if (hasPassphrase && encrypts !== false) {
    const wasPlain = previous !== undefined && previous.keyId === undefined
    return { kind: wasPlain ? 'newly-encrypted' : 'encrypted' }
  }
  if (encrypts === true) return { kind: 'flag-needs-passphrase' }
  // The exemption outlasts the last encrypted backup, so that the series' timer still runs when another series encrypts again.
  if (previous?.isPlainByChoice === true) return { kind: 'plain-by-choice' }
  const encryptedId = withKeys(headers).at(-1)?.id
  if (encryptedId === undefined) return { kind: 'plain-location' }
  return encrypts === false ? { kind: 'plain-by-choice' } : { kind: 'location-needs-passphrase', encryptedId }
}

export function assertMayBePlain({ headers, encrypts, hasPassphrase }: StorageFacts, storage: Storage): void {
  if (storage.kind !== 'plain-location' && storage.kind !== 'plain-by-choice') return
  assert(encrypts !== true, 'a run with --encrypt stores no readable records')
  if (encrypts === false) return
  assert(!hasPassphrase, 'a run with a passphrase stores readable records only with --no-encrypt')
  if (headers.every((it) => it.keyId === undefined)) return
  const isExempted = headers.some((it) => it.isOwn && it.isPlainByChoice === true)
  assert(isExempted, 'only an exempted series stays plain in an encrypted location')
}

/**
 * The files that may serve as the previous backup, against which the passphrase is checked. The last readable one with a key or with
 * encrypted users counts.
 */
export function previousCandidates(headers: readonly Header[], encrypts: boolean): Header[] {
  const own = ownBackups(headers)
  const keyed = withKeys(headers)
  // The passphrase encrypts the users too, so a change matters even without a key.
  if (!encrypts || keyed.length === 0) return own.slice(-candidatesMax)
  // A series keeps its key. Any other takes the location's newest. A checkpoint does not count as the series' own here, because an
  // interrupted change of the passphrase has changed nothing yet.
  return [...keyed.filter((it) => !own.includes(it)), ...own.filter((it) => keyed.includes(it))]
}

/** Without a previous backup, there is nothing to decide: the run creates a key. */
export interface KeyFacts {
  /** Otherwise the previous backup has only encrypted users. */
  readonly previousHasKey: boolean
  /** The passphrase that opens the previous backup. */
  readonly opensWith: 'passphrase' | 'old-passphrase' | 'neither'
  /** --new-passphrase */
  readonly isNewPassphrase: boolean
  /** --old-passphrase-file */
  readonly hasOldPassphrase: boolean
}

export type KeyChoice =
  /** There is no key to continue. The run creates one. */
  | 'first-key'
  /** The passphrase opens the previous key. */
  | 'same-key'
  /** The previous key is wrapped with the new passphrase. That saves a full copy, and revokes nothing. */
  | 'rewrapped-key'
  /** The series gets another key, so that the old passphrase opens no later backup. See `successorCandidates`. */
  | 'replaced-key'
  /** Refused: a typing error must not split a series between two passphrases. */
  | 'wrong-passphrase'
  /** Refused: the old passphrase does not open the key that it should keep. */
  | 'wrong-old-passphrase'

export function chooseKey({ previousHasKey, opensWith, isNewPassphrase, hasOldPassphrase }: KeyFacts): KeyChoice {
  if (opensWith === 'passphrase') return previousHasKey ? 'same-key' : 'first-key'
  if (!isNewPassphrase) return 'wrong-passphrase'
  if (!previousHasKey) return 'first-key'
  if (opensWith === 'old-passphrase') return 'rewrapped-key'
  return hasOldPassphrase ? 'wrong-old-passphrase' : 'replaced-key'
}

/**
 * For `replaced-key`: the files that may have the new key already, from an interrupted run or from another series. The run takes the key of
 * the last readable one if its passphrase opens it, and otherwise creates one.
 */
export function successorCandidates(headers: readonly Header[], previous: Pick<Header, 'id' | 'keyId'>): Header[] {
  // Another series may have wrapped the previous key with the new passphrase. The old passphrase still reveals that key.
  const later = withKeys(headers).filter((it) => it.id > previous.id && it.keyId !== previous.keyId)
  // The series' own checkpoint saves a copy, and the other series may not have changed their passphrase yet.
  const own = later.filter((it) => it.isOwn)
  return own.length > 0 ? own : later
}

function ownBackups(headers: readonly Header[]): Header[] {
  return headers.filter((it) => it.isOwn && it.kind === 'manifest')
}

/** From the oldest. */
function withKeys(headers: readonly Header[]): Header[] {
  // Stryker disable next-line EqualityOperator: files with one id belong to one run, and have one key
  return headers.filter((it) => it.keyId !== undefined).sort((a, b) => (a.id < b.id ? -1 : 1))
}
