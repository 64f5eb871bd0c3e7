// The public API of `odradek/client`. Its declarations are published with ../types.ts as one file, so they must refer to no other.
/// <reference types="node" preserve="true" />
import { OdradekError as ErrorClass } from '../../base/odradek-error.ts'
import { checkNodeVersion } from '../../node/system/check-node-version.ts'
import { SendError as SendErrorClass, TransactionError as TransactionErrorClass } from '../records/send-error.ts'
import type {
  Bytes,
  Client,
  ClientError,
  Codec,
  ConnectOptions,
  Duration,
  JsonCodecOptions,
  RegistryCodecOptions,
  SendResult,
  StandardSchema,
  Topic,
} from '../types.ts'
import { RejectJob as RejectJobClass } from '../worker/reject-job.ts'
import { RetryJob as RetryJobClass } from '../worker/retry-job.ts'
import { bytesCodec, createTopic, registryCodec, textCodec } from './codecs.ts'
import { connectClient } from './connect.ts'
import { jsonCodec } from './json-codec.ts'
import { throwPublicError } from './public-errors.ts'
import { avroLanguage, jsonSchemaLanguage, protobufLanguage } from './schema-languages.ts'

export type * from '../types.ts'

/**
 * Connects to a cluster. Rejects at once if no bootstrap server accepts the connection and the login.
 *
 * @example
 * await using client = await connect({ bootstrapServers: '127.0.0.1:9092' })
 * await client.send('orders', { key: 'alice', value: 'tea' })
 */
export async function connect(options: ConnectOptions): Promise<Client> {
  checkNodeVersion()
  return connectClient(options).catch(throwPublicError)
}

/**
 * Describes a topic's keys and values, for `send`, `consume` and `work`. It does not create the topic. The default codec is `bytes()`.
 *
 * @example
 * const orders = topic('orders', { key: text(), value: json(OrderSchema) })
 */
export function topic<
  const Name extends string,
  KeyIn = Bytes,
  KeyOut = Buffer,
  ValueIn = Bytes,
  ValueOut = Buffer,
  const Tombstones extends boolean = false,
>(
  name: Name,
  options?: {
    readonly key?: Codec<KeyIn, KeyOut> | undefined
    readonly value?: Codec<ValueIn, ValueOut> | undefined
    /** Allows null values, which delete their key in a compacted topic. Default: false. */
    readonly tombstones?: Tombstones | undefined
  },
): NoInference<
  Topic<Name, KeyIn, KeyOut, ValueIn | (Tombstones extends true ? null : never), ValueOut | (Tombstones extends true ? null : never)>
> {
  return createTopic(name, options) as never
}

/** Keeps the place of a call, such as `topics: [topic('a')]`, from deciding its types. */
type NoInference<T> = [T][T extends unknown ? 0 : never]

/** UTF-8 text. */
export function text(): Codec<string> {
  return textCodec
}

/** Unchanged bytes: the default codec. */
export function bytes(): Codec<Bytes, Buffer> {
  return bytesCodec
}

/**
 * JSON. A Standard Schema, such as one of Zod or Valibot, checks each value when it is sent and when it is read. It checks the JSON form,
 * in which a Date is a string. The topic stores the input, and a consumer gets the schema's output. It refuses undeclared fields, and
 * integers that a number cannot hold.
 */
export function json<Input, Output>(schema: StandardSchema<Input, Output>, options?: JsonCodecOptions): Codec<Input, Output>
export function json<Value = unknown>(options?: Required<Pick<JsonCodecOptions, 'largeIntegers'>>): Codec<Value>
export function json(schemaOrOptions?: unknown, options?: JsonCodecOptions): Codec<unknown> {
  return jsonCodec(schemaOrOptions, options)
}

/**
 * Avro with a schema registry, in Confluent's wire format. It refuses unknown fields, and does not check the type argument. A 64-bit
 * integer is a number, and must be a bigint beyond 2^53. Bytes are a Buffer, `timestamp-millis` is a Date, and other times, decimals and enums are
 * strings. A union is its plain value, or `{ 'full.Name': value }` if several branches are records or maps.
 */
export function avro<Value = unknown>(options?: RegistryCodecOptions): Codec<Value> {
  return registryCodec(avroLanguage, 'avro()', options) as Codec<Value>
}

/**
 * Protobuf with a schema registry. `message` names the type to write, by default the schema's first. Values are as in `avro()`, and a
 * `google.protobuf.Timestamp` is a Date, which keeps milliseconds.
 */
export function protobuf<Value = unknown>(options?: RegistryCodecOptions & { readonly message?: string | undefined }): Codec<Value> {
  return registryCodec(protobufLanguage, 'protobuf()', options) as Codec<Value>
}

/**
 * JSON with a JSON Schema in a schema registry. If an object's schema has `properties` or `patternProperties`, other fields are
 * undeclared, unless `required`, `additionalProperties` or `unevaluatedProperties` allows them.
 */
export function jsonSchema<Value = unknown>(options?: RegistryCodecOptions & JsonCodecOptions): Codec<Value> {
  return registryCodec(jsonSchemaLanguage, 'jsonSchema()', options) as Codec<Value>
}

export type OdradekError = ClientError
/** `instanceof` matches every error of this package, whether imported or required. */
export const OdradekError: new (code: string, message: string) => OdradekError = ErrorClass

/** A failed `send`. Its `code` is Kafka's error name, or a local cause such as `INVALID_ARGUMENT`, `ENCODE_FAILED` or `CANCELLED`. */
export interface SendError extends ClientError {
  /** `'no'`: the record is not stored, and never will be. For an array, that holds for every record. `'unknown'`: it may be stored. */
  readonly stored: 'no' | 'unknown'
  /** For an array: the outcome of each record. If one record cannot be encoded, none is sent. */
  readonly results: readonly (SendResult | SendError)[] | undefined
}
export const SendError: new (code: string, message: string, stored: 'no' | 'unknown') => SendError = SendErrorClass

/** A failed `transaction`. */
export interface TransactionError extends ClientError {
  /** `'no'`: the transaction is safe to repeat. */
  readonly committed: 'no' | 'unknown'
}
export const TransactionError: new (code: string, message: string, committed: 'no' | 'unknown') => TransactionError = TransactionErrorClass

export type RejectJob = Error
/** Throw it in the handler of `work` to give up on the job for good. The job goes to the group's dead-letter topic, if there is one. */
export const RejectJob: new (message?: string, options?: { readonly cause?: unknown }) => RejectJob = RejectJobClass

export interface RetryJob extends Error {
  readonly afterMs: number
}
/**
 * Throw it in the handler of `work` to run the job again later, up to 366 days. It uses no attempt.
 *
 * @example
 * if (response.status === 429) throw new RetryJob({ after: '30s' })
 */
export const RetryJob: new (options: { readonly after: Duration }) => RetryJob = RetryJobClass
