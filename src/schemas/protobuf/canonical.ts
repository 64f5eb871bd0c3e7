// The two forms in which the registry returns a Protobuf schema, whichever form was registered.
import { toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import type { SchemaSource } from '../codec.ts'
import { type LinkedSchema, linkSchema } from './linker.ts'
import { interpretOptions, type Options } from './options.ts'
import { printProto } from './printer.ts'
import { type Container, messagesOf } from './proto-text.ts'
import { validateProto } from './validation.ts'

/** Confluent's clients use this name for a schema that is not an import. */
const fileName = 'default'

export function canonicalProto(source: SchemaSource, normalize: boolean, validate = true): string {
  const linked = linkWithOptions(source)
  if (validate) validateProto(linked)
  const schema = printProto(linked, normalize)
  // A descriptor can hold things that the language cannot express. Such text must not be stored.
  if (schema !== source.schema) linkWithOptions({ ...source, schema })
  return schema
}

export function serializedProto(source: SchemaSource): string {
  const { file } = linkWithOptions(source)
  // Protobuf's C++ library refuses options that it cannot resolve.
  for (const { options } of allOptions(file, '')) options.uninterpretedOption = []
  file.name = fileName
  return Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64')
}

function linkWithOptions(source: SchemaSource): LinkedSchema {
  const { file, registry } = linkSchema(source, { withServices: true })
  for (const { options, scope } of allOptions(file, file.package === '' ? '' : `.${file.package}`))
    interpretOptions(options, scope, registry)
  return { file, registry }
}

function* allOptions(parent: Container, scope: string): Generator<{ options: Options; scope: string }> {
  const own =
    'field' in parent
      ? [...parent.field, ...parent.oneofDecl, ...parent.extensionRange]
      : [...parent.service, ...parent.service.flatMap((it) => it.method)]
  for (const { options } of [parent, ...own, ...parent.extension, ...parent.enumType, ...parent.enumType.flatMap((it) => it.value)]) {
    if (options !== undefined) yield { options, scope }
  }
  for (const message of messagesOf(parent)) yield* allOptions(message, `${scope}.${message.name}`)
}
