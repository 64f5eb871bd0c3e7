import { compileFunction } from 'node:vm'
import * as parts from './codec-parts.ts'
import { codecSource } from './codec-source.ts'
import { Reader } from './reader.ts'
import { type Draft, type Message, type Schema, within } from './schema.ts'
import { Writer } from './writer.ts'

export { EncodingError } from './writer.ts'

/**
 * Reads and writes one version of a message. It is compiled from the schema on first use. A decoded struct always has all fields of the
 * schema, in order, with defaults for those that the version lacks. All objects of a message therefore share one hidden class.
 */
export interface Codec<S extends Schema> {
  readonly read: (reader: Reader) => Message<S>
  readonly write: (writer: Writer, value: Draft<S>) => void
}

/** By version. */
const cache = new WeakMap<Schema, (Codec<Schema> | undefined)[]>()

/** @throws RangeError if the schema lacks this version, which callers must check first */
export function codec<S extends Schema>(schema: S, version: number): Codec<S> {
  let byVersion = cache.get(schema)
  if (byVersion === undefined) cache.set(schema, (byVersion = []))
  let found = byVersion[version]
  if (found === undefined) {
    if (!within(schema.validVersions, version)) throw new RangeError(`${schema.name} has no version ${version}`)
    found = compile(schema, version)
    byVersion[version] = found
  }
  return found
}

/** Uses `vm`, which works under --disallow-code-generation-from-strings. The file name identifies the message in stacks and profiles. */
function compile(schema: Schema, version: number): Codec<Schema> {
  const { text, constants } = codecSource(schema, version)
  const names = ['constants', ...Object.keys(parts)]
  const make = compileFunction(text, names, { filename: `codec of ${schema.name} v${version}` })
  return make(constants, ...Object.values(parts)) as Codec<Schema>
}

/** Decodes a whole buffer. @throws MalformedError, including for trailing bytes */
export function decode<S extends Schema>(schema: S, version: number, from: Buffer): Message<S> {
  const reader = new Reader(from)
  const value = codec(schema, version).read(reader)
  reader.expectEnd(schema.name)
  return value
}

export function encode<S extends Schema>(schema: S, version: number, value: Draft<S>): Buffer {
  const writer = new Writer()
  codec(schema, version).write(writer, value)
  return writer.toBuffer()
}
