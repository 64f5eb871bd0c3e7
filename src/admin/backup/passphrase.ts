// Checks a passphrase against the backups of a location, and chooses the keys of a run.
import type { ObjectStore } from '../../base/object-store.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { decrypt } from '../../network/security/passphrase-encryption.ts'
import type { BackupSummary, Manifest } from './manifest.ts'
import { RecordCipher } from './record-cipher.ts'
import { type BackupDeps, Repository } from './repository.ts'
import { isWorse, readBackups, readIfIntact } from './series.ts'

/** The backups or checkpoints in which a run looks for its key. The newest may be damaged, or lack the users. */
const candidatesMax = 3

export interface PassphraseOptions {
  /** Encrypts the users' credentials, which are left out without it. */
  readonly passphrase?: string | undefined
  /** Encrypts the records too. After an encrypted backup it must be set, and false ends the encryption. */
  readonly encrypts?: boolean | undefined
  /** Accepts a passphrase that does not open the previous backup. */
  readonly isNewPassphrase?: boolean | undefined
}

export interface RunKeys {
  readonly cipher: RecordCipher | null
  /** Of the previous users. Keeping it saves a key derivation. */
  readonly usersSalt: string | undefined
}

/** `backups` and `checkpoints` are those of the run's series, the oldest first. */
export async function chooseKeys(
  repository: Repository,
  { passphrase, encrypts, isNewPassphrase }: PassphraseOptions,
  backups: readonly BackupSummary[],
  checkpoints: readonly BackupSummary[],
): Promise<RunKeys> {
  const last = backups.at(-1)
  if (last?.keyId !== undefined && encrypts === undefined)
    throw refusal(`The previous backup, ${last.id}, is encrypted. Pass --encrypt, or pass --no-encrypt to store readable records.`)
  if (!passphrase) {
    if (encrypts === true) throw refusal('--encrypt needs a passphrase. Pass --passphrase-file.')
    return { cipher: null, usersSalt: undefined }
  }
  const previous = await findNewest(repository, backups, 'manifest', hasSecrets)
  const opened = previous !== null && opens(passphrase, previous) ? previous : null
  if (previous !== null && opened === null && isNewPassphrase !== true)
    throw refusal(
      `The passphrase does not open the previous backup, ${previous.id}. Check the passphrase file. ` +
        'To change the passphrase, pass --new-passphrase once, and keep the old one for the earlier backups.',
    )
  const usersSalt = opened?.settings.users?.salt
  if (encrypts !== true) return { cipher: null, usersSalt }
  const interrupted = checkpoints.filter((it) => it.keyId !== undefined)
  const encryption =
    opened?.encryption ?? (await findNewest(repository, interrupted, 'checkpoint', (it) => opens(passphrase, it)))?.encryption
  const kept = encryption && RecordCipher.open(passphrase, encryption)
  return { cipher: kept ?? RecordCipher.create(passphrase, repository.deps.ports.entropy), usersSalt }
}

/** Null for plain records. Throws if the passphrase is missing or wrong. */
export function cipherOf({ id, encryption }: Manifest, passphrase: string | undefined): RecordCipher | null {
  if (encryption === undefined) return null
  const remedy = 'Pass --passphrase-file with the passphrase of the backup.'
  if (!passphrase) throw refusal(`Backup ${id} is encrypted. ${remedy}`)
  const cipher = RecordCipher.open(passphrase, encryption)
  if (cipher === null) throw refusal(`The passphrase does not open backup ${id}. ${remedy}`)
  return cipher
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
    const manifest = await findNewest(repository, candidates, 'manifest', hasSecrets)
    if (manifest !== null) checks.push({ id: manifest.id, opens: opens(passphrase, manifest) })
  }
  return checks
}

function hasSecrets({ encryption, settings }: Manifest): boolean {
  return encryption !== undefined || settings.users !== null
}

function opens(passphrase: string, { encryption, settings: { users } }: Manifest): boolean {
  if (encryption !== undefined) return RecordCipher.open(passphrase, encryption) !== null
  return users !== null && decrypt(users, passphrase) !== null
}

async function findNewest(
  repository: Repository,
  summaries: readonly BackupSummary[],
  kind: 'manifest' | 'checkpoint',
  fits: (manifest: Manifest) => boolean,
): Promise<Manifest | null> {
  for (const { id } of summaries.slice(-candidatesMax).reverse()) {
    const manifest = await readIfIntact(repository, id, kind)
    if (manifest !== null && fits(manifest)) return manifest
  }
  return null
}

function refusal(message: string): AdminError {
  return new AdminError('INVALID_ARGUMENT', message)
}
