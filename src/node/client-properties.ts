import { readFileSync } from 'node:fs'
import { parseAddresses } from '../base/address.ts'
import type { Environment } from '../config/environment.ts'
import type { ConfigLayer, ConfigProblem, PropertiesFile, PropertyEntry } from '../config/primitives.ts'
import { type ClientProperties, parseClientProperties } from '../config/client-security.ts'
import { withoutValues } from '../config/hidden-values.ts'
import { librdkafkaEntries, librdkafkaWarnings, withJavaNames } from '../config/librdkafka-properties.ts'
import { hideMisplacedSecrets } from '../config/misplaced-secrets.ts'
import { resolveClientReferences } from '../config/references.ts'
import { securityKey } from '../config/security-configs.ts'
import { systemProviders } from './config-providers.ts'
import type { Endpoint } from '../network/client/connections.ts'
import { jaasFileOf } from './jaas-file.ts'
import { parsePropertiesFile } from './properties-file.ts'
import { decodeLeniently, readUserText } from './user-files.ts'

interface Reporting {
  readonly warn: (message: string) => void
  readonly errorOf: (message: string) => Error
}

interface ClientFile extends ClientProperties {
  /** The keys as they are written. Those of the connection have their references resolved. */
  readonly given: () => ConfigLayer
  /** `bootstrap.servers`, or null if the file has none. Parsed on demand, because an option overrides even an invalid value. */
  readonly bootstrap: () => readonly Endpoint[] | null
  /** Confluent's keys without `schema.registry.`. Their references are resolved on demand, because few commands need them. */
  readonly schemaRegistryOptions: () => ConfigLayer
}

const schemaRegistryKey = /^(?:schema\.registry\.|basic\.auth\.|bearer\.auth\.|config\.providers)/
const quiet: Reporting = { warn: () => {}, errorOf: (message) => new Error(message) }
const connectionKey = /^(?:ssl\.|sasl\.|config\.providers|security\.pro|bootstrap\.servers$|metadata\.broker\.list$)/

/** Reads the properties of a Java or librdkafka client. Errors and warnings name the line and the key, but never the value. */
export function readClientProperties(path: string, env: Environment, { warn, errorOf } = quiet, getToken?: () => unknown): ClientFile {
  const file = hideMisplacedSecrets(readClientFile(path))
  const resolvedEntries: PropertyEntry[] = []
  const describe = (problem: ConfigProblem): string => {
    const { line, name, message } = withoutValues(problem, [...file.entries, ...resolvedEntries])
    const written = file.entries.find((it) => it.line === line)?.name ?? name
    return `${path}${line > 0 ? `:${line}` : ''}: ${written === name ? name : `${written} (read as ${name})`} ${message}.`
  }
  const refusal = (problems: readonly ConfigProblem[]): Error => errorOf(problems.map(describe).join(' '))
  if (file.problems.length > 0) throw refusal(file.problems)

  const resolved = resolveClientReferences(
    file.entries.filter((it) => connectionKey.test(it.name)),
    systemProviders(env),
  )
  resolvedEntries.push(...resolved.entries)
  for (const it of [
    ...file.warnings,
    ...misspelledKeys(file.entries),
    ...literalValues(file.entries),
    ...librdkafkaWarnings(file.entries),
    ...resolved.warnings,
  ])
    warn(describe(it))
  if (/^[{<]|^---$/.test(file.entries[0]?.name ?? '')) warn(`${path} is not a properties file. Write one name=value per line.`)
  const entries = withJavaNames(resolved.entries, (entry) => {
    try {
      return decodeLeniently(readFileSync(entry.value))
    } catch (error) {
      const cause = error instanceof Error && 'code' in error ? String(error.code) : String(error)
      throw refusal([{ ...entry, message: `must be the path of a readable PEM file (${cause})` }])
    }
  })
  const parsed = parseClientProperties(entries, jaasFileOf(env), getToken)
  if ('problems' in parsed) throw refusal(parsed.problems.map(resolved.redact))

  const schemaRegistryOptions = (): ConfigLayer => {
    const own = resolveClientReferences(
      file.entries.filter((it) => schemaRegistryKey.test(it.name)),
      systemProviders(env),
    )
    for (const it of own.warnings) warn(describe(it))
    return new Map(own.entries.map(({ name, value }) => [name.replace(/^schema\.registry\./, ''), value]))
  }
  const servers = entries.findLast((it) => it.name === 'bootstrap.servers')
  const bootstrapServers = servers === undefined || servers.value === '' ? null : servers
  const bootstrap = (): readonly Endpoint[] | null => {
    if (bootstrapServers === null) return null
    const endpoints = parseAddresses(bootstrapServers.value.replace(/,$/, ''))
    if (endpoints !== null) return endpoints
    throw refusal([
      { ...bootstrapServers, message: 'must be host:port, or several separated by commas, without quotes or an inline comment' },
    ])
  }
  const given = (): ConfigLayer => new Map([...file.entries, ...resolved.entries].map((it) => [it.name, it.value]))
  return { given, security: parsed.security, bootstrapServers, bootstrap, schemaRegistryOptions }
}

/** The file is read once, because it may be a pipe. */
function readClientFile(path: string): PropertiesFile {
  const text = readUserText(path, 'the configuration')
  const entries = librdkafkaEntries(text)
  return entries === null ? parsePropertiesFile(text, securityKey) : { entries, problems: [], warnings: [] }
}

/** Without one of these keys, a command silently uses another cluster or no TLS. */
function misspelledKeys(entries: readonly PropertyEntry[]): ConfigProblem[] {
  const lettersOf = (name: string): string =>
    name
      .toLowerCase()
      .replace(/[^a-z]/g, '')
      .replace(/s$/, '')
  return ['bootstrap.servers', 'security.protocol'].flatMap((key) => {
    const close = entries.find((it) => lettersOf(it.name).endsWith(lettersOf(key)))
    if (close === undefined || entries.some((it) => it.name === key)) return []
    const cause = /[^ -~]/.test(close.name) ? ', because it contains a character that is not ASCII' : ''
    return [{ line: close.line, name: close.name, message: `is ignored${cause}; write ${key}` }]
  })
}

/** Quotes and comments are habits from shell and .env files. */
function literalValues(entries: readonly PropertyEntry[]): ConfigProblem[] {
  return entries.flatMap(({ line, name, value }) => {
    const kept = /^(["']).*\1$/.test(value) ? 'quotes' : /\s#\s/.test(value) ? 'an inline comment' : null
    return kept !== null && connectionKey.test(name)
      ? [{ line, name, message: `has ${kept}, which a properties file keeps in the value` }]
      : []
  })
}
