// The interface of the Avro, Protobuf and JSON Schema codecs. This file imports no package, so any code can import it.

/** The registry and its client share these limits, so that the client can read every schema that the registry accepts. */
export const referencesMax = 2_000
export const sourceCharsMax = 8 * 1024 * 1024

/** Ends a stored Protobuf text whose map fields precede a nested message. Release 0.4.0 also printed descriptors so, without this line. */
export const uncountedMapsComment = '// Indexes do not count the entries of maps.\n'

export interface SchemaReference {
  /** An Avro full name, a Protobuf import path or a `$ref` URL. */
  readonly name: string
  readonly schema: string
}

export interface SchemaSource {
  readonly type: 'AVRO' | 'PROTOBUF' | 'JSON'
  readonly schema: string
  /** All direct and indirect references, each after those that it uses. */
  readonly references: readonly SchemaReference[]
  /** The schema is a Protobuf descriptor from a serializer that does not count map entries in message indexes. */
  readonly skipsMapEntries?: boolean
}

export interface EncodedPayload {
  readonly payload: Buffer
  /** The path to the message type in a Protobuf schema; null for the other formats. */
  readonly messageIndexes: number[] | null
}

/** A payload excludes the schema id and the message indexes. The default Protobuf message is the first one of the schema. */
export interface SchemaCodec {
  /** Returns one line of JSON. `message` is the indexes or the name of a Protobuf message. */
  decode(payload: Buffer, message?: readonly number[] | string): string
  encode(json: string, messageName?: string): EncodedPayload
  /** Returns JSON that `encode` accepts. */
  sample(messageName?: string): string
  /** Whether a JSON array can be one value. Throws if the schema has no such message. */
  takesArrays(messageName?: string): boolean
}

/** Like SchemaCodec, for the JavaScript values of an application. Its methods throw errors of any class. */
export interface ValueCodec {
  decode(payload: Buffer, messageIndexes?: readonly number[]): unknown
  encode(value: unknown): EncodedPayload
  /** Only for Protobuf. */
  readonly hasMessageAt?: (messageIndexes: readonly number[]) => boolean
}

/** A schema, a payload or JSON input is invalid, or exceeds a limit. */
export class SchemaError extends Error {
  override readonly name = 'SchemaError'
}
