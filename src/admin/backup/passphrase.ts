// Checks a passphrase against the backups of a location, and opens or creates the keys that key-choice.ts chooses.
import { assert, unreachable } from '../../base/assert.ts'
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { decrypt } from '../../network/security/passphrase-encryption.ts'
import { lengthAtByte, MAGIC, magicAtByte } from '../../protocol/records/batch-header.ts'
import { abbreviated } from '../abbreviated.ts'
import {
  candidatesMax,
  chooseKey,
  chooseStorage,
  type Header,
  type KeyFacts,
  previousCandidates,
  successorCandidates,
} from './key-choice.ts'
import { runOfObject } from './keys.ts'
import type { BackupSummary, Manifest } from './manifest.ts'
import { RecordCipher } from './record-cipher.ts'
import { type BackupDeps, isMissing, isUnreadable, Repository } from './repository.ts'
import { isWorse, readBackups, type Series, seriesOf } from './series.ts'
import { readSummaries, type UnreadableBackup } from './summaries.ts'

export interface PassphraseOptions {
  /** Encrypts the backup. The users' credentials are left out without it. */
  readonly passphrase?: string | undefined
  /** False leaves all but the credentials readable, and the series may then run without a passphrase. True demands a passphrase. */
  readonly encrypts?: boolean | undefined
  /** Accepts a passphrase that does not open the previous backup. */
  readonly isNewPassphrase?: boolean | undefined
  /** Opens the key, so that a new passphrase needs no new key and no full copy. */
  readonly oldPassphrase?: string | undefined
  readonly onWarning?: ((message: string) => void) | undefined
}

export interface RunKeys extends Pick<Manifest, 'isPlainByChoice'> {
  readonly cipher: RecordCipher | null
  /** Of the previous users. Keeping it saves a key derivation. */
  readonly usersSalt?: string | undefined
}

/**
 * `unreadable` has the backups without a readable header.
 * @throws AdminError if the passphrase is missing or wrong, or cannot be checked now
 */
export async function chooseKeys(
  repository: Repository,
  options: PassphraseOptions & Series,
  backups: readonly BackupSummary[],
  checkpoints: readonly BackupSummary[],
  unreadable: readonly UnreadableBackup[],
): Promise<RunKeys> {
  const { passphrase = '', encrypts, onWarning } = options
  const series = seriesOf(options)
  const headerOf = (it: BackupSummary, kind: Header['kind']): Header => ({ ...it, kind, isOwn: seriesOf(it) === series })
  const headers = [...backups.map((it) => headerOf(it, 'manifest')), ...checkpoints.map((it) => headerOf(it, 'checkpoint'))]
  const storage = chooseStorage({ headers, encrypts, hasPassphrase: passphrase !== '' })
  switch (storage.kind) {
    case 'plain-location':
      return { ...(await plainKeys(repository, headers, passphrase, options)), isPlainByChoice: false }
    case 'plain-by-choice':
      onWarning?.(
        'This series stores readable records, because a run had --no-encrypt. To end that, pass --passphrase-file without --no-encrypt.',
      )
      return { ...(await plainKeys(repository, headers, passphrase, options)), isPlainByChoice: true }
    case 'encrypted':
      return encryptingKeys(repository, headers, unreadable, passphrase, options)
    case 'newly-encrypted':
      onWarning?.(
        'The previous backup is not encrypted, so this run copies all records again. Earlier backups stay readable until you prune them.',
      )
      return encryptingKeys(repository, headers, unreadable, passphrase, options)
    case 'flag-needs-passphrase':
      throw refusal('--encrypt needs a passphrase. Pass --passphrase-file.')
    case 'location-needs-passphrase':
      throw refusal(
        `The location is encrypted (backup ${storage.encryptedId}). Pass --passphrase-file, or pass --no-encrypt to store readable records.`,
      )
    default:
      return unreachable(storage)
  }
}

/** The passphrase, if there is one, encrypts only the users. */
async function plainKeys(
  repository: Repository,
  headers: readonly Header[],
  passphrase: string,
  { isNewPassphrase, onWarning }: PassphraseOptions,
): Promise<RunKeys> {
  if (passphrase === '') return { cipher: null }
  const manifest = await newestWithSecrets(repository, previousCandidates(headers, false), (it) => onWarning?.(ignoredText(it)))
  if (manifest === null) return { cipher: null }
  if (opens(passphrase, manifest)) return { cipher: null, usersSalt: manifest.settings.users?.salt }
  if (isNewPassphrase !== true) throw wrongPassphrase(manifest)
  return { cipher: null }
}

async function encryptingKeys(
  repository: Repository,
  headers: readonly Header[],
  unreadableHeaders: readonly UnreadableBackup[],
  passphrase: string,
  { oldPassphrase, isNewPassphrase = false, onWarning }: PassphraseOptions,
): Promise<RunKeys> {
  const { entropy } = repository.deps.ports
  const unreadable = [...unreadableHeaders]
  const manifest = await newestWithSecrets(repository, previousCandidates(headers, true), (it) => {
    unreadable.push(it)
    onWarning?.(ignoredText(it))
  })
  if (manifest === null) {
    if (!isNewPassphrase) checkNoKeyIsHidden(unreadable)
    return { cipher: RecordCipher.create(passphrase, entropy) }
  }
  const opensWith = openerOf(manifest, passphrase, oldPassphrase)
  const usersSalt = opensWith === 'passphrase' ? manifest.settings.users?.salt : undefined
  const hasOldPassphrase = oldPassphrase !== undefined
  const choice = chooseKey({ previousHasKey: manifest.encryption !== undefined, opensWith, isNewPassphrase, hasOldPassphrase })
  switch (choice) {
    case 'first-key':
      return { cipher: RecordCipher.create(passphrase, entropy), usersSalt }
    case 'same-key':
      return { cipher: continuedKey(manifest, passphrase, onWarning), usersSalt }
    case 'rewrapped-key': {
      const cipher = continuedKey(manifest, oldPassphrase, onWarning)
      onWarning?.('The key stays the same, so this revokes nothing: the old passphrase and an earlier backup also decrypt later records.')
      return { cipher: cipher.wrappedWith(passphrase, entropy) }
    }
    case 'replaced-key': {
      onWarning?.('The series gets a new key, so its records are copied again. Keep the old passphrase for the earlier backups.')
      const candidates = successorCandidates(headers, { id: manifest.id, keyId: manifest.encryption?.salt })
      const successor = await newestWithSecrets(repository, candidates)
      return { cipher: RecordCipher.open(passphrase, successor?.encryption) ?? RecordCipher.create(passphrase, entropy) }
    }
    case 'wrong-passphrase':
      throw wrongPassphrase(manifest)
    case 'wrong-old-passphrase':
      throw refusal(`The old passphrase does not open backup ${manifest.id}. Check --old-passphrase-file.`)
    default:
      return unreachable(choice)
  }
}

/** Failing reads and archiving can end. With a new key, a mistyped passphrase would by then have replaced the right one. */
function checkNoKeyIsHidden(unreadable: readonly UnreadableBackup[]): void {
  const hidden = unreadable.find((it) => it.code === 'KAFKA_STORAGE_ERROR')
  if (hidden === undefined) return
  throw refusal(
    `The passphrase cannot be checked, because backup ${hidden.id} is unreadable and may have the key. ` +
      'Run the command again when it is readable. To create a new key and copy all records again, pass --new-passphrase once.',
  )
}

export function ignoredText({ message }: UnreadableBackup): string {
  return `${message} This run ignores that backup.`
}

function openerOf(manifest: Manifest, passphrase: string, oldPassphrase: string | undefined): KeyFacts['opensWith'] {
  if (opens(passphrase, manifest)) return 'passphrase'
  return RecordCipher.open(oldPassphrase, manifest.encryption) === null ? 'neither' : 'old-passphrase'
}

function continuedKey(
  { id, encryption }: Manifest,
  passphrase: string | undefined,
  onWarning: PassphraseOptions['onWarning'],
): RecordCipher {
  const cipher = RecordCipher.open(passphrase, encryption)
  assert(cipher !== null, 'a run continues only a key that it can open')
  if (!encryption?.hasMac) onWarning?.(`${unauthenticatedText([id])} This run continues that series.`)
  return cipher
}

function wrongPassphrase({ id }: Manifest): AdminError {
  return refusal(
    `The passphrase does not open the previous backup, ${id}. Check the passphrase file. ` +
      'To change the passphrase, pass --new-passphrase once, and keep the old one for the earlier backups.',
  )
}

/** Null for plain records. Throws if the passphrase is missing or wrong. */
export function cipherOf({ id, encryption }: Manifest, passphrase: string | undefined): RecordCipher | null {
  if (encryption === undefined) return null
  const cipher = RecordCipher.open(passphrase, encryption)
  if (cipher === null) throw refusal(closedText([id], passphrase))
  return cipher
}

/** Explains why a command cannot read these encrypted backups. */
export function closedText(ids: readonly string[], passphrase: string | undefined): string {
  const [noun, verb] = ids.length === 1 ? ['backup', 'is'] : ['backups', 'are']
  const problem = passphrase
    ? `The passphrase does not open ${noun} ${abbreviated(ids)}`
    : `B${noun.slice(1)} ${abbreviated(ids)} ${verb} encrypted`
  return `${problem}. Pass --passphrase-file with the passphrase of the ${noun}.`
}

/** With a passphrase, it does not stop at a header that denies the encryption, because that header may be forged. */
export async function isEncryptedLocation(repository: Repository): Promise<boolean> {
  const catalog = await repository.catalog()
  if (repository.passphrase) return (await readSummaries(repository, catalog.manifest, 'manifest')).summaries.some(hasKey)
  return (await readBackups(repository, catalog, (it) => hasKey(it) || it.isPlainByChoice !== undefined)).backups.some(hasKey)
}

/** Needs no manifest: it reads the start of one object of each run, which is random if it is encrypted. False if none is readable. */
export async function hasOnlyPlainObjects(repository: Repository): Promise<boolean> {
  const { sizes, marked } = await repository.storedObjects()
  const candidates = [...sizes].filter(([key, sizeBytes]) => sizeBytes > magicAtByte && !marked.has(key))
  let isPlain = false
  for (const [key, sizeBytes] of new Map(candidates.map((it) => [runOfObject(it[0]), it])).values()) {
    try {
      const start = await repository.requests.send((store) => store.get(key, { start: 0, length: magicAtByte + 1 }))
      isPlain = start[0] === 0 && start[magicAtByte] === MAGIC && start.readUInt32BE(lengthAtByte) < sizeBytes
      if (!isPlain) break
    } catch (error) {
      if (!(error instanceof StoreError) || !['archived', 'corrupt', 'no-object'].includes(error.problem)) throw error
    }
  }
  return isPlain
}

export function unauthenticatedText(ids: readonly string[]): string {
  return (
    `Not authenticated: ${abbreviated(ids)}. ` +
    'This is normal for a backup that Odradek 0.6.0 wrote, that is not encrypted, or that has another passphrase. ' +
    'Its checksums detect damage, but not a deliberate change.'
  )
}

export interface PassphraseCheck {
  readonly id: string
  readonly opens: boolean
}

/** Tries the passphrase on the backups of `ids`, or else on the newest good one. Skips those that are damaged or have no secrets. */
export async function checkPassphrase(
  store: ObjectStore,
  deps: BackupDeps,
  passphrase: string,
  ids: readonly string[],
): Promise<PassphraseCheck[]> {
  const repository = new Repository(store, deps)
  const { backups } = await readBackups(repository, await repository.catalog())
  const good = backups.filter((it) => !isWorse(it))
  const checks: PassphraseCheck[] = []
  for (const candidates of ids.length > 0 ? ids.map((id) => backups.filter((it) => it.id === id)) : [good.length > 0 ? good : backups]) {
    const manifest = await newestWithSecrets(repository, candidates.slice(-candidatesMax))
    if (manifest !== null) checks.push({ id: manifest.id, opens: opens(passphrase, manifest) })
  }
  return checks
}

export function hasKey({ keyId }: BackupSummary): boolean {
  return keyId !== undefined
}

function opens(passphrase: string, { encryption, settings: { users } }: Manifest): boolean {
  if (encryption !== undefined) return RecordCipher.open(passphrase, encryption) !== null
  return users !== null && decrypt(users, passphrase) !== null
}

async function newestWithSecrets(
  repository: Repository,
  files: readonly { readonly id: string; readonly kind?: Header['kind'] }[],
  onUnreadable?: (backup: UnreadableBackup) => void,
): Promise<Manifest | null> {
  for (const { id, kind } of files.toReversed()) {
    const manifest = await repository.readManifest(id, kind).catch((error: unknown) => {
      if (isUnreadable(error)) onUnreadable?.({ id, code: error.code, message: error.message })
      else if (!isMissing(error)) throw error
    })
    if (manifest && (manifest.encryption ?? manifest.settings.users)) return manifest
  }
  return null
}

function refusal(message: string): AdminError {
  return new AdminError('INVALID_ARGUMENT', message)
}
