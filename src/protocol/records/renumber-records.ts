import type { Sliced, WorkBudget } from '../compression/work-budget.ts'
import { Writer } from '../writer.ts'
import { RecordCursor } from './record-cursor.ts'
import { varintBytes } from './record-size.ts'

/** The fixed cost of copying one record, in bytes of work. */
const recordCostBytes = 256

/**
 * The same uncompressed records with the offset deltas 0, 1, 2, …. All other fields are copied byte for byte, so timestamps and header keys stay exact.
 * @throws MalformedError
 */
export function* renumberRecords(plain: Buffer, budget: WorkBudget): Sliced<Buffer> {
  const out = new Writer(plain.length)
  const cursor = new RecordCursor(plain)
  for (let offsetDelta = 0; !cursor.atEnd; offsetDelta += 1) {
    const recordAt = cursor.position
    cursor.next()
    const attributesAt = varintEnd(plain, recordAt)
    const offsetDeltaAt = varintEnd(plain, attributesAt + 1)
    const before = plain.subarray(attributesAt, offsetDeltaAt)
    const after = plain.subarray(varintEnd(plain, offsetDeltaAt), cursor.position)
    out.varint(before.length + varintBytes(offsetDelta) + after.length)
    out.raw(before)
    out.varint(offsetDelta)
    out.raw(after)
    if (budget.spend(recordCostBytes + after.length)) yield
  }
  return out.toBuffer()
}

function varintEnd(bytes: Buffer, from: number): number {
  let at = from
  while (bytes.readUInt8(at) >= 0x80) at += 1
  return at + 1
}
