// The objects that describe a whole topic. A `folder` ends with a slash.
import { parseStruct } from '../../protocol/json-struct.ts'
import { int32, int64, string, type StructOf, structs, uuid } from '../../protocol/schema.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

const formatVersion = 1
/** File systems and MinIO limit a name between slashes to 255 bytes. */
const folderTopicLengthMax = 200

const topicFields = {
  /** After `topic restore`, the name and id differ from those of the folder. */
  name: string('0+'),
  topicId: uuid('0+'),
  partitionCount: int32('0+'),
  replicationFactor: int32('0+'),
  /** The object is written only when its content changes. */
  writtenAt: int64('0+'),
  configs: structs('0+', { name: string('0+'), value: string('0+') }),
  groupOffsets: structs('0+', { group: string('0+'), partition: int32('0+'), offset: int64('0+'), metadata: string('0+') }),
}
const storedFields = { version: int32('0+'), crc: int64('0+'), ...topicFields }

export type TopicObject = StructOf<typeof topicFields>

export function topicFolder(clusterId: string, { topic, topicId }: { readonly topic: string; readonly topicId: string }): string {
  return `${clusterId}/${topic.slice(0, folderTopicLengthMax)}-${topicId}/`
}

export function topicObjectKey(folder: string): string {
  return `${folder}topic.json`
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
  if (stored === null) return null
  const { version, crc, ...topic } = stored
  return version === formatVersion && crc === checksumOf(topic) && topic.partitionCount > 0 && topic.replicationFactor > 0 ? topic : null
}

function checksumOf(topic: TopicObject): number {
  return crc32c(Buffer.from(JSON.stringify(topic)))
}
