import { pathToFileURL } from 'node:url'
import type { ObjectStoreSettings } from '../../base/object-store.ts'
import { brokerKey } from '../../config/layers.ts'
import { asIntended } from '../../config/stray-characters.ts'
import { hideMisplacedSecrets } from '../../config/misplaced-secrets.ts'
import { objectStoreProblems, objectStoreSettings } from '../../config/object-store-settings.ts'
import type { ConfigProblem, PropertyEntry } from '../../config/primitives.ts'
import { resolveClientReferences } from '../../config/references.ts'
import { objectStoreKeys } from '../../config/tables/object-store.ts'
import { valueMistakes } from '../../config/typing-mistakes.ts'
import { intendedKey } from '../../config/unknown-names.ts'
import { systemProviders } from '../../node/config-providers.ts'
import { readPropertiesFile } from '../../node/properties-file.ts'
import { usageError } from './context.ts'
import type { Terminal } from './terminal.ts'

export interface StoreFlags {
  readonly from?: string
  readonly storeConfig?: string | undefined
}

const keyPrefix = 'odradek.remote.storage.'
const urlKey = objectStoreKeys.url.name

/** Reads the store's keys from the file of `--store-config`. `--from` overrides even an invalid URL in it. */
export function readStoreConfig(
  { from, storeConfig }: StoreFlags,
  env: Terminal['env'],
  warn: (message: string) => void,
  urlFlag = '--from',
): ObjectStoreSettings {
  const file =
    storeConfig === undefined
      ? { entries: [], problems: [], warnings: [] }
      : hideMisplacedSecrets(readPropertiesFile(storeConfig, brokerKey))
  const isOverridden = (name: string): boolean => name === urlKey && from !== undefined
  const isUsed = ({ name }: { name: string }): boolean =>
    (name.startsWith(keyPrefix) || name.startsWith('config.providers')) && !isOverridden(name)
  const { entries, warnings: unresolved, redact } = resolveClientReferences(file.entries.filter(isUsed), systemProviders(env))
  const textOf = (it: ConfigProblem): string =>
    `${isOverridden(it.name) ? urlFlag : `${storeConfig}${it.line > 0 ? `:${it.line}` : ''}: ${it.name}`} ${redact(it).message}.`
  for (const it of [...file.warnings.filter(isUsed), ...valueMistakes(entries)]) warn(`Warning: ${textOf(it)}`)

  if (from?.trim() === '') throw usageError(`${urlFlag} is empty. Pass a directory, or s3://bucket/prefix.`)
  const properties = new Map(entries.map((it) => [it.name, it.value]))
  if (from !== undefined) properties.set(urlKey, urlOf(from))
  const invalid = objectStoreProblems(properties).map((it) => ({ ...it, line: entries.find(({ name }) => name === it.name)?.line ?? 0 }))
  const [problem] = [...file.problems.filter(isUsed), ...file.entries.flatMap(misspelling), ...unresolved, ...invalid]
  if (problem !== undefined) throw usageError(textOf(problem))
  const settings = objectStoreSettings(properties)
  if (settings !== null) return settings
  if (storeConfig !== undefined) throw usageError(`${storeConfig} does not set ${urlKey}. Pass the bucket with --from.`)
  throw usageError('Pass the bucket with --from. For a recently deleted topic, use "odradek topic restore".')
}

/** A path becomes a file URL. Anything like a URL stays, so that a mistyped one is refused and does not become a directory. */
function urlOf(location: string): string {
  return /^\s*(?:[a-z][\w@.+-]+:[/\\]|s3[:/])/i.test(location) ? location : pathToFileURL(location).href
}

/** An ignored endpoint would send the requests to AWS. The name is not shown, because a mistyped separator puts the value in it. */
function misspelling({ name, line }: PropertyEntry): ConfigProblem[] {
  if (brokerKey(name) !== undefined) return []
  const intended = intendedKey(name)
  if (!(intended ?? asIntended(name)).includes(keyPrefix)) return []
  const remedy = intended === undefined ? 'check its spelling, and retype the line in ASCII' : `the closest is ${intended}`
  return [{ line, name: 'the key', message: `is not a known configuration; ${remedy}` }]
}
