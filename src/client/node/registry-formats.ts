// Avro, Protobuf and JSON Schema in Confluent's wire format. An application trusts its registry, so the codecs run in its own thread.
import { RegistryClient, type RegistryTransport } from '../registry/registry-client.ts'
import { RegistryError } from '../registry/registry-error.ts'
import { writerSubject } from '../registry/subjects.ts'
import { clusterTransport, urlTransport } from '../registry/transports.ts'
import { framed, frameIn, joinMessageIndexes, maybeSplitMessageIndexes } from '../registry/wire-format.ts'
import { backoffMs } from '../../base/backoff.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock } from '../../base/ports.ts'
import type { SchemaRegistrySettings } from '../../config/schema-registry-settings.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { systemHttp } from '../../node/system/http.ts'
import type { SchemaSource, ValueCodec } from '../../schemas/codec.ts'
import type { Reporter } from '../events.ts'
import type { CodecContext } from '../types.ts'
import { andThen, type MaybePromise } from '../values.ts'
import type { Format, Formats } from './registry-access.ts'

const retryBackoff = { firstMs: 100, maxMs: 2_000 }
/** A short outage is only an event. */
const quietRetries = 5
/** These failures are not the record's fault, so they must not use up its attempts and make it a dead letter. */
const retriedWhenReading: readonly RegistryError['kind'][] = ['unavailable', 'denied', 'absent']
/** Headers name the subject of a dead letter, so a producer could name ever new ones. */
const readersMax = 100_000

/** A rejection ends the lookup. */
type BeforeRetry = (error: OdradekError, retries: number) => Promise<void>

/** Repeats a lookup until the client is closed. Each send has its own timeout. */
export function clientFormats(
  admin: AdminClient,
  settings: SchemaRegistrySettings | null,
  reporter: Reporter,
  closed: AbortSignal,
): Formats {
  const send = settings === null ? clusterTransport(admin) : urlTransport({ ...admin.ports, http: systemHttp }, settings, closed)
  return new RegistryFormats(admin.ports.clock, send, (error, retries) => {
    reporter.emit({ type: 'retry', error })
    if (retries >= quietRetries) reporter.onError(error)
    return admin.sleep(backoffMs(retryBackoff, retries))
  })
}

/** Keeps each schema for the life of the client. A lookup that fails is not kept. */
export class RegistryFormats implements Formats {
  private readonly beforeRetry: BeforeRetry
  private readonly registry: RegistryClient
  private readonly writers = new Cache<{ readonly id: number; readonly codec: ValueCodec }>()
  /** By id and subject, because only the response shows the context of an id. */
  private readonly readers = new Cache<ValueCodec>(readersMax)
  /** By the schema's text, so that topics with the same schema share its codec. */
  private readonly compiledReaders = new Cache<ValueCodec>()

  constructor(clock: Pick<Clock, 'mono'>, send: RegistryTransport, beforeRetry: BeforeRetry) {
    const transport: RegistryTransport = async (request) => {
      const response = await send(request)
      if (response.status >= 500)
        throw new RegistryError('unavailable', `the schema registry is unavailable: HTTP status ${response.status}`)
      return response
    }
    this.beforeRetry = beforeRetry
    this.registry = new RegistryClient(clock, transport)
  }

  encode(format: Format, value: unknown, { topic, part }: CodecContext): MaybePromise<Buffer> {
    const subject = format.subject ?? `${topic}-${part}`
    const writer = this.writers.get(format, subject, async () => {
      const { id, schema } = await this.retrying(['unavailable'], () => this.schemaToWrite(format, subject))
      return { id, codec: await compile(format, schema) }
    })
    return andThen(writer, ({ id, codec }) => {
      const { payload, messageIndexes } = codec.encode(value)
      return framed(id, messageIndexes === null ? payload : joinMessageIndexes(messageIndexes, payload))
    })
  }

  decode(format: Format, bytes: Buffer, { topic, part, headers }: CodecContext): unknown {
    const frame = frameIn(bytes, part, headers)
    if (frame === null) throw new Error('it does not start with a schema id')
    const { id, body } = frame
    const subject = format.subject ?? writerSubject(topic, part, headers)
    const reader = this.readers.get(format, `${id} ${subject}`, async () => {
      const schema = await this.retrying(retriedWhenReading, () => this.registry.schema(id, subject))
      return this.compiledReaders.get(format, JSON.stringify(schema), () => compile(format, schema, ownSchema(format)))
    })
    return andThen(reader, (codec) => {
      const indexed = codec.hasMessageAt && maybeSplitMessageIndexes(body, codec.hasMessageAt)
      return indexed ? codec.decode(indexed.payload, indexed.messageIndexes) : codec.decode(body)
    })
  }

  /** The lookup comes first, because it needs no right to write. */
  private async schemaToWrite(format: Format, subject: string): Promise<{ readonly id: number; readonly schema: SchemaSource }> {
    const schema = ownSchema(format)
    if (schema === undefined) return this.registry.subject(subject)
    const stored = { schema: schema.schema, schemaType: schema.type, references: [] }
    const found = await this.registry.lookUp(subject, stored)
    const id = found?.id ?? (await this.registry.register(subject, stored))
    if (schema.type !== 'PROTOBUF') return { id, schema }
    // Readers resolve message indexes in the registered text. With normalization, it can count map entries differently.
    return { id, schema: { ...schema, schema: (found ?? (await this.registry.stored(id, subject))).schema } }
  }

  private async retrying<T>(kinds: readonly RegistryError['kind'][], attempt: () => Promise<T>): Promise<T> {
    for (let retries = 0; ; retries += 1) {
      try {
        return await attempt()
      } catch (cause) {
        if (cause instanceof RegistryError && !kinds.includes(cause.kind)) throw errorOf(cause)
        const error = cause instanceof RegistryError ? errorOf(cause) : cause
        if (!(error instanceof OdradekError) || error.code === 'CANCELLED') throw error
        await this.beforeRetry(error, retries)
      }
    }
  }
}

function errorOf({ kind, message }: RegistryError): OdradekError {
  const advice = kind === 'absent' ? '; set the option schemaRegistry' : ''
  return new OdradekError(`REGISTRY_${kind.toUpperCase()}`, `Schema lookup failed: ${message}${advice}.`)
}

function ownSchema({ type, schema }: Format): SchemaSource | undefined {
  return schema === undefined ? undefined : { type, schema, references: [] }
}

async function compile({ type, options, loadCompiler }: Format, source: SchemaSource, reader?: SchemaSource): Promise<ValueCodec> {
  if (source.type !== type) throw new Error(`its schema has the type ${source.type}, but the codec is for ${type}`)
  return (await loadCompiler())(source, reader, options)
}

class Cache<Value> {
  private readonly byFormat = new WeakMap<Format, Map<string, MaybePromise<Value>>>()
  private readonly sizeMax: number

  /** A format with `sizeMax` entries starts again without any. */
  constructor(sizeMax = Infinity) {
    this.sizeMax = sizeMax
  }

  get(format: Format, key: string, load: () => Promise<Value>): MaybePromise<Value> {
    let entries = this.byFormat.get(format)
    if (entries === undefined) this.byFormat.set(format, (entries = new Map<string, MaybePromise<Value>>()))
    const found = entries.get(key)
    if (found !== undefined) return found
    if (entries.size >= this.sizeMax) entries.clear()
    const loading = load()
    entries.set(key, loading)
    loading.then(
      (value) => entries.set(key, value),
      () => entries.delete(key),
    )
    return loading
  }
}
