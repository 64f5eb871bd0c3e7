import { isUtf8 } from 'node:buffer'
import { assert } from '../../base/assert.ts'
import type { Clock, Http } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { SchemaRegistrySettings } from '../../config/schema-registry-settings.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { type ConsumedRecord, contentBytes, InvalidRecordError, type RecordToProduce } from '../../network/client/records/topic-record.ts'
import { type DecodedRecord, type FieldName, fieldNames, type RecordDecoder, type SchemaId } from '../records/decoded-record.ts'
import type { CodecResult, CodecTask } from './codec-thread.ts'
import { CodecWorker } from './codec-worker.ts'
import { RegistryClient, type RegistryPorts, type SubjectVersion } from './registry-client.ts'
import { SchemaCache } from './schema-cache.ts'
import { framed, frameOf, schemaIdHeaders } from './wire-format.ts'

export interface FieldEncoding extends SubjectVersion {
  readonly name: FieldName
  /** The Protobuf message. Default: the first. */
  readonly message: string | undefined
}

type Draft = { -readonly [name in keyof DecodedRecord]: DecodedRecord[name] }

interface PendingField {
  readonly record: Draft
  readonly name: FieldName
  readonly id: SchemaId
  readonly task: CodecTask
}

interface Page {
  readonly records: Draft[]
  readonly fields: PendingField[]
}

const fieldBytesMax = 16 * 1024 * 1024
/** A page ends at the first of these limits. */
const pageRecordsMax = 500
const pageBytesMax = 1024 * 1024
const pageMs: Millis = 200

/** Converts keys and values between a registry's formats and JSON text. */
export class SchemaRegistry implements RecordDecoder {
  readonly client: RegistryClient
  private readonly clock: Clock
  private readonly schemas: SchemaCache
  private readonly worker: CodecWorker

  /** Aborting `closed` ends the requests and the thread. */
  constructor({ clock, entropy, http }: RegistryPorts, settings: SchemaRegistrySettings, closed: AbortSignal, codecHeapBytes?: number) {
    this.clock = clock
    const fetch: Http['fetch'] = (request) =>
      http.fetch({ ...request, signal: closed }).catch((error: unknown) => {
        throw closed.aborted ? new AdminError('CANCELLED', 'The operation was cancelled.') : error
      })
    this.client = new RegistryClient({ clock, entropy, http: { fetch } }, settings)
    this.schemas = new SchemaCache(clock, this.client)
    this.worker = new CodecWorker(clock, closed, codecHeapBytes)
  }

  async *decode(records: readonly ConsumedRecord[]): AsyncGenerator<DecodedRecord[], void, undefined> {
    let at = 0
    do {
      const page = await this.decodePage(await this.planPage(records.slice(at, at + pageRecordsMax)))
      at += page.length
      yield page
    } while (at < records.length)
  }

  /** Yields each record with its JSON text encoded, and throws InvalidRecordError at the first that does not fit. Null stays null. */
  async *encode(
    records: readonly RecordToProduce[],
    encodings: readonly FieldEncoding[],
  ): AsyncGenerator<RecordToProduce, void, undefined> {
    const tasks = records.flatMap((record) =>
      encodings.flatMap(({ name, schema, message }): CodecTask[] => {
        const input = record[name]?.toString('utf8', 0, fieldBytesMax)
        return input === undefined ? [] : [{ type: 'encode', schema, message, input }]
      }),
    )
    const results = this.worker.results(tasks)
    for (let record of records) {
      for (const { name, id, subject, version } of encodings) {
        const json = record[name]
        if (json === null) continue
        if (json.length > fieldBytesMax) throw new InvalidRecordError(tooLarge(name))
        if (!isUtf8(json)) throw new InvalidRecordError(`the ${name} is not valid UTF-8`)
        const { value: result } = await results.next()
        assert(result !== undefined, 'a task has no result')
        if (typeof result !== 'string')
          throw new InvalidRecordError(`cannot encode the ${name} with version ${version} of ${subject}: ${result.problem}`)
        // Readers prefer the header of a copied record to the new prefix.
        const headers = record.headers.filter((it) => !it.key.equals(schemaIdHeaders[name]))
        record = { ...record, headers, [name]: framed(id, Buffer.from(result, 'latin1')) }
      }
      yield record
    }
  }

  /** Looks up the schemas of the first records. A field without a schema gets its problem, and any other a task. */
  private async planPage(records: readonly ConsumedRecord[]): Promise<Page> {
    const deadline = this.clock.mono() + pageMs
    const page: Page = { records: [], fields: [] }
    let bytes = 0
    for (const stored of records) {
      const record: Draft = { ...stored }
      for (const name of fieldNames) {
        const frame = frameOf(stored, name)
        if (frame === null) continue
        const { id, body } = frame
        const schema = body.length > fieldBytesMax ? { problem: tooLarge(name) } : await this.schemas.get(id, `${record.topic} ${name}`)
        if ('problem' in schema) record.schemas = { ...record.schemas, [name]: { id, ...schema } }
        else page.fields.push({ record, name, id, task: { type: 'decode', schema, input: body.toString('latin1') } })
      }
      page.records.push(record)
      bytes += contentBytes(record)
      if (bytes > pageBytesMax || this.clock.mono() > deadline) break
    }
    return page
  }

  /** Returns the first records: at least one. */
  private async decodePage({ records, fields }: Page): Promise<DecodedRecord[]> {
    let pending = fields
    do pending = await this.decodeFields(pending)
    while (pending[0] !== undefined && pending[0].record === records[0])
    return pending[0] === undefined ? records : records.slice(0, records.indexOf(pending[0].record))
  }

  /** Completes some fields, and returns the others. A schema that exceeds a limit is suspended, so that its records do not each run into it. */
  private async decodeFields(fields: PendingField[]): Promise<PendingField[]> {
    const results = await this.worker.run(fields.map((it) => it.task))
    if (!('problem' in results)) {
      for (const [at, field] of fields.entries()) if (results[at] !== undefined) complete(field, results[at])
      return fields.slice(results.length)
    }
    const id = fields[results.index]?.id
    assert(id !== undefined, 'the thread reported an unknown task')
    this.schemas.set(id, { problem: results.problem })
    for (const field of fields) if (field.id === id) complete(field, results)
    return fields.filter((it) => it.id !== id)
  }
}

function complete({ record, name, id, task }: PendingField, result: CodecResult): void {
  if (typeof result === 'string') record[name] = Buffer.from(result)
  const outcome = typeof result === 'string' ? { type: task.schema.type } : { problem: result.problem }
  record.schemas = { ...record.schemas, [name]: { id, ...outcome } }
}

function tooLarge(name: FieldName): string {
  return `the ${name} is larger than ${fieldBytesMax} bytes`
}
