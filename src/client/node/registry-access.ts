// Gives the registry's codecs their client's registry, whose code is loaded on first use.
import { TextDecoder, TextEncoder } from 'node:util'
import { OdradekError } from '../../base/odradek-error.ts'
import type { CodecContext } from '../types.ts'
import type { MaybePromise } from '../values.ts'
import type { LanguageOptions, SchemaLanguage } from './schema-languages.ts'

/** The options of one call of `avro()`, `protobuf()` or `jsonSchema()`. */
export interface Format extends SchemaLanguage {
  readonly schema: string | undefined
  readonly subject: string | undefined
  readonly options: LanguageOptions
}

export interface Formats {
  encode(format: Format, value: unknown, context: CodecContext): MaybePromise<Buffer>
  decode(format: Format, bytes: Buffer, context: CodecContext): unknown
}

export interface Services {
  /** The codec supplies the code, so that a bundle without such a codec omits it. */
  readonly formats: (load: typeof loadRegistryFormats) => MaybePromise<Formats>
}

export function codecServices(create: (load: typeof loadRegistryFormats) => Promise<Formats>): Services {
  let formats: MaybePromise<Formats> | undefined
  return { formats: (load) => (formats ??= create(load).then((it) => (formats = it))) }
}

export function formatsOf(context: CodecContext & Partial<Services>): MaybePromise<Formats> {
  if (context.formats === undefined) throw new OdradekError('INVALID_ARGUMENT', 'This codec needs the context that a client passes to it.')
  return context.formats(loadRegistryFormats)
}

function loadRegistryFormats() {
  // @bufbuild/protobuf needs these globals as it loads, and Jest's jsdom environment has neither.
  for (const [name, value] of Object.entries({ TextDecoder, TextEncoder })) if (!(name in globalThis)) Reflect.set(globalThis, name, value)
  return import('./registry-formats.ts')
}
