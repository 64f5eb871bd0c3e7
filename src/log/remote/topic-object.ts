// The objects that describe a whole topic. A `folder` ends with a slash.
import type { Timestamp } from '../../base/units.ts'
import { parseStruct } from '../../protocol/json-struct.ts'
import { array, int32, int64, string, type StructOf, structs, uuid } from '../../protocol/schema.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

const formatVersion = 1
/** File systems and MinIO limit a name between slashes to 255 bytes. */
const folderTopicLengthMax = 200

const offsetFields = { group: string('0+'), partition: int32('0+'), offset: int64('0+'), metadata: string('0+') }
const topicFields = {
  /** After `topic restore`, the name and id differ from those of the folder. */
  name: string('0+'),
  topicId: uuid('0+'),
  partitionCount: int32('0+'),
  replicationFactor: int32('0+'),
  /** The object is written only when its content changes. */
  writtenAt: int64('0+'),
  configs: structs('0+', { name: string('0+'), value: string('0+') }),
  groupOffsets: structs('0+', offsetFields),
}
/** The objects of earlier releases lack these fields. */
const lossFields = {
  /** The id of `__consumer_offsets`, and the last unclean epoch of each of its partitions, when all groups were last read. */
  offsetsTopicId: string('0+'),
  uncleanEpochs: array('0+', 'int32'),
  /** The last unclean epochs of this topic at that time. */
  topicUncleanEpochs: array('0+', 'int32'),
  /**
   * The offsets that the cluster may have lost in their coordinator's `uncleanEpoch`. `staleOffset` is the one that it had instead, or -1.
   * An election after `topicUncleanEpoch` may have given the offset to another record.
   */
  lostOffsets: structs('0+', {
    ...offsetFields,
    staleOffset: int64('0+'),
    lostAt: int64('0+'),
    uncleanEpoch: int32('0+'),
    topicUncleanEpoch: int32('0+'),
  }),
}
const storedFields = { version: int32('0+'), crc: int64('0+'), ...topicFields }

export type OffsetLosses = StructOf<typeof lossFields>
export type TopicObject = StructOf<typeof topicFields> & Partial<OffsetLosses>

/** The lost offsets that their groups have neither got back nor replaced with a commit. */
export function stillLostOffsets({ groupOffsets, lostOffsets = [] }: TopicObject): OffsetLosses['lostOffsets'] {
  if (lostOffsets.length === 0) return []
  const keyOf = (it: (typeof groupOffsets)[number]): string => [it.group, it.partition, it.offset].join()
  const stored = new Set(groupOffsets.map(keyOf))
  return lostOffsets.filter((it) => stored.has(keyOf(it)))
}

export function topicFolder(clusterId: string, { topic, topicId }: { readonly topic: string; readonly topicId: string }): string {
  return `${clusterId}/${topic.slice(0, folderTopicLengthMax)}-${topicId}/`
}

export function topicObjectKey(folder: string): string {
  return `${folder}topic.json`
}

/** Each version of the topic object also has its own key in this folder, which a late write cannot replace. */
export function topicVersionsFolder(folder: string): string {
  return `${folder}topic-versions/`
}

export function topicVersionKey(folder: string, writtenAt: Timestamp): string {
  return `${topicVersionsFolder(folder)}${String(writtenAt).padStart(16, '0')}.json`
}

/** The newest readable version. `latest` is the content of `topic.json`, and `load` returns null for an unreadable object. */
export async function newestTopicObject(
  latest: TopicObject | null,
  versionKeys: readonly string[],
  load: (key: string) => Promise<TopicObject | null>,
): Promise<TopicObject | null> {
  for (const key of versionKeys.toReversed()) {
    const version = Number(/(\d{16})\.json$/.exec(key)?.[1]) > (latest?.writtenAt ?? -1) ? await load(key) : null
    if (version !== null) return version
  }
  return latest
}

/** The marker outlives the other objects, so that a restore never takes their remains for a topic. */
export function deletionMarkerKey(folder: string): string {
  return `${folder}deleted`
}

export function encodeTopicObject(topic: TopicObject): Buffer {
  return Buffer.from(JSON.stringify({ version: formatVersion, crc: checksumOf(topic), ...topic }))
}

/** Null if the object is corrupt, or has an unknown version. */
export function decodeTopicObject(bytes: Buffer): TopicObject | null {
  const stored = parseStruct(storedFields, bytes.toString()) as StructOf<typeof storedFields> | null
  if (stored === null || ('lostOffsets' in stored && parseStruct(lossFields, bytes.toString()) === null)) return null
  const { version, crc, ...topic } = stored
  return version === formatVersion && crc === checksumOf(topic) && topic.partitionCount > 0 && topic.replicationFactor > 0 ? topic : null
}

function checksumOf(topic: TopicObject): number {
  return crc32c(Buffer.from(JSON.stringify(topic)))
}
