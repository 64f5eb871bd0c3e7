// A manifest is one line of JSON, and a line with a CRC-32C. The CRC also covers the object's name, which holds the offsets and sizes.
import { jsonObjectOf } from '../../base/json.ts'
import { parseStruct } from '../../protocol/json-struct.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { int32, int64, type StructOf, structs } from '../../protocol/schema.ts'
import { manifestKey, type RemoteSegment } from './object-names.ts'

/** Also the version of the segment's indexes object. */
const formatVersion = 1

const manifestFields = {
  /** From the log start to the segment's end. */
  epochs: structs('0+', { epoch: int32('0+'), startOffset: int64('0+') }),
  /** The position of the producer snapshot in the indexes object. */
  snapshotPosition: int32('0+'),
  indexesCrc: int64('0+'),
  snapshotCrc: int64('0+'),
  /** The last arrival of a record; -1 if the time of the upload stands for it. */
  arrivedAt: int64('0+', { tag: 0, default: -1 }),
  /** The start of the upload by the broker's clock; -1 from 0.8.0. */
  uploadedAt: int64('0+', { tag: 1, default: -1 }),
}

export type Manifest = StructOf<typeof manifestFields>

function withChecksum(segment: RemoteSegment, json: string): Buffer {
  const name = manifestKey({ ...segment, folder: '' })
  return Buffer.from(`${json}\n${crc32c(Buffer.from(name + json))}\n`)
}

export function encodeManifest(segment: RemoteSegment, manifest: Manifest): Buffer {
  return withChecksum(segment, JSON.stringify({ version: formatVersion, ...manifest }))
}

export function decodeManifest(segment: RemoteSegment, bytes: Buffer): Manifest | 'corrupt' | 'unknown-version' {
  const [json = ''] = bytes.toString().split('\n', 1)
  if (!withChecksum(segment, json).equals(bytes)) return 'corrupt'
  if (jsonObjectOf(json)?.['version'] !== formatVersion) return 'unknown-version'
  return (parseStruct(manifestFields, json) as Manifest | null) ?? 'corrupt'
}
