import { parse, stringify } from 'lossless-json'
import { importSchemas } from '../../admin/schema-registry/import-schemas.ts'
import { qualifiedReferences } from '../../client/registry/subjects.ts'
import { RegistryClient, type SettingName, type StoredSchema } from '../../client/registry/registry-client.ts'
import { unlessMissing } from '../../client/registry/registry-error.ts'
import { clusterTransport } from '../../client/registry/transports.ts'
import { escapedJson } from '../../base/json.ts'
import { exitCodes } from '../../node/exit-codes.ts'
import { CommandError, type Context, interruptedError, usageError } from './context.ts'
import { counted, table } from './output.ts'
import { explained, openRegistry, parseSubject, type RegistryFlags } from './schema-source.ts'

export interface ReadFlags extends RegistryFlags {
  readonly deleted?: boolean
  readonly id?: number
  readonly message?: string
}

export interface DeleteFlags extends RegistryFlags {
  readonly permanent?: boolean
  readonly ifExists?: boolean
  readonly dryRun: boolean
}

export interface SettingFlags extends RegistryFlags {
  readonly set?: string
  readonly reset?: boolean
  readonly force?: boolean
}

export interface ImportFlags {
  readonly from: string
  readonly dryRun: boolean
}

export function list(context: Context, only: string | undefined, { schemaRegistry, deleted = false }: ReadFlags): Promise<void> {
  const { client } = openRegistry(context, schemaRegistry)
  async function rowsOf(subject: string) {
    const all = await client.versions(subject, { deleted })
    const active = deleted ? ((await unlessMissing(client.versions(subject))) ?? []) : all
    const rows = []
    for (const version of only === undefined ? [...all, ...active].slice(-1) : all) {
      const { id, schemaType } = await client.version(subject, version, { deleted })
      rows.push({ subject, version, id, schemaType, deleted: !active.includes(version) })
    }
    return rows
  }
  return explained('list the schemas', async () => {
    const rows = only === undefined ? [] : await rowsOf(only)
    if (only === undefined)
      for (const it of (await client.subjects({ deleted })).sort()) rows.push(...((await unlessMissing(rowsOf(it))) ?? []))
    context.print(rows, () =>
      table(
        ['SUBJECT', 'VERSION', 'ID', 'TYPE', ...(deleted ? ['DELETED'] : [])],
        rows.map((it) => [it.subject, it.version, it.id, it.schemaType, ...(deleted ? [it.deleted] : [])]),
      ),
    )
  })
}

/** Standard output has only the schema, so that it can be saved as a file. */
export async function show(
  context: Context,
  choice: string | undefined,
  { schemaRegistry, id, deleted = false }: ReadFlags,
): Promise<void> {
  if ((choice === undefined) === (id === undefined)) throw usageError('Pass either a subject or --id.')
  const { client } = openRegistry(context, schemaRegistry)
  const found = await explained<StoredSchema & { readonly subject?: string }>('show the schema', async () =>
    id === undefined ? client.version(...parseSubject(choice ?? ''), { deleted }) : { id, ...(await client.stored(id)) },
  )
  const text = indented(found).trimEnd()
  if (context.flags.output !== 'json' && context.terminal.stdout.isTTY !== true) await context.write(`${text}\n`)
  else context.print(found, () => text.replaceAll('\t', '  ').split(/\r?\n/))
  if (context.flags.output === 'json') return
  for (const it of qualifiedReferences(found.subject ?? '', found.references))
    context.note(`Reference: ${it.name}=${it.subject}@${it.version}`)
}

function indented({ schema }: StoredSchema): string {
  try {
    return stringify(parse(schema), null, 2) ?? schema
  } catch {
    return schema
  }
}

export function sample(context: Context, choice: string, { schemaRegistry, message }: ReadFlags): Promise<void> {
  const registry = openRegistry(context, schemaRegistry)
  return explained('create a sample', async () => {
    const { schema } = await registry.client.subject(...parseSubject(choice))
    await context.write(`${escapedJson(await registry.sample({ schema, message }))}\n`)
  })
}

export function remove(
  context: Context,
  choice: string,
  { schemaRegistry, permanent = false, ifExists = false, dryRun }: DeleteFlags,
): Promise<void> {
  const { client } = openRegistry(context, schemaRegistry)
  const [subject, wanted] = parseSubject(choice)
  return explained(`delete ${choice}`, async () => {
    const active = (await unlessMissing(client.versions(subject))) ?? []
    const all = permanent ? ((await unlessMissing(client.versions(subject, { deleted: true }))) ?? []) : active
    const version = wanted === -1 ? (active.at(-1) ?? wanted) : wanted
    const versions = all.filter((it) => version === undefined || it === version)
    const print = (line: string): void => context.print({ subject, versions, permanent }, () => [line])
    if (versions.length === 0) {
      const message = `${version === undefined ? 'Subject' : 'Version'} ${choice} does not exist.`
      if (!ifExists) throw new CommandError(message)
      return print(message)
    }
    const target =
      version === undefined ? `subject ${subject} (${counted(versions.length, 'version')})` : `version ${version} of ${subject}`
    if (dryRun) return print(`Would ${permanent ? 'permanently ' : 'soft-'}delete ${target}.`)
    await context.confirm(permanent ? `Permanently delete ${target}? Records that use it may become unreadable.` : `Delete ${target}?`, {
      optional: !permanent,
    })
    const mayHaveGrown = context.asks && version === undefined
    if (mayHaveGrown && (await unlessMissing(client.versions(subject, { deleted: permanent })))?.some((it) => !versions.includes(it)))
      throw new CommandError(`Subject ${subject} has got a new version meanwhile. Nothing was changed. Repeat the command.`)
    if (versions.some((it) => active.includes(it))) await client.remove(subject, { version })
    if (permanent) await client.remove(subject, { version, permanent })
    print(permanent ? `Permanently deleted ${target}.` : `Soft-deleted ${target}. Existing records stay readable.`)
  })
}

export function setting(context: Context, name: SettingName, subject: string | null, flags: SettingFlags): Promise<void> {
  const { client } = openRegistry(context, flags.schemaRegistry)
  const isChange = flags.set !== undefined || flags.reset === true
  const target = `${name} of ${subject ?? 'the registry'}`
  // The REST API cannot delete the mode of the whole registry.
  const initial = name === 'mode' && subject === null ? 'READWRITE' : null
  return explained(`${isChange ? 'change' : 'read'} the ${target}`, async () => {
    if (isChange) await client.changeSetting(name, subject, flags.set ?? initial, flags)
    const value = await client.setting(name, subject)
    context.print({ subject, [name]: value }, () => [isChange ? `The ${target} is now ${value}.` : value])
  })
}

export async function importFrom(context: Context, { from, dryRun }: ImportFlags): Promise<number> {
  const source = openRegistry(context, from, '--from').client
  // An interrupt takes effect between two versions, so that no subject stays in the mode IMPORT.
  const target = new RegistryClient(context.client.ports.clock, clusterTransport(context.newClient()))
  const onProgress = (text: string): void => {
    if (context.signal.aborted) throw interruptedError()
    context.progress(text)
  }
  const result = await explained('import the schemas', () => importSchemas(source, target, { dryRun, onProgress }), { absent: '' })
  const { imported, softDeleted, levels, failed, dropped, alreadyPresent } = result
  for (const it of dropped) context.note(`Not imported from ${it.subject ?? 'the default configuration'}: ${it.item}.`)
  for (const it of failed) context.note(`Cannot import version ${it.version} of ${it.subject}: ${it.problem}.`)
  context.print(result, () => [
    `${dryRun ? 'Would import' : 'Imported'} ${counted(imported.length, 'version')}, ${counted(softDeleted.length, 'soft deletion')} and ${counted(levels.length, 'compatibility level')}. Already present: ${alreadyPresent}. Failed: ${failed.length}.`,
  ])
  return failed.length === 0 ? exitCodes.ok : exitCodes.failed
}
