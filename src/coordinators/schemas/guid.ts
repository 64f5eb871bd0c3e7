// Confluent's registry stores no GUID. It derives one from the MD5 digest of a schema (`Schema.getGuid`), and records carry it in a header.
import { createHash } from 'node:crypto'
import { jsonObjectOf } from '../../base/json.ts'

/** `metadata` and `ruleSet` are JSON. */
interface Hashed {
  readonly schema: string
  readonly references: readonly { readonly name: string; readonly subject: string; readonly version: number }[]
  readonly metadata?: string | undefined
  readonly ruleSet?: string | undefined
}

const marker = '\u0001'

/** The digest has no separators and omits the schema's type, so different schemas can have one GUID. */
export function derivedGuid({ schema, references, metadata, ruleSet }: Hashed): string {
  const hash = createHash('md5').update(schema)
  for (const { name, subject, version } of references) {
    const versionBytes = Buffer.alloc(4)
    versionBytes.writeInt32BE(version)
    hash.update(name).update(subject).update(versionBytes)
  }
  if (metadata !== undefined) hash.update(marker + metadataText(fieldsOf(jsonObjectOf(metadata))))
  if (ruleSet !== undefined) hash.update(marker + ruleSetText(fieldsOf(jsonObjectOf(ruleSet))))
  return guidOfDigest(hash.digest())
}

export function guidOfDigest(digest: Buffer): string {
  return digest.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}

type Fields = Readonly<Record<string, unknown>>

function metadataText({ tags, properties, sensitive }: Fields): string {
  return mapText(tags, setText) + mapText(properties, scalarText) + setText(sensitive)
}

/** A rule set's `enableAt` is not part of the digest. */
function ruleSetText({ migrationRules, domainRules, encodingRules }: Fields): string {
  return [migrationRules, domainRules, encodingRules]
    .flatMap(itemsOf)
    .map((it) => ruleText(fieldsOf(it)))
    .join('')
}

function ruleText({ name, doc, kind, mode, type, tags, params, expr, onSuccess, onFailure, disabled }: Fields): string {
  const head = [name, doc, kind ?? 'TRANSFORM', mode ?? 'WRITEREAD', type].map(scalarText)
  const tail = [expr, onSuccess, onFailure].map(scalarText)
  return [...head, setText(tags), mapText(params, scalarText), ...tail, disabled === true ? marker : ''].join('')
}

/** Java's sorted collections compare UTF-16 code units, as `sort` does. */
function mapText(map: unknown, valueText: (value: unknown) => string): string {
  const fields = fieldsOf(map)
  return Object.keys(fields)
    .sort()
    .map((key) => key + valueText(fields[key]))
    .join('')
}

function setText(set: unknown): string {
  return [...new Set(itemsOf(set).map(scalarText))].sort().join('')
}

function scalarText(value: unknown): string {
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean' ? String(value) : ''
}

function itemsOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : []
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' ? { ...value } : {}
}
