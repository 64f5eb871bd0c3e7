// The files that describe backups and runs: types, encoding and validation. See docs/internals/backup-format.md.
import { createHash, timingSafeEqual } from 'node:crypto'
import { gunzipSync, gzipSync } from 'node:zlib'
import * as v from 'valibot'
import { jsonObjectOf } from '../../base/json.ts'
import { sum } from '../../base/lists.ts'
import type { Entropy } from '../../base/ports.ts'
import type { Millis, Offset, Timestamp, Uuid } from '../../base/units.ts'
import { version as odradekVersion } from '../../base/version.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { GroupOffset } from '../../network/client/copied-offsets.ts'
import type { DeadLetterTopic } from '../../network/client/share-progress.ts'
import type { FinishedRange } from '../../protocol/finished-ranges.ts'
import { isValidTopicName } from '../../protocol/topic-names.ts'
import { isBackupId, runOfObject } from './keys.ts'
import { outlineOf } from './outline.ts'
import type { Encryption, RecordCipher } from './record-cipher.ts'
import { type ClusterSettings, type Configs, configsSchema, encryptedSchema, objectOf, settingsSchema } from './settings-format.ts'

/** The format of encrypted manifests and checkpoints. All earlier ones are read. */
export const formatVersion = 3
/** The format of all other new files, which earlier releases can read too. */
export const plainFormatVersion = 2
/** Below the longest string that Node supports. It holds about two million objects. */
const contentBytesMax = 480 * 1024 ** 2

/** Consecutive batches of one partition, as the cluster returned them. */
export interface BackupObject {
  readonly key: string
  readonly sizeBytes: number
  readonly sha256: string
  readonly baseOffset: Offset
  readonly nextOffset: Offset
  /** Present if the batches are a byte range of `key`. `sizeBytes` and `sha256` then describe that range. */
  readonly pack?: PackPlace | undefined
  /** The start of the run that wrote it. Absent in format 1. */
  readonly storedAt?: Timestamp | undefined
}

/** A pack is a stored object that holds batches of several partitions. */
export interface PackPlace {
  readonly start: number
  /** Of the whole pack. */
  readonly sizeBytes: number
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
  /** Missing if the copy began in format 1. */
  readonly origin?: Origin | undefined
}

/** The time of a copy's first fetch, and the offset below which the log was compacted then. */
export interface Origin {
  readonly at: Timestamp
  readonly cleanedBelow: Offset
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
  /** The run could not read the partition, so the copy may end before the cut. */
  readonly isUnreadable?: boolean | undefined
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
  /** Absent too if the cluster has never reported it, and in releases up to 0.6.0. */
  readonly restoredFrom?: RestoreSource | undefined
}

export interface RestoreSource {
  readonly backupId: string
  /** A hash of that id and the topic's name in that backup. */
  readonly sourceTopicId: Uuid
}

/** The last backup with records of a topic. */
export interface LastCopy extends Pick<BackupTopic, 'name' | 'topicId'> {
  readonly backupId: string
}

/** `end` follows the last offset. */
export interface DroppedRange {
  readonly partition: number
  readonly start: Offset
  readonly end: Offset
}

/** A topic or records that the cluster has lost, and that a backup still has; see drops.ts. */
export interface StoredDrop extends Pick<BackupTopic, 'name' | 'topicId'> {
  readonly clusterId: string
  /** gone, recreated, records, truncated, retention, policy, or a kind of a later release. */
  readonly kind: string
  /** The backup that has the records. */
  readonly holderId: string
  /** The id and the time of the first backup with this drop. */
  readonly foundIn: string
  readonly foundAt: Timestamp
  /** The offsets in the holder. Absent for a whole topic, and for a drop of which only the holder is stored. */
  readonly ranges?: readonly DroppedRange[] | undefined
  /** Only in a manifest: the holders of earlier drops of the same topic and kind, oldest first; see drop-list.ts. */
  readonly earlierHolderIds?: readonly string[] | undefined
}

export interface BackupGroupOffset extends Omit<GroupOffset, 'timerTopic'> {
  /** The offset is the start offset of a share group. */
  readonly isShare: boolean
}

/** An earlier backup that a later one cannot replace. */
export interface Loss {
  readonly id: string
  readonly reason: string
  /** The two have different cluster ids and topic names, so their clusters may only share the location. */
  readonly isUnrelated?: boolean | undefined
  /** The time since the first backup with this loss, which has none. */
  readonly lastedMs?: Millis | undefined
}

/** The place of a backup among the others; see series.ts. Format 1 has none of it. */
interface Lineage {
  /** The highest id of a backup at the start of the run; empty if there was none. */
  readonly followsId?: string | undefined
  /** Starts with the last good backup. Empty for a good one. */
  readonly worseThan?: readonly Loss[] | undefined
  /** The run uses no objects of earlier backups. */
  readonly isFull?: boolean | undefined
  /** For plain records: true after --no-encrypt, and false if the location had no key. Releases up to 0.6.0 do not write it. */
  readonly isPlainByChoice?: boolean | undefined
}

interface OmissionDetail {
  /** An `OmissionKind`, or a kind of a later release. */
  readonly kind: string
  readonly names?: readonly string[] | undefined
}

export interface Manifest extends Lineage {
  /** The reader lacks the key, so this is only the readable part of the manifest; see outline.ts. */
  readonly isOutline?: true | undefined
  readonly version: number
  readonly id: string
  readonly clusterId: string
  readonly startedAt: Timestamp
  readonly cutAt: Timestamp
  /** The topic patterns; null for a whole cluster. */
  readonly selection: readonly string[] | null
  readonly copiedBytes: number
  readonly topics: readonly BackupTopic[]
  readonly groupOffsets: readonly BackupGroupOffset[]
  /** Present if all objects are encrypted. */
  readonly encryption?: Encryption | undefined
  readonly settings: ClusterSettings
  readonly omissions: readonly string[]
  /** In the order of `omissions`. Releases up to 0.6.0 do not write it. */
  readonly omissionDetails?: readonly OmissionDetail[] | undefined
  /** The topics that --exclude has left out. */
  readonly excluded?: readonly string[] | undefined
  /** The topics that --trimmed has named. */
  readonly trimmed?: readonly string[] | undefined
  /** The topics whose records are only in earlier backups. It saves reading those. Releases up to 0.6.0 do not write it. */
  readonly formerTopics?: readonly LastCopy[] | undefined
  /** Includes those of earlier backups. Releases up to 0.7.0 do not write it. */
  readonly drops?: readonly StoredDrop[] | undefined
}

/** The header of a manifest, which can be read without its content. A checkpoint's `cutAt` is the time at which it was written. */
export interface BackupSummary extends Lineage, Pick<Manifest, 'id' | 'clusterId' | 'startedAt' | 'cutAt' | 'selection' | 'copiedBytes'> {
  /** Present if the records are encrypted. Only backups with the same value share objects. */
  readonly keyId?: string | undefined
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

export function hasRecords({ partitions }: BackupTopic): boolean {
  return partitions.some((it) => it.objects.length > 0)
}

/** False for a drop of only some records. */
export function dropsTopic({ kind }: StoredDrop): boolean {
  return kind === 'gone' || kind === 'recreated'
}

/** Two backups of a topic can differ at the same offsets, so the controller must not let the restore of one continue that of the other. */
export function sourceTopicIdOf(backupId: string, name: string): Uuid {
  return Buffer.from(sha256Of(`${backupId} ${name}`), 'hex').toString('base64url', 0, 16)
}

export function summaryOf({
  id,
  clusterId,
  startedAt,
  cutAt,
  selection,
  copiedBytes,
  encryption,
  topics,
  omissions,
  followsId,
  worseThan,
  isFull,
  isPlainByChoice,
}: Manifest): BackupSummary {
  return {
    id,
    clusterId,
    startedAt,
    cutAt,
    selection,
    copiedBytes,
    ...(encryption && { keyId: encryption.salt }),
    topicCount: topics.length,
    partitionCount: sum(topics, (it) => it.partitions.length),
    objectCount: sum(objectsOf(topics), () => 1),
    sizeBytes: sum(objectsOf(topics), (it) => it.sizeBytes),
    omissionCount: omissions.length,
    ...(followsId !== undefined && { followsId }),
    ...(worseThan && { worseThan }),
    ...(isFull && { isFull }),
    ...(isPlainByChoice !== undefined && { isPlainByChoice }),
  }
}

export function sha256Of(bytes: Buffer | string): string {
  return createHash('sha256').update(bytes).digest('hex')
}

export type ManifestKind = 'manifest' | 'checkpoint'

/** The keys of a reader. */
export interface Keyring {
  /** Null if the reader lacks that key. */
  open(encryption: Encryption): RecordCipher | null
}

/** The fields of a header that can have names. */
type HeaderSecrets = Pick<BackupSummary, 'selection' | 'worseThan'>

/** The further fields of an encrypted file's header. */
interface EncryptedHeader {
  readonly encryption: Encryption
  /** The encrypted `HeaderSecrets`, in Base64. */
  readonly secrets: string
  /** The content is the outline, followed by the encrypted manifest. */
  readonly outlineBytes: number
}

/** Stores it readable. Refuses a manifest that could not be read back. */
export function encodeManifest(manifest: Manifest): Buffer {
  checkWritable(manifest)
  return encodeFile(plainFormatVersion, summaryOf(manifest), compress(manifest.id, manifest))
}

/** Leaves only the outline readable. */
export function encryptManifest(manifest: Manifest, cipher: RecordCipher, entropy: Entropy, kind: ManifestKind = 'manifest'): Buffer {
  checkWritable(manifest)
  const { id, selection, worseThan } = manifest
  const outline = outlineOf(manifest, cipher)
  const readable = compress(id, outline)
  const secrets: HeaderSecrets = { selection, worseThan }
  const header: BackupSummary & EncryptedHeader = {
    ...summaryOf(outline),
    encryption: cipher.encryption,
    secrets: cipher.encrypt(Buffer.from(JSON.stringify(secrets)), 'header', entropy).toString('base64'),
    outlineBytes: readable.length,
  }
  const content = Buffer.concat([readable, cipher.encrypt(compress(id, manifest), 'content', entropy)])
  return encodeFile(formatVersion, header, content, (line) => cipher.macOf(kind, line))
}

function checkWritable(manifest: Manifest): void {
  const problem = manifestProblem(manifest)
  if (problem !== null) throw new AdminError('INVALID_ARGUMENT', `Cannot write backup ${manifest.id}: ${problem}.`)
}

/**
 * Authenticates the file if `keys` has its key. Without that key, an encrypted file gives only its outline.
 * Like the other decoders, it throws CORRUPT_MESSAGE or UNSUPPORTED_VERSION. `name` is the file's name in these errors.
 */
export function decodeManifest(bytes: Buffer, id: string, name: string, keys?: Keyring, kind: ManifestKind = 'manifest'): Manifest {
  const file = split(bytes, id, name)
  const content = checkedContent(file)
  const { summary, encrypted, cipher } = openHeader(file, keys, kind)
  const manifest = encrypted === null ? checked(parse(content, name), name) : openContent(content, name, encrypted, cipher)
  const header: Record<string, unknown> = { ...summary }
  const differing = Object.entries(summaryOf(manifest)).find(([field, it]) => JSON.stringify(it) !== JSON.stringify(header[field]))
  if (differing !== undefined) throw damaged(name, `its header and its content differ in ${differing[0]}`)
  // Format 2 names the key only in its content.
  if (encrypted === null && manifest.encryption !== undefined) {
    const earlierCipher = keys?.open(manifest.encryption)
    if (earlierCipher?.needsMac(manifest.encryption)) checkMac(file, earlierCipher, kind)
  }
  return manifest
}

/** `bytes` may end after the header. Without the key, the names in an encrypted header stay hidden. */
export function decodeSummary(bytes: Buffer, id: string, name: string, keys?: Keyring, kind: ManifestKind = 'manifest'): BackupSummary {
  return openHeader(split(bytes, id, name), keys, kind).summary
}

function openHeader(file: StoredFile, keys: Keyring | undefined, kind: ManifestKind) {
  const { header, name } = file
  const isEncrypted = file.version > plainFormatVersion
  const path = invalidPath(summarySchema, header) ?? (isEncrypted ? invalidPath(encryptedHeaderSchema, header) : null)
  if (path !== null) throw damaged(name, `the field header${path} is invalid`)
  const { contentSha256: _, mac: _mac, encryption, secrets, outlineBytes, ...rest } = header
  const summary = rest as unknown as BackupSummary
  const encrypted = isEncrypted ? ({ encryption, secrets, outlineBytes } as EncryptedHeader) : null
  const cipher = encrypted && keys?.open(encrypted.encryption)
  if (!cipher) return { summary, encrypted, cipher: null }
  checkMac(file, cipher, kind)
  const opened = JSON.parse(decrypted(Buffer.from(encrypted.secrets, 'base64'), name, cipher, 'header').toString()) as HeaderSecrets
  return { summary: { ...summary, ...opened }, encrypted, cipher }
}

function openContent(content: Buffer, name: string, { encryption, outlineBytes }: EncryptedHeader, cipher: RecordCipher | null): Manifest {
  if (cipher !== null) return checked(parse(decrypted(content.subarray(outlineBytes), name, cipher, 'content'), name), name)
  // An outline is not authenticated, so it must not name a key that the reader has.
  return { ...checked(parse(content.subarray(0, outlineBytes), name), name, true), encryption }
}

function checked(content: unknown, name: string, isOutline = false): Manifest {
  const problem = manifestProblem(content, isOutline)
  if (problem !== null) throw damaged(name, problem)
  return content as Manifest
}

function decrypted(stored: Buffer, name: string, cipher: RecordCipher, part: 'header' | 'content'): Buffer {
  const plain = cipher.decrypt(stored, part)
  if (plain === null) throw changed(name)
  return plain
}

/** The MAC is the last field of the header. It covers the rest of that line, and so the content's checksum. */
function checkMac({ line, name }: StoredFile, cipher: RecordCipher, kind: ManifestKind): void {
  const [, start, mac] = /^(.*),"mac":"([0-9a-f]{64})"\}$/s.exec(line) ?? []
  if (mac === undefined || !timingSafeEqual(Buffer.from(mac), Buffer.from(cipher.macOf(kind, `${start}}`)))) throw changed(name)
}

/** The keys of the earlier objects that a run may use. */
export function encodeReusedKeys(id: string, keys: readonly string[]): Buffer {
  return encodeFile(plainFormatVersion, { id }, compress(id, [...new Set(keys)]))
}

export function decodeReusedKeys(bytes: Buffer, id: string, name: string): readonly string[] {
  const keys = parse(checkedContent(split(bytes, id, name)), name)
  if (!v.is(v.array(objectKeySchema), keys)) throw damaged(name, 'it is not a list of object keys')
  return keys
}

/** The position after the two lines of the header, or -1. */
export function headerEnd(bytes: Buffer): number {
  const at = bytes.indexOf('\n', bytes.indexOf('\n') + 1)
  return at < 0 ? -1 : at + 1
}

function encodeFile(version: number, header: { readonly id: string }, content: Buffer, macOf?: (line: string) => string): Buffer {
  const fields = { ...header, contentSha256: sha256Of(content) }
  const line = JSON.stringify({ ...fields, mac: macOf?.(JSON.stringify(fields)) })
  return Buffer.concat([Buffer.from(`odradek-backup ${version} ${sha256Of(line)}\n${line}\n`), content])
}

function compress(id: string, content: unknown): Buffer {
  return gzipSync(jsonWithinLimit(id, content), { level: 1 })
}

function jsonWithinLimit(id: string, content: unknown): Buffer {
  try {
    const json = Buffer.from(JSON.stringify(content))
    if (json.length <= contentBytesMax) return json
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
  }
  throw new AdminError('INVALID_ARGUMENT', `The manifest of backup ${id} exceeds ${contentBytesMax} bytes. Back up fewer topics at once.`)
}

type StoredFile = ReturnType<typeof split>

function split(bytes: Buffer, id: string, name: string) {
  const [start = '', version] = /^odradek-backup ([1-9]\d{0,8})\b/.exec(bytes.toString('latin1', 0, 32)) ?? []
  if (version === undefined) throw damaged(name, 'it does not start with "odradek-backup" and a format version')
  if (Number(version) > formatVersion)
    throw new AdminError(
      'UNSUPPORTED_VERSION',
      `${name} has backup format ${version}, and Odradek ${odradekVersion} reads formats up to ${formatVersion}. ` +
        'Use a newer release of Odradek.',
    )
  const end = headerEnd(bytes)
  const [checksum, line = ''] = bytes.toString('utf8', start.length, end).split('\n')
  const header = checksum === ` ${sha256Of(line)}` ? jsonObjectOf(line) : null
  if (header === null) throw damaged(name, 'its header does not match its checksum')
  if (header['id'] !== id) throw damaged(name, 'it was renamed, and its header has another id')
  return { name, version: Number(version), header, line, content: bytes.subarray(end) }
}

function checkedContent({ name, header, content }: StoredFile): Buffer {
  if (sha256Of(content) !== header['contentSha256']) throw damaged(name, 'its content does not match its checksum')
  return content
}

function parse(compressed: Buffer, name: string): unknown {
  try {
    return JSON.parse(gunzipSync(compressed, { maxOutputLength: contentBytesMax }).toString())
  } catch {
    throw damaged(name, `its content is not gzip-compressed JSON of at most ${contentBytesMax} bytes`)
  }
}

function damaged(name: string, problem: string): AdminError {
  return new AdminError('CORRUPT_MESSAGE', `${name} is damaged: ${problem}.`)
}

function changed(name: string): AdminError {
  return damaged(name, "it fails authentication with the backup's key, so it was changed after the backup")
}

/** The path from `value` to its first invalid part, or null. */
function invalidPath(schema: v.GenericSchema, value: unknown): string | null {
  const [issue] = v.safeParse(schema, value, { abortEarly: true }).issues ?? []
  if (issue === undefined) return null
  return (issue.path ?? []).map(({ key }) => (typeof key === 'number' ? `[${key}]` : `.${String(key)}`)).join('')
}

const integer = (min: number, max = Number.MAX_SAFE_INTEGER) => v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
const text = v.string()
const flag = v.boolean()
const count = integer(0)
/** The range of `Date`. */
const time = integer(0, 8.64e15)
const topicName = v.pipe(text, v.check(isValidTopicName))
const objectKeySchema = v.pipe(
  text,
  v.check((it) => runOfObject(it) !== null),
)
const backupId = v.pipe(text, v.check(isBackupId))
const commonFields = {
  id: backupId,
  clusterId: text,
  startedAt: time,
  cutAt: time,
  selection: v.nullable(v.array(text)),
  copiedBytes: count,
  followsId: v.optional(text),
  worseThan: v.optional(
    v.array(objectOf<Loss>({ id: text, reason: text, isUnrelated: v.optional(v.boolean()), lastedMs: v.optional(count) })),
  ),
  isFull: v.optional(v.boolean()),
  isPlainByChoice: v.optional(flag),
}
const summarySchema = objectOf<BackupSummary>({
  ...commonFields,
  keyId: v.optional(text),
  topicCount: count,
  partitionCount: count,
  objectCount: count,
  sizeBytes: count,
  omissionCount: count,
})
const encryptionSchema = objectOf<Encryption>({
  salt: text,
  check: text,
  wrappedKey: v.optional(encryptedSchema),
  hasMac: v.optional(flag),
})
const encryptedHeaderSchema = objectOf<EncryptedHeader>({ encryption: encryptionSchema, secrets: text, outlineBytes: count })
const objectSchema = objectOf<BackupObject>({
  key: objectKeySchema,
  sizeBytes: integer(1),
  sha256: v.pipe(text, v.regex(/^[0-9a-f]{64}$/)),
  baseOffset: count,
  nextOffset: count,
  storedAt: v.optional(time),
  pack: v.optional(objectOf<PackPlace>({ start: count, sizeBytes: integer(1) })),
})
const number = v.pipe(v.number(), v.finite())
const replacementsSchema = objectOf<Replacements>({ endOffset: number, leaderEpoch: number })
const continuationSchema = objectOf<Continuation>({
  nextOffset: number,
  leaderEpoch: integer(-1, 2 ** 31 - 1),
  crc: number,
  batchBytes: number,
  compactionId: number,
  replacements: v.optional(replacementsSchema),
  origin: v.optional(objectOf<Origin>({ at: number, cleanedBelow: number })),
})
const partitionSchema = objectOf<BackupPartition>({
  logStartOffset: count,
  endOffset: count,
  objects: v.array(objectSchema),
  abortedMarkers: v.array(count),
  isUnreadable: v.optional(v.boolean()),
  continuation: v.nullable(continuationSchema),
})
const topicSchema = objectOf<BackupTopic>({
  name: topicName,
  topicId: v.pipe(text, v.regex(/^[\w-]{22}$/)),
  replicationFactor: integer(1, 2 ** 15 - 1),
  configs: configsSchema,
  inherited: configsSchema,
  partitions: v.array(partitionSchema),
  restoredFrom: v.optional(objectOf<RestoreSource>({ backupId: text, sourceTopicId: text })),
})
const groupOffsetSchema = objectOf<BackupGroupOffset>({
  group: text,
  topic: topicName,
  partition: integer(0, 2 ** 31 - 1),
  offset: count,
  metadata: text,
  isShare: flag,
  finished: v.optional(v.array(objectOf<FinishedRange>({ firstOffset: count, lastOffset: count, isAccepted: flag }))),
  deadLetterTopic: v.optional(objectOf<DeadLetterTopic>({ name: topicName, partitionCount: count })),
})
const dropSchema = objectOf<StoredDrop>({
  name: topicName,
  topicId: text,
  clusterId: text,
  kind: text,
  holderId: text,
  foundIn: backupId,
  foundAt: time,
  ranges: v.optional(v.array(objectOf<DroppedRange>({ partition: count, start: count, end: count }))),
  earlierHolderIds: v.optional(v.array(backupId)),
})
const manifestSchema = objectOf<Manifest>({
  ...commonFields,
  version: integer(1, formatVersion),
  isOutline: v.optional(v.literal(true)),
  encryption: v.optional(encryptionSchema),
  settings: settingsSchema,
  topics: v.array(topicSchema),
  groupOffsets: v.array(groupOffsetSchema),
  omissions: v.array(text),
  omissionDetails: v.optional(v.array(objectOf<OmissionDetail>({ kind: text, names: v.optional(v.array(text)) }))),
  excluded: v.optional(v.array(text)),
  trimmed: v.optional(v.array(text)),
  formerTopics: v.optional(v.array(objectOf<LastCopy>({ name: topicName, topicId: text, backupId: text }))),
  drops: v.optional(v.array(dropSchema)),
})

function manifestProblem(value: unknown, isOutline = false): string | null {
  const path = invalidPath(manifestSchema, value)
  if (path !== null) return `the field manifest${path} is invalid`
  const { topics, isOutline: isMarked = false } = value as Manifest
  if (isMarked !== isOutline) return 'the field manifest.isOutline is invalid'
  const names = new Set<string>()
  for (const { name, partitions } of topics) {
    if (names.has(name)) return `topic ${name} appears twice`
    if (partitions.length === 0) return `topic ${name} has no partitions`
    names.add(name)
    const at = partitions.findIndex((it) => !isOutline && !isInOrder(it))
    if (at >= 0) return `the offsets of ${name}-${at} are out of order`
  }
  return null
}

function isInOrder({ logStartOffset, endOffset, objects, abortedMarkers }: BackupPartition): boolean {
  let next = 0
  for (const { baseOffset, nextOffset } of objects) {
    if (baseOffset < next || nextOffset <= baseOffset) return false
    next = nextOffset
  }
  return Math.max(next, logStartOffset) <= endOffset && abortedMarkers.every((it) => it < endOffset)
}
