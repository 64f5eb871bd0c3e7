import { isUtf8 } from 'node:buffer'
import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { type ConsumedRecord, contentBytes, InvalidRecordError, type RecordToProduce } from '../../client/records/topic-record.ts'
import { type DecodedRecord, type FieldName, fieldNames, type RecordDecoder, type SchemaId } from '../../client/records/decoded-record.ts'
import type { CodecResult } from './codec-thread.ts'
import type { CodecWorker } from './codec-worker.ts'
import type { CodecTask } from './conversions.ts'
import { RegistryClient, type RegistryTransport, type Schema, type SubjectVersion } from '../../client/registry/registry-client.ts'
import { RegistryError } from '../../client/registry/registry-error.ts'
import { writerSubject } from '../../client/registry/subjects.ts'
import { type Problem, SchemaCache, type SchemaName } from './schema-cache.ts'
import { framed, frameOf, schemaIdHeaders } from '../../client/registry/wire-format.ts'

export interface SchemaChoice {
  readonly schema: Schema
  /** The Protobuf message. Default: the first. */
  readonly message: string | undefined
}

/** Without an `id`, the payload is written bare: with no prefix and no message indexes. */
export type FieldEncoding = SchemaChoice & Partial<SubjectVersion> & { readonly name: FieldName }

/** Schemas that replace the registry's. */
export type FieldFiles = { readonly [name in FieldName]?: SchemaChoice | undefined }

type Draft = { -readonly [name in keyof DecodedRecord]: DecodedRecord[name] }

interface PendingField extends SchemaName {
  readonly record: Draft
  readonly name: FieldName
  readonly task: CodecTask
}

interface Page {
  readonly records: Draft[]
  readonly fields: PendingField[]
}

const fileId: SchemaId = 'file'
const fieldBytesMax = 16 * 1024 * 1024
/** A page ends at the first of these limits. */
const pageRecordsMax = 500
const pageBytesMax = 1024 * 1024
const pageMs: Millis = 200

/**
 * Converts keys and values between a registry's formats and JSON text. It caches the schemas that its transport may read, so users with
 * different rights need different instances. They can share the worker, which identifies a schema by its whole text.
 */
export class SchemaRegistry implements RecordDecoder {
  readonly client: RegistryClient
  private readonly clock: Clock
  private readonly schemas: SchemaCache
  private readonly worker: CodecWorker
  /** The schema files that have exceeded a limit. */
  private readonly suspended = new WeakMap<Schema, Problem>()

  constructor(clock: Clock, transport: RegistryTransport, worker: CodecWorker) {
    this.clock = clock
    this.client = new RegistryClient(clock, transport)
    this.schemas = new SchemaCache(clock, this.client)
    this.worker = worker
  }

  /** JSON text that the schema encodes. */
  sample({ schema, message }: SchemaChoice): Promise<string> {
    return this.runOne({ type: 'sample', schema, message })
  }

  /** Rejects with RegistryError if the schema is invalid. */
  async validate(schema: Schema): Promise<void> {
    await this.runOne({ type: 'compile', schema, message: undefined })
  }

  /** Like `validate`, but a Protobuf schema must also have the message. */
  async inspect({ schema, message }: SchemaChoice): Promise<{ readonly takesArrays: boolean }> {
    return { takesArrays: (await this.runOne({ type: 'takesArrays', schema, message })) === 'true' }
  }

  async *decode(records: readonly ConsumedRecord[], files: FieldFiles = {}): AsyncGenerator<DecodedRecord[], void, undefined> {
    let at = 0
    do {
      const page = await this.decodePage(await this.planPage(records.slice(at, at + pageRecordsMax), files))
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
      encodings.flatMap(({ name, id, schema, message }): CodecTask[] => {
        const input = record[name]?.toString('utf8', 0, fieldBytesMax)
        return input === undefined ? [] : [{ type: 'encode', schema, message, input, isBare: id === undefined }]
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
        const source = id === undefined ? 'the schema file' : `version ${version} of ${subject}`
        if (typeof result !== 'string') throw new InvalidRecordError(`cannot encode the ${name} with ${source}: ${result.problem}`)
        // Readers prefer the header of a copied record to the new prefix.
        const headers = record.headers.filter((it) => !it.key.equals(schemaIdHeaders[name]))
        const body = Buffer.from(result, 'latin1')
        record = { ...record, headers, [name]: id === undefined ? body : framed(id, body) }
      }
      yield record
    }
  }

  private async runOne(task: CodecTask): Promise<string> {
    const { value: result } = await this.worker.results([task]).next()
    assert(result !== undefined, 'a task has no result')
    if (typeof result !== 'string') throw new RegistryError('refused', result.problem)
    return result
  }

  /** Looks up the schemas of the first records. A field without a schema gets its problem, and any other a task. */
  private async planPage(records: readonly ConsumedRecord[], files: FieldFiles): Promise<Page> {
    const deadline = this.clock.mono() + pageMs
    const page: Page = { records: [], fields: [] }
    let bytes = 0
    for (const stored of records) {
      const record: Draft = { ...stored }
      for (const name of fieldNames) {
        const [field, file, frame] = [stored[name], files[name], frameOf(stored, name)]
        const id = file === undefined ? frame?.id : fileId
        if (field === null || id === undefined) continue
        const subject = writerSubject(stored.topic, name, stored.headers)
        const scope = `${stored.topic} ${name}`
        const schema = file ? (this.suspended.get(file.schema) ?? file.schema) : await this.schemas.get({ id, subject }, scope)
        if (schema === null) continue
        if ('problem' in schema && schema.isRegistryFailure === true) record.registryFailure = schema.problem
        if ('problem' in schema || field.length > fieldBytesMax) {
          record.schemas = { ...record.schemas, [name]: { id, problem: 'problem' in schema ? schema.problem : tooLarge(name) } }
          continue
        }
        const hasIdHeader = frame !== null && frame.body.length >= field.length
        const inputs = { prefixed: frame?.body.toString('latin1'), bare: file && !hasIdHeader ? field.toString('latin1') : undefined }
        page.fields.push({ record, name, id, subject, task: { type: 'decode', schema, message: file?.message, ...inputs } })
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
    const failed = fields[results.index]
    assert(failed !== undefined, 'the thread reported an unknown task')
    const { schema } = failed.task
    if (failed.id === fileId) this.suspended.set(schema, results)
    else this.schemas.set(failed, { problem: results.problem })
    for (const field of fields) if (field.task.schema === schema) complete(field, results)
    return fields.filter((it) => it.task.schema !== schema)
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
