// Copies a registry with its ids and version numbers. A repeated run copies only the changes.
import { settingsBesides } from '../../coordinators/schemas/dropped.ts'
import type { RegistryClient, StoredVersion } from '../../client/registry/registry-client.ts'
import { RegistryError, unlessMissing } from '../../client/registry/registry-error.ts'
import { qualifiedReferences } from '../../client/registry/subjects.ts'

export interface ImportResult {
  readonly imported: { readonly subject: string; readonly version: number; readonly id: number }[]
  readonly softDeleted: { readonly subject: string; readonly version: number }[]
  /** The changed compatibility levels. The subject null is the registry's default. */
  readonly levels: { readonly subject: string | null; readonly compatibility: string }[]
  readonly failed: { readonly subject: string; readonly version: number; readonly problem: string }[]
  /** Settings and GUIDs that the target does not have afterwards. The subject null is the registry's default. */
  readonly dropped: { readonly subject: string | null; readonly item: string }[]
  alreadyPresent: number
}

export interface ImportOptions {
  readonly dryRun: boolean
  /** Called between steps. It may throw to stop the import. */
  readonly onProgress: (text: string) => void
}

interface SourceVersion {
  readonly stored: StoredVersion
  readonly isDeleted: boolean
  readonly previous: SourceVersion | undefined
}

const keyOf = ({ subject, version }: Pick<StoredVersion, 'subject' | 'version'>): string => `${subject}@${version}`
const referenceKeysOf = ({ subject, references }: StoredVersion): string[] => qualifiedReferences(subject, references).map(keyOf)

export async function importSchemas(
  source: RegistryClient,
  target: RegistryClient,
  { dryRun, onProgress }: ImportOptions,
): Promise<ImportResult> {
  const result: ImportResult = { imported: [], softDeleted: [], levels: [], failed: [], dropped: [], alreadyPresent: 0 }
  // This fails early if the target has no registry.
  await target.setting('compatibility', null)
  const subjects = await source.subjects({ deleted: true })
  const versions = referencesFirst(await readVersions(source, subjects, onProgress))
  const referenced = new Set(versions.flatMap((it) => referenceKeysOf(it.stored)))
  const failed = new Set<string>()

  async function copy(stored: StoredVersion): Promise<void> {
    const { subject, version, id } = stored
    const lacking = referenceKeysOf(stored).find((it) => failed.has(it))
    if (lacking !== undefined) throw new RegistryError('refused', `its reference ${lacking} was not imported`)
    const wasPresent = await isPresent(target, stored)
    const holder = stored.guid ? await unlessMissing(target.stored(stored.guid)) : null
    // Confluent's registry gives one GUID to the same text in two formats.
    const isTaken = holder !== null && holder.schemaType !== stored.schemaType
    if (wasPresent) result.alreadyPresent += 1
    else {
      if (!dryRun) await registerWithId(target, isTaken ? { ...stored, guid: undefined } : stored)
      result.imported.push({ subject, version, id })
    }
    if (!stored.guid) return
    const isUnknown = holder === null && (wasPresent || (!dryRun && (await unlessMissing(target.stored(stored.guid))) === null))
    if (isTaken || isUnknown) result.dropped.push({ subject, item: `the GUID ${stored.guid} of version ${version}` })
  }

  async function softDelete({ subject, version }: StoredVersion): Promise<void> {
    const isNew = result.imported.some((it) => it.subject === subject && it.version === version)
    if (!isNew && (await unlessMissing(target.version(subject, version))) === null) return
    if (!dryRun) await target.remove(subject, { version })
    result.softDeleted.push({ subject, version })
  }

  async function attempt(step: (stored: StoredVersion) => Promise<void>, { stored }: SourceVersion): Promise<void> {
    onProgress(`Importing ${keyOf(stored)}`)
    try {
      if (!failed.has(keyOf(stored))) await step(stored)
    } catch (error) {
      if (!(error instanceof RegistryError) || error.kind !== 'refused') throw error
      failed.add(keyOf(stored))
      result.failed.push({ subject: stored.subject, version: stored.version, problem: error.message })
    }
  }

  // A killed run leaves a subject in the mode IMPORT, possibly with nothing left to copy.
  for (const subject of dryRun ? [] : subjects) {
    onProgress(`Checking ${subject}`)
    if ((await target.ownSetting('mode', subject)) === 'IMPORT') await target.changeSetting('mode', subject, null)
  }

  // A deletion comes as early as references allow, because a later version may repeat the deleted schema.
  for (const it of versions) {
    await attempt(copy, it)
    if (it.isDeleted && !referenced.has(keyOf(it.stored))) await attempt(softDelete, it)
  }
  for (const it of versions.toReversed()) if (it.isDeleted && referenced.has(keyOf(it.stored))) await attempt(softDelete, it)

  // Some registries have no modes.
  const defaultMode = await source.setting('mode', null).catch(nullIfUnsupported)
  for (const subject of [null, ...subjects]) {
    const [config, present] = [(await source.config(subject)) ?? {}, (await target.config(subject)) ?? {}]
    const mode = subject === null || defaultMode === null ? defaultMode : await source.ownSetting('mode', subject).catch(nullIfUnsupported)
    const isModeSet = mode !== null && mode !== (subject === null ? 'READWRITE' : defaultMode)
    const kept = Object.keys(config).filter((it) => it === 'compatibilityLevel' || config[it] === present[it])
    const settings = settingsBesides(kept, { ...config, ...(isModeSet && { mode }) })
    const { compatibilityLevel: compatibility } = config
    try {
      if (typeof compatibility === 'string' && compatibility !== present['compatibilityLevel']) {
        if (!dryRun) await target.changeSetting('compatibility', subject, compatibility)
        result.levels.push({ subject, compatibility })
      }
    } catch (error) {
      if (!(error instanceof RegistryError) || error.kind !== 'refused') throw error
      settings.push(`compatibilityLevel=${JSON.stringify(compatibility)}`)
    }
    result.dropped.push(...settings.map((it) => ({ subject, item: `the setting ${it}` })))
  }
  return result
}

/** Registries refuse an unsupported route with various statuses. An outage must fail the import, because it would hide a mode. */
function nullIfUnsupported(error: unknown): null {
  if (error instanceof RegistryError && error.kind !== 'unavailable') return null
  throw error
}

async function readVersions(
  source: RegistryClient,
  subjects: readonly string[],
  onProgress: ImportOptions['onProgress'],
): Promise<SourceVersion[]> {
  const versions: SourceVersion[] = []
  for (const subject of subjects) {
    onProgress(`Reading ${subject}`)
    // In this order, a version that is registered between the two requests is not mistaken for a deleted one.
    const all = (await unlessMissing(source.versions(subject, { deleted: true }))) ?? []
    const active = new Set(await unlessMissing(source.versions(subject)))
    let previous: SourceVersion | undefined
    for (const version of all.sort((a, b) => a - b)) {
      previous = { stored: await source.version(subject, version, { deleted: true }), isDeleted: !active.has(version), previous }
      versions.push(previous)
    }
  }
  return versions
}

function referencesFirst(versions: readonly SourceVersion[]): SourceVersion[] {
  const byKey = new Map(versions.map((it) => [keyOf(it.stored), it]))
  for (const it of versions) if (!it.isDeleted) byKey.set(keyOf({ subject: it.stored.subject, version: -1 }), it)
  const unvisited = new Set(versions)
  const ordered: SourceVersion[] = []
  function visit(version: SourceVersion | undefined): void {
    if (version === undefined || !unvisited.delete(version)) return
    visit(version.previous)
    for (const key of referenceKeysOf(version.stored)) visit(byKey.get(key))
    ordered.push(version)
  }
  versions.forEach(visit)
  return ordered
}

/** Rejects if the target has something else as this version. */
async function isPresent(target: RegistryClient, { subject, version, id, ...schema }: StoredVersion): Promise<boolean> {
  const found = await unlessMissing(target.version(subject, version, { deleted: true }))
  if (found === null) return false
  if (found.id !== id) throw new RegistryError('refused', `this version already exists with the id ${found.id} instead of ${id}`)
  // Registries format the same schema differently.
  if (found.schema === schema.schema || (await target.lookUp(subject, schema, { deleted: true }))?.id === id) return true
  throw new RegistryError('refused', 'this version already exists with another schema')
}

export async function registerWithId(target: RegistryClient, { subject, ...schema }: StoredVersion): Promise<void> {
  const mode = await target.ownSetting('mode', subject)
  try {
    // The change may take effect even if its request fails.
    await target.changeSetting('mode', subject, 'IMPORT', { force: true })
    await target.register(subject, schema)
  } finally {
    await target.changeSetting('mode', subject, mode)
  }
  if (!(await isPresent(target, { subject, ...schema }))) throw new RegistryError('refused', 'an earlier version has the same schema')
}
