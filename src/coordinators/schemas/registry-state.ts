import type { Offset } from '../../base/units.ts'
import { type Dropped, droppedFrom } from './dropped.ts'
import { derivedGuid } from './guid.ts'
import {
  type CompatibilityLevel,
  type Config,
  keyText,
  type Mode,
  parseRecord,
  type SchemaContent,
  type SchemaRecord,
  type SchemaVersion,
  valueText,
} from './records.ts'

export interface RecordText {
  readonly key: string
  readonly value: string | null
}

type VersionName = Pick<SchemaVersion, 'subject' | 'version'>

/** The memory of a record's objects and index entries. */
const recordOverheadBytes = 1024
const referenceOverheadBytes = 256
const droppedMax = 10_000
const droppedKeyCharsMax = 1_200

/** Finds versions by one of their properties. */
class Index<Key> {
  readonly entries = new Map<Key, Set<SchemaVersion>>()
  private readonly keysOf: (version: SchemaVersion) => readonly Key[]

  constructor(keysOf: (version: SchemaVersion) => readonly Key[]) {
    this.keysOf = keysOf
  }

  get(key: Key): SchemaVersion[] {
    return [...(this.entries.get(key) ?? [])]
  }

  add(version: SchemaVersion): void {
    for (const key of this.keysOf(version)) this.entries.set(key, (this.entries.get(key) ?? new Set<SchemaVersion>()).add(version))
  }

  delete(version: SchemaVersion): void {
    for (const key of this.keysOf(version)) {
      const versions = this.entries.get(key)
      if (versions?.delete(version) === true && versions.size === 0) this.entries.delete(key)
    }
  }
}

/** The content of a schema registry. Only `replay` changes it. Every lookup includes soft-deleted versions. */
export class RegistryState {
  /** Includes permanently deleted ids, until compaction removes their records. */
  highestId = 0
  /** An estimate of the memory in use. */
  bytes = 0
  /** By the record's key. A later record with that key replaces the entry. */
  readonly dropped = new Map<string, Dropped & { readonly offset: Offset }>()
  private readonly indexes = {
    name: new Index((it) => [nameOf(it)]),
    subject: new Index((it) => [it.subject]),
    id: new Index<number | string>((it) => [it.id, it.guid]),
    // Release 0.4.0 stored random GUIDs, also for schemas that it imported from Confluent's registry.
    derivedGuid: new Index((it) => [derivedGuid(it)].filter((guid) => guid !== it.guid)),
    text: new Index((it) => [it.schema]),
    reference: new Index((it) => it.references.map(nameOf)),
  }
  private readonly configs = new Map<string | null, Config>()
  private readonly modes = new Map<string | null, Mode>()
  /** The size of each live record: by `keyText`, and then by the stored key, which another registry may have spelled differently. */
  private readonly stored = new Map<string, Map<string, number>>()

  /** A record that is not understood changes only `dropped`. `offset` is the base offset of its batch. */
  replay(text: RecordText, offset: Offset = 0): void {
    const record = parseRecord(text.key, text.value)
    // A malformed value is listed under its stored key, which another registry may have spelled differently.
    this.setDropped(text.key, null, offset)
    this.setDropped(record === null ? text.key : keyText(record), droppedFrom(text.key, text.value, record), offset)
    if (record === null) return
    this.account(record, text)
    this.apply(record)
  }

  setDropped(key: string, dropped: Dropped | null, offset: Offset): void {
    if (dropped === null || this.dropped.size < droppedMax)
      setOrDelete(this.dropped, key.slice(0, droppedKeyCharsMax), dropped && { ...dropped, offset })
  }

  /** A tombstone is written for every spelling of its key. Otherwise compaction would bring the deleted value back. */
  textsOf(record: SchemaRecord): RecordText[] {
    const [key, value] = [keyText(record), valueText(record)]
    const keys = value === null ? [...(this.stored.get(key)?.keys() ?? [])] : [key]
    return keys.map((it) => ({ key: it, value }))
  }

  subjects(): string[] {
    return [...this.indexes.subject.entries.keys()].sort()
  }

  /** A subject can have settings before its first version. */
  subjectsWithSettings(): string[] {
    return [...new Set([...this.configs.keys(), ...this.modes.keys()])].filter((it) => it !== null).sort()
  }

  /** Oldest first. */
  versionsOf(subject: string): SchemaVersion[] {
    return this.indexes.subject.get(subject).sort((a, b) => a.version - b.version)
  }

  version(name: VersionName): SchemaVersion | undefined {
    return this.indexes.name.get(nameOf(name))[0]
  }

  /** A string is a GUID. */
  withId(id: number | string): SchemaVersion[] {
    const versions = this.indexes.id.get(id)
    return versions.length === 0 && typeof id === 'string' ? this.indexes.derivedGuid.get(id) : versions
  }

  /** The GUID for a new schema: Confluent's, unless it names another schema, such as the same text in another format. */
  guidFor(content: SchemaContent): string {
    const propertiesOf = (it: SchemaContent): string => JSON.stringify([it.schemaType, it.references, it.metadata, it.ruleSet])
    const [guid, properties] = [derivedGuid(content), propertiesOf(content)]
    const isFree = this.withId(guid).every((it) => propertiesOf(it) === properties)
    return isFree ? guid : derivedGuid({ ...content, schema: properties + content.schema })
  }

  withText(schema: string): SchemaVersion[] {
    return this.indexes.text.get(schema)
  }

  referrersOf(name: VersionName): SchemaVersion[] {
    return this.indexes.reference.get(nameOf(name))
  }

  /** Confluent's registry lets the references of a soft-deleted version be removed, so those versions do not count. */
  withMissingReferences(): SchemaVersion[] {
    const missing = [...this.indexes.reference.entries].filter(([name]) => !this.indexes.name.entries.has(name))
    // The version -1 stands for the latest.
    return missing.filter(([name]) => !name.startsWith('-')).flatMap(([, referrers]) => [...referrers].filter((it) => !it.deleted))
  }

  ownConfig(subject: string | null): Config | undefined {
    return this.configs.get(subject)
  }

  config(subject: string | null): Config & { readonly compatibilityLevel: CompatibilityLevel } {
    const [own, global] = [this.configs.get(subject), this.configs.get(null)]
    return {
      compatibilityLevel: own?.compatibilityLevel ?? global?.compatibilityLevel ?? 'BACKWARD',
      normalize: own?.normalize ?? global?.normalize,
      validateNewSchemas: own?.validateNewSchemas ?? global?.validateNewSchemas,
    }
  }

  ownMode(subject: string | null): Mode | undefined {
    return this.modes.get(subject)
  }

  mode(subject: string | null): Mode {
    const global = this.modes.get(null) ?? 'READWRITE'
    return global === 'READONLY_OVERRIDE' ? global : (this.modes.get(subject) ?? global)
  }

  private account(record: SchemaRecord, text: RecordText): void {
    const key = keyText(record)
    const references = record.keytype === 'SCHEMA' ? (record.value?.references.length ?? 0) : 0
    const overheadBytes = recordOverheadBytes + references * referenceOverheadBytes
    const sizes = this.stored.get(key) ?? new Map<string, number>()
    const bytes = text.value === null ? null : overheadBytes + text.key.length + text.value.length
    this.bytes += (bytes ?? 0) - (sizes.get(text.key) ?? 0)
    setOrDelete(sizes, text.key, bytes)
    setOrDelete(this.stored, key, sizes.size === 0 ? null : sizes)
  }

  private apply(record: SchemaRecord): void {
    switch (record.keytype) {
      case 'SCHEMA':
        return this.replace(record, record.value)
      case 'CONFIG':
        return setOrDelete(this.configs, record.subject, record.value)
      case 'MODE':
        return setOrDelete(this.modes, record.subject, record.value?.mode ?? null)
      case 'DELETE_SUBJECT':
        for (const it of this.versionsOf(record.subject))
          if (!it.deleted && it.version <= (record.value?.version ?? 0)) this.replace(it, { ...it, deleted: true })
        return
      case 'CLEAR_SUBJECT':
        if (record.value === null) return
        for (const subject of record.subject === null ? this.subjects() : [record.subject])
          for (const it of this.versionsOf(subject)) if (it.deleted) this.replace(it, null)
        return
      case 'NOOP':
        return
    }
  }

  private replace(name: VersionName, next: SchemaVersion | null): void {
    const previous = this.version(name)
    for (const index of Object.values(this.indexes)) {
      if (previous !== undefined) index.delete(previous)
      if (next !== null) index.add(next)
    }
    this.highestId = Math.max(this.highestId, next?.id ?? 0)
  }
}

function nameOf({ subject, version }: VersionName): string {
  return `${version} ${subject}`
}

function setOrDelete<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | null): void {
  if (value === null) map.delete(key)
  else map.set(key, value)
}
