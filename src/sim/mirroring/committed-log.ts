import type { Offset } from '../../base/units.ts'
import { type BatchHeader, batchHeaders } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { entryOf, transactionsOf } from '../campaign/transactions/log-entries.ts'
import { checkRule } from '../violation.ts'

export interface LoggedRecord {
  readonly offset: Offset
  readonly value: string
}

export interface LoggedBatch {
  readonly header: BatchHeader
  readonly bytes: Buffer
  /** Empty for a marker. */
  readonly records: readonly LoggedRecord[]
}

/** The checker's copy of the batches that one site has committed in one partition. */
export class CommittedLog {
  readonly name: string
  readonly batches: LoggedBatch[] = []

  constructor(name: string) {
    this.name = name
  }

  get end(): Offset {
    return (this.batches.at(-1)?.header.lastOffset ?? -1) + 1
  }

  /** Copies the new batches of a leader's whole log. @throws Violation */
  extend(wholeLog: Buffer, highWatermark: Offset): void {
    const log = wholeLog.subarray(this.batches.reduce((sum, it) => sum + it.bytes.length, 0))
    for (const { at, header } of batchHeaders(log)) {
      if (header.lastOffset >= highWatermark) return
      checkRule(header.baseOffset === this.end, 'M-2', () => `${this.name} continues at offset ${header.baseOffset}, not at ${this.end}`)
      this.batches.push(copyBatch(log, at, header))
    }
  }

  /** The number of leading batches that both logs have, byte for byte. */
  sharedWith(other: CommittedLog): number {
    const index = this.batches.findIndex(({ bytes }, at) => other.batches[at]?.bytes.equals(bytes) !== true)
    return index < 0 ? this.batches.length : index
  }

  visibleRecords(): LoggedRecord[] {
    return visibleRecordsOf(this.batches)
  }
}

export function copyBatch(log: Buffer, at: number, header: BatchHeader): LoggedBatch {
  const bytes = Buffer.from(log.subarray(at, at + header.sizeBytes))
  const records = header.isControl ? [] : decodeRecords(bytes, 0).map(({ offset, value }) => ({ offset, value: String(value) }))
  return { header, bytes, records }
}

/** Without the records of open and aborted transactions. */
export function visibleRecordsOf(log: readonly LoggedBatch[]): LoggedRecord[] {
  const transactions = transactionsOf(log.flatMap(({ bytes, header }) => entryOf(bytes, 0, header) ?? []))
  const hidden = new Set(transactions.flatMap(({ marker, batches }) => (marker?.type === 'COMMIT' ? [] : batches.map((it) => it.offset))))
  return log.flatMap(({ header, records }) => (hidden.has(header.baseOffset) ? [] : records))
}
