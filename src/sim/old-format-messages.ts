import { crc32 } from 'node:zlib'
import type { Offset } from '../base/units.ts'
import { Writer } from '../protocol/writer.ts'

/** An uncompressed message without a key, as Kafka stored it before 0.11. */
export function oldFormatMessage(magic: 0 | 1, offset: Offset, value: Buffer): Buffer {
  const writer = new Writer()
  writer.int8(magic)
  writer.int8(0)
  if (magic === 1) writer.int64(1_000_000)
  writer.int32(-1)
  writer.int32(value.length)
  const body = Buffer.concat([writer.toBuffer(), value])
  const head = Buffer.alloc(16)
  head.writeBigInt64BE(BigInt(offset), 0)
  head.writeInt32BE(body.length + 4, 8)
  head.writeUInt32BE(crc32(body), 12)
  return Buffer.concat([head, body])
}
