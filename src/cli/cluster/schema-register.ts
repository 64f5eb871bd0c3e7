// `schema register` and `schema check`. An imported file has the subject of its reference's name, as with Confluent's serializers.
import type { SchemaType } from '../../client/records/decoded-record.ts'
import type { StoredSchema } from '../../client/registry/registry-client.ts'
import { inContextOf } from '../../client/registry/subjects.ts'
import { RegistryError, unlessMissing } from '../../client/registry/registry-error.ts'
import { allImports, flattened, type LinkedFile, linkFiles, schemaTypeOf } from '../../admin/schema-registry/schema-files.ts'
import type { SchemaRegistry } from '../../admin/schema-registry/schema-registry.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { type Context, usageError } from './context.ts'
import {
  explained,
  finderBeside,
  openRegistry,
  parseSubject,
  readSchemaFile,
  readSchemaInput,
  type RegistryFlags,
} from './schema-source.ts'

export interface FileFlags extends RegistryFlags {
  readonly type?: SchemaType
  readonly reference: readonly string[]
  readonly normalize?: boolean
}

type Reference = StoredSchema['references'][number]

export function register(context: Context, subject: string, path: string, flags: FileFlags): Promise<void> {
  const registry = openRegistry(context, flags.schemaRegistry)
  const { client } = registry
  async function add(name: string, schema: StoredSchema) {
    const before = await client.lookUp(name, schema, flags)
    if (before === null) await explained(`register ${name}`, () => client.register(name, schema, flags))
    const { version, id } = before ?? (await client.lookUp(name, schema, flags)) ?? (await client.version(name))
    const text =
      before === null
        ? `Registered version ${version} of ${name} with id ${id}.`
        : `The schema is already version ${version} of ${name}, with id ${id}.`
    return { subject: name, version, id, created: before === null, text }
  }
  return explained(`register ${subject}`, async () => {
    const schema = await loadSchema(context, registry, subject, path, flags, async (name, imported) => {
      const { version, created, text } = await add(name, imported)
      if (created) context.note(text)
      return version
    })
    const { text, ...result } = await add(subject, schema)
    context.print({ ...result, references: schema.references }, () => [text])
  })
}

export function check(context: Context, subject: string, path: string, flags: FileFlags): Promise<number> {
  const registry = openRegistry(context, flags.schemaRegistry)
  const { client } = registry
  return explained(`check ${path}`, async () => {
    const schema = await loadSchema(context, registry, subject, path, flags, async (name, imported) => {
      const found = await client.lookUp(name, imported)
      if (found !== null) return found.version
      throw new RegistryError(
        'refused',
        `its import ${name} is new or has changed. Check and register that file first, as the subject ${name}`,
      )
    })
    const compatibility = await client.setting('compatibility', subject)
    const isNew = (await unlessMissing(client.versions(subject))) === null
    const problems = isNew ? [] : await client.check(subject, schema)
    const compatible = problems.length === 0
    context.print({ subject, compatibility, compatible, problems }, () => [
      isNew
        ? `The schema is valid. Subject ${subject} has no version to compare it with.`
        : `The schema is ${compatible ? '' : 'not '}compatible with ${subject} (${compatibility}).`,
      ...problems.map((it) => `  ${it}`),
    ])
    return compatible ? exitCodes.ok : exitCodes.failed
  })
}

/** Validates the file with its imports, and then calls `versionOf` for each imported file, after those that it uses. References are in the context of `owner`. */
async function loadSchema(
  context: Context,
  registry: SchemaRegistry,
  owner: string,
  path: string,
  flags: FileFlags,
  versionOf: (subject: string, schema: StoredSchema) => Promise<number>,
): Promise<StoredSchema> {
  const file = path === '-' ? await readSchemaInput(context) : readSchemaFile(path)
  const schemaType = flags.type ?? schemaTypeOf(file)
  const given: Reference[] = []
  for (const text of flags.reference) {
    const [, name, choice] = /^(.+?)=(.+)$/.exec(text) ?? []
    if (name === undefined || choice === undefined)
      throw usageError(`Invalid reference '${text}': expected name=subject or name=subject@version.`)
    const [subject, wanted] = parseSubject(choice)
    const { version } = await registry.client.version(inContextOf(owner, subject), wanted)
    given.push({ name, subject, version })
  }
  const references = new Map(given.map((it) => [it.name, it]))
  const registered = (await registry.client.withReferences({ schemaType, schema: '', references: given }, owner)).references
  const findFile = finderBeside(file, schemaType)
  const root = linkFiles(schemaType, file, (name, importer) => (references.has(name) ? { name, text: '' } : findFile(name, importer)))
  const local = flattened(schemaType, root)
  await registry.validate({ ...local, references: [...registered, ...local.references.filter((it) => !references.has(it.name))] })

  const stored = ({ text, imports }: LinkedFile, extra: readonly Reference[] = []): StoredSchema => ({
    schemaType,
    schema: text,
    references: [...new Set([...extra, ...[...imports.keys()].flatMap((it) => references.get(it) ?? [])])],
  })
  const imports = allImports(root)
  for (const [name, imported] of imports)
    if (!references.has(name))
      references.set(name, { name, subject: name, version: await versionOf(inContextOf(owner, name), stored(imported)) })
  return stored(
    root,
    given.filter((it) => !imports.has(it.name)),
  )
}
