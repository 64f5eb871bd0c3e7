// The files that describe backups and runs: types, encoding and validation. See docs/reference/backup-format.md.
import { createHash } from 'node:crypto'
import { gunzipSync, gzipSync } from 'node:zlib'
import { jsonObjectOf } from '../../base/json.ts'
import { sum } from '../../base/lists.ts'
import { messageOf } from '../../base/log-text.ts'
import type { Offset, Timestamp, Uuid } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { GroupOffset } from '../../network/client/copied-offsets.ts'
import type { DeadLetterTopic } from '../../network/client/share-progress.ts'
import type { FinishedRange } from '../../protocol/finished-ranges.ts'
import { isValidTopicName } from '../../protocol/topic-names.ts'
import { isBackupId, runOfObject } from './keys.ts'
import { type ClusterSettings, type Configs, parseSettings } from './settings-format.ts'

export const formatVersion = 1
/** Below the longest string that Node supports. It holds about two million objects. */
const contentBytesMax = 480 * 1024 ** 2

/** Consecutive batches of one partition, as the cluster returned them. */
export interface BackupObject {
  readonly key: string
  readonly sizeBytes: number
  readonly sha256: string
  readonly baseOffset: Offset
  readonly nextOffset: Offset
}

/** The next run uses it to check that the log still continues the objects. A restore takes the last leader epoch from it. */
export interface Continuation {
  /** These four describe the last batch of the objects. */
  readonly nextOffset: Offset
  readonly leaderEpoch: number
  readonly crc: number
  readonly batchBytes: number
  /** -1 if unknown. */
  readonly compactionId: number
  /** Present while the objects lack values that compaction has replaced, and may not reach the replacements yet. */
  readonly replacements?: Replacements | undefined
}

/** The replacements are below `endOffset` in the log of the leader of `leaderEpoch`. */
export interface Replacements {
  readonly endOffset: Offset
  readonly leaderEpoch: number
}

export interface BackupPartition {
  /** The first object may start below it. */
  readonly logStartOffset: Offset
  /** No object ends above it. */
  readonly endOffset: Offset
  /** In offset order, without overlaps. */
  readonly objects: readonly BackupObject[]
  /** The offsets of the commit markers that a restore turns into aborts. */
  readonly abortedMarkers: readonly Offset[]
  /** With null, the next run copies the partition again. */
  readonly continuation: Continuation | null
}

export interface BackupTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly replicationFactor: number
  /** Set on the topic itself. */
  readonly configs: Configs
  /** The cluster's defaults that decide which records are kept or accepted. */
  readonly inherited: Configs
  /** By partition number. */
  readonly partitions: readonly BackupPartition[]
}

export interface BackupGroupOffset extends GroupOffset {
  /** The offset is the start offset of a share group. */
  readonly isShare: boolean
}

export interface Manifest {
  readonly version: typeof formatVersion
  readonly id: string
  readonly clusterId: string
  readonly startedAt: Timestamp
  readonly cutAt: Timestamp
  /** The topic patterns; null for a whole cluster. */
  readonly selection: readonly string[] | null
  readonly copiedBytes: number
  readonly topics: readonly BackupTopic[]
  readonly groupOffsets: readonly BackupGroupOffset[]
  readonly settings: ClusterSettings
  readonly omissions: readonly string[]
}

/** The header of a manifest, which can be read without its content. A checkpoint's `cutAt` is the time at which it was written. */
export interface BackupSummary extends Pick<Manifest, 'id' | 'clusterId' | 'startedAt' | 'cutAt' | 'selection' | 'copiedBytes'> {
  readonly topicCount: number
  readonly partitionCount: number
  readonly objectCount: number
  /** Includes the objects that are shared with other backups. */
  readonly sizeBytes: number
  readonly omissionCount: number
}

export function* objectsOf(topics: readonly BackupTopic[]): Generator<BackupObject> {
  for (const { partitions } of topics) for (const { objects } of partitions) yield* objects
}

export function summaryOf({ id, clusterId, startedAt, cutAt, selection, copiedBytes, topics, omissions }: Manifest): BackupSummary {
  return {
    id,
    clusterId,
    startedAt,
    cutAt,
    selection,
    copiedBytes,
    topicCount: topics.length,
    partitionCount: sum(topics, (it) => it.partitions.length),
    objectCount: sum(objectsOf(topics), () => 1),
    sizeBytes: sum(objectsOf(topics), (it) => it.sizeBytes),
    omissionCount: omissions.length,
  }
}

export function sha256Of(bytes: Buffer | string): string {
  return createHash('sha256').update(bytes).digest('hex')
}

/** Refuses a manifest that could not be read back. */
export function encodeManifest(manifest: Manifest): Buffer {
  const problem = manifestProblem(manifest)
  if (problem !== null) throw new AdminError('INVALID_ARGUMENT', `Cannot write backup ${manifest.id}: ${problem}.`)
  return encodeFile(summaryOf(manifest), manifest)
}

/** Like the other decoders, it throws CORRUPT_MESSAGE or UNSUPPORTED_VERSION. `name` is the file's name in these errors. */
export function decodeManifest(bytes: Buffer, id: string, name: string): Manifest {
  const content = contentOf(bytes, id, name)
  const problem = manifestProblem(content)
  if (problem !== null) throw damaged(name, problem)
  const manifest = content as Manifest
  const header: Record<string, unknown> = { ...decodeSummary(bytes, id, name) }
  const differing = Object.entries(summaryOf(manifest)).find(([field, it]) => JSON.stringify(it) !== JSON.stringify(header[field]))
  if (differing !== undefined) throw damaged(name, `its header and its content differ in ${differing[0]}`)
  return manifest
}

/** `bytes` may end after the header. */
export function decodeSummary(bytes: Buffer, id: string, name: string): BackupSummary {
  const { header } = split(bytes, id, name)
  const path = summaryRule(header)
  if (path !== null) throw damaged(name, `the field header${path} is invalid`)
  const { contentSha256: _, ...summary } = header
  return summary as unknown as BackupSummary
}

/** The keys of the earlier objects that a run may use. */
export function encodeReusedKeys(id: string, keys: readonly string[]): Buffer {
  return encodeFile({ id }, keys)
}

export function decodeReusedKeys(bytes: Buffer, id: string, name: string): readonly string[] {
  const keys = contentOf(bytes, id, name)
  if (listOf(objectKeyRule)(keys) !== null) throw damaged(name, 'it is not a list of object keys')
  return keys as string[]
}

/** The position after the two lines of the header, or -1. */
export function headerEnd(bytes: Buffer): number {
  const at = bytes.indexOf('\n', bytes.indexOf('\n') + 1)
  return at < 0 ? -1 : at + 1
}

function encodeFile(header: { readonly id: string }, content: unknown): Buffer {
  const compressed = gzipSync(jsonWithinLimit(header.id, content), { level: 1 })
  const line = JSON.stringify({ ...header, contentSha256: sha256Of(compressed) })
  return Buffer.concat([Buffer.from(`odradek-backup ${formatVersion} ${sha256Of(line)}\n${line}\n`), compressed])
}

function jsonWithinLimit(id: string, content: unknown): Buffer {
  try {
    const json = Buffer.from(JSON.stringify(content))
    if (json.length <= contentBytesMax) return json
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
  }
  throw new AdminError(
    'INVALID_ARGUMENT',
    `The manifest of backup ${id} exceeds ${contentBytesMax} bytes. Use --full to merge small objects, or back up fewer topics at once.`,
  )
}

function split(bytes: Buffer, id: string, name: string) {
  const [start = '', version] = /^odradek-backup ([1-9]\d{0,8})\b/.exec(bytes.toString('latin1', 0, 32)) ?? []
  if (version === undefined) throw damaged(name, 'it does not start with "odradek-backup" and a format version')
  if (Number(version) > formatVersion)
    throw new AdminError(
      'UNSUPPORTED_VERSION',
      `${name} has backup format ${version}, and this release reads format ${formatVersion}. Use a newer release of Odradek.`,
    )
  const end = headerEnd(bytes)
  const [checksum, line = ''] = bytes.toString('utf8', start.length, end).split('\n')
  const header = checksum === ` ${sha256Of(line)}` ? jsonObjectOf(line) : null
  if (header === null) throw damaged(name, 'its header does not match its checksum')
  if (header['id'] !== id) throw damaged(name, 'it was renamed, and its header has another id')
  return { header, compressed: bytes.subarray(end) }
}

function contentOf(bytes: Buffer, id: string, name: string): unknown {
  const { header, compressed } = split(bytes, id, name)
  if (sha256Of(compressed) !== header['contentSha256']) throw damaged(name, 'its content does not match its checksum')
  try {
    return JSON.parse(gunzipSync(compressed, { maxOutputLength: contentBytesMax }).toString())
  } catch {
    throw damaged(name, `its content is not gzip-compressed JSON of at most ${contentBytesMax} bytes`)
  }
}

function damaged(name: string, problem: string): AdminError {
  return new AdminError('CORRUPT_MESSAGE', `${name} is damaged: ${problem}.`)
}

/** Returns the path from `value` to its first invalid part, or null. Unknown fields are allowed. */
type Rule = (value: unknown) => string | null

function rule(isValid: (value: unknown) => boolean): Rule {
  return (value) => (isValid(value) ? null : '')
}

function textThat(isValid: (text: string) => boolean): Rule {
  return rule((it) => typeof it === 'string' && isValid(it))
}

function integer(min: number, max = Number.MAX_SAFE_INTEGER): Rule {
  return rule((it) => typeof it === 'number' && Number.isInteger(it) && it >= min && it <= max)
}

function listOf(itemRule: Rule): Rule {
  return (value) => {
    if (!Array.isArray(value)) return ''
    const at = value.findIndex((it) => itemRule(it) !== null)
    return at < 0 ? null : `[${at}]${itemRule(value[at])}`
  }
}

function optional(valueRule: Rule): Rule {
  return (value) => (value === undefined ? null : valueRule(value))
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function objectOf<T>(fields: Record<keyof T, Rule>): Rule {
  const rules = Object.entries<Rule>(fields)
  return (value) => {
    if (!isRecord(value)) return ''
    for (const [name, fieldRule] of rules) {
      const path = fieldRule(value[name])
      if (path !== null) return `.${name}${path}`
    }
    return null
  }
}

const text = textThat(() => true)
const count = integer(0)
/** The range of `Date`. */
const time = integer(0, 8.64e15)
const topicName = textThat(isValidTopicName)
const objectKeyRule = textThat((it) => runOfObject(it) !== null)
const configs = rule((it) => isRecord(it) && Object.values(it).every((value) => typeof value === 'string'))
const commonFields = {
  id: textThat(isBackupId),
  clusterId: text,
  startedAt: time,
  cutAt: time,
  selection: (it: unknown) => (it === null ? null : listOf(text)(it)),
  copiedBytes: count,
}
const summaryRule = objectOf<BackupSummary>({
  ...commonFields,
  topicCount: count,
  partitionCount: count,
  objectCount: count,
  sizeBytes: count,
  omissionCount: count,
})
const objectRule = objectOf<BackupObject>({
  key: objectKeyRule,
  sizeBytes: integer(1),
  sha256: textThat((it) => /^[0-9a-f]{64}$/.test(it)),
  baseOffset: count,
  nextOffset: count,
})
const number = rule(Number.isFinite)
const replacementsRule = objectOf<Replacements>({ endOffset: number, leaderEpoch: number })
const continuationRule = objectOf<Continuation>({
  nextOffset: number,
  leaderEpoch: integer(-1, 2 ** 31 - 1),
  crc: number,
  batchBytes: number,
  compactionId: number,
  replacements: optional(replacementsRule),
})
const partitionRule = objectOf<BackupPartition>({
  logStartOffset: count,
  endOffset: count,
  objects: listOf(objectRule),
  abortedMarkers: listOf(count),
  continuation: (it) => (it === null ? null : continuationRule(it)),
})
const topicRule = objectOf<BackupTopic>({
  name: topicName,
  topicId: textThat((it) => /^[\w-]{22}$/.test(it)),
  replicationFactor: integer(1, 2 ** 15 - 1),
  configs,
  inherited: configs,
  partitions: listOf(partitionRule),
})
const flag = rule((it) => typeof it === 'boolean')
const groupOffsetRule = objectOf<BackupGroupOffset>({
  group: text,
  topic: topicName,
  partition: integer(0, 2 ** 31 - 1),
  offset: count,
  metadata: text,
  isShare: flag,
  finished: optional(listOf(objectOf<FinishedRange>({ firstOffset: count, lastOffset: count, isAccepted: flag }))),
  deadLetterTopic: optional(objectOf<DeadLetterTopic>({ name: topicName, partitionCount: count })),
})
const manifestRule = objectOf<Omit<Manifest, 'settings'>>({
  ...commonFields,
  version: integer(formatVersion, formatVersion),
  topics: listOf(topicRule),
  groupOffsets: listOf(groupOffsetRule),
  omissions: listOf(text),
})

function manifestProblem(value: unknown): string | null {
  const path = manifestRule(value)
  if (path !== null) return `the field manifest${path} is invalid`
  const { topics, settings } = value as Manifest
  const names = new Set<string>()
  for (const { name, partitions } of topics) {
    if (names.has(name)) return `topic ${name} appears twice`
    if (partitions.length === 0) return `topic ${name} has no partitions`
    names.add(name)
    const at = partitions.findIndex((it) => !isInOrder(it))
    if (at >= 0) return `the offsets of ${name}-${at} are out of order`
  }
  try {
    parseSettings(settings)
    return null
  } catch (error) {
    return messageOf(error).replace(/^The (.*)\.$/, 'the $1')
  }
}

function isInOrder({ logStartOffset, endOffset, objects, abortedMarkers }: BackupPartition): boolean {
  let next = 0
  for (const { baseOffset, nextOffset } of objects) {
    if (baseOffset < next || nextOffset <= baseOffset) return false
    next = nextOffset
  }
  return Math.max(next, logStartOffset) <= endOffset && abortedMarkers.every((it) => it < endOffset)
}
