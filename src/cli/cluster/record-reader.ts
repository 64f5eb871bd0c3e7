import { isUtf8 } from 'node:buffer'
import { likelyEpochUnit } from '../../admin/arguments/positions.ts'
import type { FieldName } from '../../client/records/decoded-record.ts'
import { parseJsonRecord } from '../../admin/records/record-json.ts'
import { InvalidRecordError, type RawHeader, type RecordToProduce } from '../../client/records/topic-record.ts'
import { usageError } from './context.ts'
import { JsonSplitter } from './json-splitter.ts'
import { LineSplitter } from './lines.ts'
import type { RecordEncoder } from './schemas.ts'

export interface InputFlags {
  readonly input: 'text' | 'json'
  readonly raw?: boolean
  readonly key?: string
  readonly keySeparator?: string
  readonly header: readonly string[]
  readonly partition?: number
  readonly keepPartition?: boolean
}

const lineBytesMax = 128 * 1024 * 1024
const byteOrderMark = Buffer.from('\ufeff')

/** Turns the input of `produce` into records. Its generators throw InvalidRecordError. */
export class RecordReader {
  private readonly flags: InputFlags
  private toEncode: readonly FieldName[] = []
  private readonly key: Buffer | null
  private readonly separator: Buffer | null
  private readonly headers: readonly RawHeader[]
  private readonly lines: LineSplitter
  /** Null if each line is a record. */
  private json: JsonSplitter | null
  private isInJson = false
  /** Null after the first warning. */
  private warn: ((message: string) => void) | null

  constructor(flags: InputFlags, warn: (message: string) => void) {
    const { input, key, keySeparator } = flags
    if (input === 'json' && keySeparator !== undefined) throw usageError('--key-separator cannot be used with --input json.')
    if (input !== 'json' && flags.keepPartition === true) throw usageError('--keep-partition needs --input json.')
    this.flags = flags
    this.lines = new LineSplitter(lineBytesMax, { isBinary: flags.raw })
    this.json = input === 'json' ? new JsonSplitter(lineBytesMax) : null
    this.key = key === undefined ? null : Buffer.from(key)
    this.separator = keySeparator === undefined ? null : Buffer.from(keySeparator)
    this.headers = flags.header.map(parseHeader)
    this.warn = flags.raw === true ? null : warn
  }

  /** The first line of the record that was returned or refused last. */
  get lineNumber(): number {
    return (this.isInJson && this.json !== null ? this.json : this.lines).lineNumber
  }

  /** Call it before the first chunk. */
  readFor({ fields, takesArrays }: RecordEncoder): void {
    this.toEncode = fields
    if (fields.includes('value') && this.separator === null)
      this.json ??= new JsonSplitter(lineBytesMax, takesArrays ? 'documents' : 'values')
  }

  push(chunk: Buffer): Generator<RecordToProduce> {
    return this.recordsOf(this.lines.push(chunk))
  }

  *end(): Generator<RecordToProduce> {
    yield* this.recordsOf(this.lines.end())
    this.isInJson = true
    this.json?.end()
  }

  private *recordsOf(lines: Iterable<Buffer>): Generator<RecordToProduce> {
    const { key, headers, flags } = this
    for (const line of lines) {
      if (this.json === null) {
        const record = this.fromText(line)
        if (record !== null) yield record
        continue
      }
      if (line.includes(0x00)) throw new InvalidRecordError('the input is not UTF-8 text; save it as UTF-8')
      // Each of several concatenated files may have a byte order mark.
      const json = startsWithMark(line) ? line.subarray(byteOrderMark.length) : line
      this.isInJson = true
      for (const value of this.json.push(json, this.lines.lineNumber))
        yield flags.input === 'json' ? this.fromJson(value) : { key, value, headers, partition: flags.partition }
      this.isInJson = false
    }
  }

  /** Null for a blank line where a key or JSON is required. */
  private fromText(line: Buffer): RecordToProduce | null {
    const { key, separator, headers } = this
    const { partition, keySeparator } = this.flags
    if (this.warn !== null && !isPlainText(line))
      this.warnOnce(
        'is not plain UTF-8 text, and is written unchanged. Save text as UTF-8 without a byte order mark, with LF or CRLF line ends, or pass --raw for binary data.',
      )
    if (this.toEncode.includes('value') && isBlank(line)) return null
    if (separator === null) return { key, value: line, headers, partition }
    const at = line.indexOf(separator)
    if (at < 0 && isBlank(line)) return null
    if (at < 0) throw new InvalidRecordError(`the key separator ${JSON.stringify(keySeparator)} is missing`)
    return { key: line.subarray(0, at), value: line.subarray(at + separator.length), headers, partition }
  }

  private fromJson(object: Buffer): RecordToProduce {
    const { keepPartition = false, partition } = this.flags
    const record = parseJsonRecord(object, this.toEncode)
    if (keepPartition && record.partition === undefined)
      throw new InvalidRecordError('"partition" is missing, and --keep-partition needs it')
    const unit = likelyEpochUnit(record.timestamp ?? 0)
    if (unit !== 'milliseconds')
      this.warnOnce(
        `has the timestamp ${record.timestamp}, which looks like ${unit}. It is written as milliseconds since 1970, and retention depends on it.`,
      )
    return {
      ...record,
      key: record.key ?? this.key,
      headers: [...record.headers, ...this.headers],
      partition: keepPartition ? record.partition : partition,
    }
  }

  private warnOnce(message: string): void {
    this.warn?.(`Line ${this.lineNumber} ${message}`)
    this.warn = null
  }
}

function isBlank(line: Buffer): boolean {
  return line.every((byte) => byte === 0x20 || byte === 0x09)
}

function isPlainText(line: Buffer): boolean {
  return isUtf8(line) && !line.includes(0x00) && !line.includes(0x0d) && !startsWithMark(line)
}

function startsWithMark(line: Buffer): boolean {
  return byteOrderMark.every((byte, at) => line[at] === byte)
}

function parseHeader(text: string): RawHeader {
  const at = text.indexOf('=')
  if (at < 0) throw usageError(`Invalid header '${text}': expected name=value.`)
  return { key: Buffer.from(text.slice(0, at)), value: Buffer.from(text.slice(at + 1)) }
}
