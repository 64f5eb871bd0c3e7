// Adds the schemas of a backup to a running registry, under their ids. It replaces no schema and no setting.
import type { SchemaVersion } from '../../coordinators/schemas/records.ts'
import { RegistryState } from '../../coordinators/schemas/registry-state.ts'
import { jsonObjectOf } from '../../base/json.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { DecodedRecord } from '../../protocol/records/records.ts'
import { abbreviated } from '../abbreviated.ts'
import { readRecords } from '../records/read-records.ts'
import { registerWithId } from '../schema-registry/import-schemas.ts'
import { RegistryClient } from '../../client/registry/registry-client.ts'
import { RegistryError, unlessMissing } from '../../client/registry/registry-error.ts'
import { clusterTransport } from '../../client/registry/transports.ts'
import type { BackupTopic } from './manifest.ts'
import { committedRecords } from './committed-records.ts'
import { readBatches } from './read-batches.ts'
import type { Repository } from './repository.ts'
import { addSettings, compareSettings, type SchemaSetting } from './schema-settings.ts'

export interface SchemasPlan {
  /** Each version follows its references. */
  readonly missing: readonly SchemaVersion[]
  /** An interrupted restore has left these subjects in the mode IMPORT. */
  readonly importingSubjects: readonly string[]
  readonly settings: readonly SchemaSetting[]
  readonly warnings: readonly string[]
}

export const noSchemas: SchemasPlan = { missing: [], importingSubjects: [], settings: [], warnings: [] }

const remedy = 'Restore into another cluster, or pass --skip-schemas if the topics do not need the schemas of the backup.'

/** For a cluster that has `_schemas`. It reads that topic, so a registry that lacks nothing need not be running. */
export async function planSchemas(client: AdminClient, repository: Repository, topic: BackupTopic, isWhole: boolean): Promise<SchemasPlan> {
  const [backup, current] = [new RegistryState(), new RegistryState()]
  for (const partition of topic.partitions)
    for await (const records of committedRecords(readBatches(repository, partition, partition.logStartOffset))) replay(backup, records)
  for await (const { records } of readRecords(client, { topic: SCHEMAS_TOPIC, from: { type: 'start' }, toEnd: true }))
    replay(current, records)
  const plan = compareSchemas(backup, current)
  const { settings, warnings } = compareSettings(backup, current, isWhole)
  if (plan.missing.length + settings.length > 0) await withRegistry(client, (registry) => registry.setting('mode', null))
  return { ...plan, settings, warnings: [...plan.warnings, ...warnings] }
}

function replay(state: RegistryState, records: readonly Pick<DecodedRecord, 'key' | 'value'>[]): void {
  for (const { key, value } of records) if (key !== null) state.replay({ key: key.toString(), value: value?.toString() ?? null })
}

function compareSchemas(backup: RegistryState, current: RegistryState): Omit<SchemasPlan, 'settings'> {
  const versions = backup.subjects().flatMap((it) => backup.versionsOf(it))
  // A subject that was deleted and registered again has other schemas under the same version numbers.
  const isMoved = (it: SchemaVersion): boolean =>
    current.versionsOf(it.subject).some((other) => other.schema === it.schema && backup.version(other)?.id !== other.id)
  const recreated = new Set(versions.filter((it) => (current.version(it)?.id ?? it.id) !== it.id).map((it) => it.subject))
  const isDisplaced = (it: SchemaVersion): boolean => current.version(it)?.id !== it.id && (recreated.has(it.subject) || isMoved(it))
  const referencesOf = (it: SchemaVersion) =>
    it.references.flatMap((name) => (name.version === -1 ? backup.versionsOf(name.subject).slice(-1) : (backup.version(name) ?? [])))
  const conflicts = versions.filter(
    (it) => current.withId(it.id).some((other) => meaningOf(other) !== meaningOf(it)) || referencesOf(it).some(isDisplaced),
  )
  if (conflicts.length > 0) {
    const ids = abbreviated([...new Set(conflicts.map((it) => `${it.id} (${it.subject})`))])
    throw new AdminError(
      'INVALID_REQUEST',
      `These schema ids, or their references, stand for other schemas in this cluster: ${ids}. ${remedy}`,
    )
  }
  const missing: SchemaVersion[] = []
  const warnings: string[] = []
  const unvisited = new Set(versions)
  const visit = (version: SchemaVersion): void => {
    if (!unvisited.delete(version)) return
    referencesOf(version).forEach(visit)
    if (!isDisplaced(version)) {
      if (current.version(version) === undefined) missing.push(version)
    } else if (current.withId(version.id).length === 0) {
      // A consumer needs only the id.
      const subject = `${version.subject}-restored-${version.id}`
      missing.push({ ...version, subject, version: 1 })
      warnings.push(`Subject ${version.subject} has other versions now, so its schema ${version.id} is added to ${subject}.`)
    }
  }
  versions.forEach(visit)
  const unread = [...backup.dropped].filter(([key, it]) => it.isWholeRecord && !current.dropped.has(key)).map(([, it]) => it.owner)
  if (unread.length > 0)
    warnings.push(`The registry cannot read the records of ${abbreviated([...new Set(unread)])}, so they are left out.`)
  const importingSubjects = backup.subjects().filter((it) => current.ownMode(it) === 'IMPORT' && backup.ownMode(it) !== 'IMPORT')
  if (importingSubjects.length > 0)
    warnings.push(`These subjects leave the mode IMPORT, which an interrupted restore may have set: ${abbreviated(importingSubjects)}.`)
  return { missing, importingSubjects, warnings }
}

/** Registries format the same JSON differently. */
function meaningOf({ schemaType, references, metadata, ruleSet, schema }: SchemaVersion): string {
  return JSON.stringify([schemaType, references, metadata, ruleSet, jsonObjectOf(schema) ?? schema])
}

/** Returns warnings. */
export function addSchemas(client: AdminClient, { missing, importingSubjects, settings }: SchemasPlan): Promise<string[]> {
  return withRegistry(client, async (registry) => {
    const endImport = async (subject: string): Promise<void> => {
      if ((await registry.ownSetting('mode', subject)) === 'IMPORT') await registry.changeSetting('mode', subject, null)
    }
    for (const subject of importingSubjects) await endImport(subject)
    for (const { deleted, metadata, ruleSet, ...version } of missing) {
      const { subject } = version
      const stored = { ...version, metadata: metadata && jsonObjectOf(metadata), ruleSet: ruleSet && jsonObjectOf(ruleSet) }
      try {
        await registerWithId(registry, stored)
      } finally {
        // The registration puts back the mode that it found, which another restore may have set.
        await endImport(subject)
      }
      // A later version may repeat a deleted schema. A referenced version cannot be deleted.
      const isReferenced = missing.some((it) => it.references.some((name) => name.subject === subject && name.version === version.version))
      if (deleted && !isReferenced) await unlessMissing(registry.remove(subject, version))
    }
    return addSettings(registry, settings)
  })
}

async function withRegistry<T>(client: AdminClient, call: (registry: RegistryClient) => Promise<T>): Promise<T> {
  try {
    return await call(new RegistryClient(client.ports.clock, clusterTransport(client)))
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    const advice = error.kind === 'unavailable' ? 'Repeat the command.' : remedy
    throw new AdminError('INVALID_REQUEST', `Cannot add the missing schemas: ${error.message.replace(/\.$/, '')}. ${advice}`)
  }
}
