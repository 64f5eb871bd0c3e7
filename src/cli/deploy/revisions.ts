// Decides whether a host's folder may replace the keys on that host.
//
// Each write of a folder is a revision, and its manifest lists the earlier revisions of the same cluster directory. A folder may replace
// only a revision that it lists, so a copy of the directory that missed a change cannot undo it, whatever its clock shows.
// A git checkout has no revisions. Its folders are accepted if they are newer, and have the newest CA that the host trusts.
// The id of a revision is the manifest's `writtenAt`, because release 0.5.0 installs that field and drops unknown ones.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { CertificateSummary } from '../../base/tls-settings.ts'
import { StartProblem } from '../../node/exit-codes.ts'
import { isMissing, systemCodeOf } from '../../node/system/file-errors.ts'
import { pathExists } from '../../node/system/files.ts'
import { summaryOf } from '../../node/tls/certificate-summary.ts'
import { readPem } from '../../node/tls/pem.ts'
import { isOwnAuthority } from './authority.ts'
import { adminFolderName, readManifest } from './description.ts'
import { updateFolder } from './files.ts'
import { manifestName } from './host-folder.ts'

export interface Revision {
  readonly writtenAt: number
  /** The list is complete from its first id on. Release 0.5.0 writes none. */
  readonly earlier?: readonly number[] | undefined
}

export interface FolderState {
  readonly manifest: Revision
  /** The text of `ca.pem`, or null without security. */
  readonly trusted: string | null
}

export interface ReplacementProblem {
  /** `older`: the host has a later revision. `diverged`: each side has a change that the other lacks. */
  readonly kind: 'older' | 'diverged'
  readonly message: string
}

const revisionsName = 'revisions'
/** A host that has missed more revisions is judged by its CAs alone. */
const revisionsMax = 2000
const idSpreadMs = 60_000

/** Null if `folder` may replace `installed`. Both belong to one cluster. Pure. */
export function replacementProblem(folder: FolderState, installed: FolderState): ReplacementProblem | null {
  const [ours, theirs] = [folder.manifest, installed.manifest]
  const remedy =
    'Use the current cluster directory, or update this one with "odradek recover directory --from HOST". If it is in git, pull, and delete the host folders.'
  const withdrawn: ReplacementProblem | null = restoresWithdrawnCa(folder.trusted ?? '', installed.trusted ?? '')
    ? { kind: 'diverged', message: `The folder has a CA that the host no longer trusts. ${remedy}` }
    : null
  // git can bring back an old list of CAs in a directory whose revisions are current.
  if (idsOf(ours).includes(theirs.writtenAt)) return withdrawn
  if (theirs.earlier?.includes(ours.writtenAt) ?? theirs.writtenAt > ours.writtenAt)
    return { kind: 'older', message: `The host was installed from a newer folder. ${remedy}` }
  if (theirs.writtenAt > (ours.earlier?.[0] ?? ours.writtenAt))
    return { kind: 'diverged', message: `The host was changed from another copy of the cluster directory. ${remedy}` }
  const newest = ownAuthorities(installed.trusted ?? '').findLast((it) => it.expiresAt > ours.writtenAt)
  if (newest === undefined || ownAuthorities(folder.trusted ?? '').some((it) => it.fingerprint === newest.fingerprint)) return withdrawn
  return { kind: 'diverged', message: `The folder lacks the newest CA that the host trusts. ${remedy}` }
}

/** Compares two trust stores. Each lists the oldest CA first, and a change of CA removes that one. */
export function restoresWithdrawnCa(ours: string, theirs: string): boolean {
  return ownAuthorities(ours).findIndex((ca) => ownAuthorities(theirs).some((it) => it.fingerprint === ca.fingerprint)) > 0
}

function ownAuthorities(pem: string): CertificateSummary[] {
  return readPem(pem).certificates.filter(isOwnAuthority).map(summaryOf)
}

function idsOf({ earlier = [], writtenAt }: Revision): number[] {
  return [...earlier, writtenAt]
}

/** Records a new revision, and returns its fields for a manifest. It also succeeds the `adopted` revisions. */
export function nextRevision(
  directory: string,
  adopted: readonly Revision[] = [],
  now = Date.now(),
): { writtenAt: number; earlier: number[] } {
  const earlier = [...new Set([...readRevisions(directory), ...adopted.flatMap(idsOf)])].slice(-revisionsMax)
  // After a clock was set back, two copies must still choose different ids.
  const latest = Math.max(0, ...earlier)
  const writtenAt = latest - now > idSpreadMs ? latest + 1 + (now % idSpreadMs) : Math.max(now, latest + 1)
  updateFolder(join(directory, adminFolderName), { [revisionsName]: `${[...earlier, writtenAt].join('\n')}\n` })
  return { writtenAt, earlier }
}

/** The folders count too, because release 0.5.0 writes them without recording a revision. Without any, the directory is like a checkout. */
function readRevisions(directory: string): number[] {
  const path = join(directory, adminFolderName, revisionsName)
  const recorded = pathExists(path) ? (readFileSync(path, 'utf8').match(/\d+/g) ?? []).map(Number) : []
  const manifests = (pathExists(directory) ? readdirSync(directory) : []).map((it) => join(directory, it, manifestName))
  const written = manifests.flatMap((it) => unlessDamaged(() => readManifest(it))?.writtenAt ?? [])
  return written.length === 0 ? [] : [...recorded, ...written.sort((a, b) => b - a)]
}

/** Null if a file of the cluster directory is missing or invalid. A failed read shows neither, and throws. */
export function unlessDamaged<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof StartProblem && (systemCodeOf(error.cause) === null || isMissing(error.cause))) return null
    throw error
  }
}
