// A soft deletion hides a version, but its id still decodes records. A permanent deletion must follow a soft one.
import type { SchemaRecord, SchemaVersion } from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import { RestError } from '../rest-error.ts'
import { type Call, findVersion, hasFlag, isLatest, live, requireChangeable, subjectNotFound } from './call.ts'
import { requireRight } from './rights.ts'

export function deleteSubject(call: Call, subject: string): Promise<number[]> {
  requireRight(call, 'DELETE', subject)
  const isPermanent = hasFlag(call, 'permanent')
  return call.write((state) => {
    const all = state.versionsOf(subject)
    const last = all.at(-1)
    if (last === undefined) throw subjectNotFound(subject)
    const isSoftDeleted = live(all).length === 0
    if (isSoftDeleted !== isPermanent) throw wrongStep('subject', `Subject '${subject}'`, isPermanent)
    const versions = isPermanent ? all : live(all)
    requireDeletable(state, subject, versions)
    const marker: SchemaRecord = { keytype: 'DELETE_SUBJECT', subject, value: isPermanent ? null : { version: last.version } }
    const records = isPermanent ? [...versions.map((it) => recordOf(it, null)), ...withoutSettings(subject)] : []
    return { records: [marker, ...records], result: versions.map((it) => it.version) }
  })
}

export function deleteVersion(call: Call, subject: string, version: string): Promise<number> {
  requireRight(call, 'DELETE', subject)
  const isPermanent = hasFlag(call, 'permanent')
  return call.write((state) => {
    const all = state.versionsOf(subject)
    const found = findVersion(subject, isLatest(version) && !isPermanent ? live(all) : all, version)
    if (found.deleted !== isPermanent) throw wrongStep('version', `Version ${found.version} of subject '${subject}'`, isPermanent)
    requireDeletable(state, subject, [found])
    const records = [recordOf(found, isPermanent ? null : { ...found, deleted: true })]
    if (isPermanent && all.length === 1) records.push({ keytype: 'DELETE_SUBJECT', subject, value: null }, ...withoutSettings(subject))
    return { records, result: found.version }
  })
}

function wrongStep(kind: 'subject' | 'version', name: string, isPermanent: boolean): RestError {
  return isPermanent
    ? new RestError(`${kind}NotSoftDeleted`, `${name} must be soft-deleted before it is deleted permanently.`)
    : new RestError(`${kind}SoftDeleted`, `${name} is already soft-deleted. Add permanent=true to delete it permanently.`)
}

/** A soft-deleted schema still needs its references, so it prevents their permanent deletion. */
function requireDeletable(state: RegistryState, subject: string, versions: readonly SchemaVersion[]): void {
  requireChangeable(state, subject)
  const targets = new Set(versions)
  for (const target of targets) {
    const referrer = state.referrersOf(target).find((it) => (target.deleted || !it.deleted) && !targets.has(it))
    if (referrer !== undefined)
      throw new RestError(
        'referenceExists',
        `Schema ${referrer.id} references version ${target.version} of subject '${subject}'. Delete it first.`,
      )
  }
}

function recordOf({ subject, version }: SchemaVersion, value: SchemaVersion | null): SchemaRecord {
  return { keytype: 'SCHEMA', subject, version, value }
}

function withoutSettings(subject: string): SchemaRecord[] {
  return [
    { keytype: 'CONFIG', subject, value: null },
    { keytype: 'MODE', subject, value: null },
  ]
}
