// Where the commands get schemas: from a registry, or from files.
import { readdirSync, statSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'
import { buffer } from 'node:stream/consumers'
import type { SchemaType } from '../../client/records/decoded-record.ts'
import { CodecWorker } from '../../admin/schema-registry/codec-worker.ts'
import { schemaBytesMax } from '../../client/registry/registry-client.ts'
import { RegistryError } from '../../client/registry/registry-error.ts'
import { avroFinder, type FileFinder, type SchemaFile } from '../../admin/schema-registry/schema-files.ts'
import { SchemaRegistry } from '../../admin/schema-registry/schema-registry.ts'
import { clusterTransport, urlTransport } from '../../client/registry/transports.ts'
import { registrySettings } from '../../config/schema-registry-settings.ts'
import { systemHttp } from '../../node/system/http.ts'
import { decodeText, readUserText } from '../../node/user-files.ts'
import { CommandError, type Context, usageError } from './context.ts'

export interface RegistryFlags {
  readonly schemaRegistry?: string
}

/** The registry at `url`, or else that of `--command-config`, or else the cluster's own. */
export function openRegistry(context: Context, url: string | undefined, flag = '--schema-registry'): SchemaRegistry {
  const { client, signal } = context
  const options = new Map(context.schemaRegistryOptions())
  if (url !== undefined) options.set('url', url)
  const refuse = (name: string, message: string): never => {
    const key = /^(?:url|ssl\.)/.test(name) ? `schema.registry.${name}` : name
    throw usageError(`${name === 'url' && url !== undefined ? flag : `${context.flags.commandConfig}: ${key}`} ${message}.`)
  }
  const settings = options.has('url') ? (registrySettings(options, refuse) ?? refuse('url', 'is empty')) : null
  const transport = settings === null ? clusterTransport(client) : urlTransport({ ...client.ports, http: systemHttp }, settings, signal)
  return new SchemaRegistry(client.ports.clock, transport, new CodecWorker(client.ports.clock, signal))
}

/** Turns a RegistryError into the command's message. `action` completes "Cannot …". */
export async function explained<T>(
  action: string,
  work: () => Promise<T>,
  advice: { [kind in RegistryError['kind']]?: string } = {},
): Promise<T> {
  try {
    return await work()
  } catch (error) {
    if (!(error instanceof RegistryError)) throw error
    const message = `Cannot ${action}: ${error.message}.`
    if (error.kind !== 'absent') throw new CommandError(`${message} ${advice[error.kind] ?? ''}`.trim())
    const other =
      advice.absent ?? 'For another registry, pass --schema-registry <url>, or set schema.registry.url in the file of --command-config.'
    throw usageError(`${message} Set odradek.schema.registry.listener on the brokers. ${other}`.trim())
  }
}

/** Parses `subject` or `subject@version`. The version -1 is the latest. */
export function parseSubject(text: string): [subject: string, version: number | undefined] {
  const [, subject = text, version] = /^(.+)@(\d{1,9}|latest)$/.exec(text) ?? []
  return [subject, version === undefined ? undefined : Number(version.replace('latest', '-1'))]
}

export function readSchemaFile(path: string): SchemaFile {
  return { name: path, text: readUserText(path, `the schema file ${path}`) }
}

export async function readSchemaInput({ terminal }: Context): Promise<SchemaFile> {
  return { name: 'standard input', text: decodeText('standard input', await buffer(terminal.stdin)) }
}

/** Finds the imports of `root` on disk. It reads only files with a schema's extension. */
export function finderBeside(root: SchemaFile, type: SchemaType): FileFinder {
  let findAvro: FileFinder | undefined
  return (name, importer) => {
    const directory = dirname(resolve(importer.name))
    if (type === 'AVRO') {
      const isOther = (it: string): boolean => it !== basename(root.name) && ['.avsc', extname(root.name)].includes(extname(it))
      findAvro ??= avroFinder(
        readdirSync(directory)
          .filter(isOther)
          .map((it) => join(directory, it))
          .filter(isSchemaFile)
          .map(readSchemaFile),
      )
      return findAvro(name, importer)
    }
    // A Protobuf import is relative to the root of the source tree, which may be any directory above the file.
    const bases = type === 'PROTOBUF' ? withAncestors(dirname(resolve(root.name))) : []
    const paths = [...[...bases, directory].map((it) => join(it, name)), join(directory, basename(name))]
    const path = paths.find((it) => it !== resolve(importer.name) && isSchemaFile(it))
    return path === undefined ? undefined : readSchemaFile(path)
  }
}

function withAncestors(directory: string): string[] {
  return dirname(directory) === directory ? [directory] : [directory, ...withAncestors(dirname(directory))]
}

function isSchemaFile(path: string): boolean {
  try {
    const stats = statSync(path)
    return /\.(?:avsc|proto|json)$/i.test(path) && stats.isFile() && stats.size <= schemaBytesMax
  } catch {
    return false
  }
}
