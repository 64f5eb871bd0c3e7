import type { ConfigProblem, PropertyEntry } from '../../config/primitives.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import { type ClientSecurity, parseClientProperties } from '../../config/client-security.ts'
import { librdkafkaEntries, librdkafkaWarnings, withJavaNames } from '../../config/librdkafka-properties.ts'
import { resolveClientReferences } from '../../config/references.ts'
import { systemProviders } from '../../node/config-providers.ts'
import { jaasFileOf } from '../../node/jaas-file.ts'
import { parsePropertiesFile, type PropertiesFile } from '../../node/properties-file.ts'
import { decodeText, readUserFile } from '../../node/text-encoding.ts'
import { parseEndpoints } from './command.ts'
import { usageError } from './context.ts'
import type { Terminal } from './terminal.ts'

export interface CommandConfig {
  readonly security: ClientSecurity
  /** Null if the file has none. They are parsed on demand, because `--bootstrap-server` overrides even an invalid value. */
  bootstrapServers(): readonly Endpoint[] | null
}

const connectionKey = /^(?:ssl\.|sasl\.|config\.providers|security\.pro|bootstrap\.servers$|metadata\.broker\.list$)/

/** Reads the file of `--command-config`: the properties of a Java or librdkafka client. */
export function readCommandConfig(path: string, env: Terminal['env'], warn: (message: string) => void): CommandConfig {
  const file = readClientFile(path)
  const describe = ({ line, name, message }: ConfigProblem): string => {
    const written = file.entries.find((it) => it.line === line)?.name ?? name
    return `${path}${line > 0 ? `:${line}` : ''}: ${written === name ? name : `${written} (read as ${name})`} ${message}.`
  }
  const refusal = (problems: readonly ConfigProblem[]): Error => usageError(problems.map(describe).join(' '))
  if (file.problems.length > 0) throw refusal(file.problems)

  const resolved = resolveClientReferences(
    file.entries.filter((it) => connectionKey.test(it.name)),
    systemProviders(env),
  )
  for (const it of [
    ...file.warnings,
    ...misspelledKeys(file.entries),
    ...literalValues(file.entries),
    ...librdkafkaWarnings(file.entries),
    ...resolved.warnings,
  ])
    warn(describe(it))
  if (/^[{<]|^---$/.test(file.entries[0]?.name ?? '')) warn(`${path} is not a properties file. Write one name=value per line.`)
  const entries = withJavaNames(resolved.entries, ({ name, value }) => decodeText(value, readUserFile(value, `${name} of ${path}`)))
  const parsed = parseClientProperties(entries, jaasFileOf(env))
  if ('problems' in parsed) throw refusal(parsed.problems.map(resolved.redact))

  const bootstrapServers = (): readonly Endpoint[] | null => {
    const entry = entries.findLast((it) => it.name === 'bootstrap.servers')
    if (entry === undefined || entry.value === '') return null
    try {
      return parseEndpoints(entry.value.replace(/,$/, ''))
    } catch {
      throw refusal([{ ...entry, message: 'must be host:port, or several separated by commas, without quotes or an inline comment' }])
    }
  }
  return { security: parsed.security, bootstrapServers }
}

/** The file is read once, because it may be a pipe. */
function readClientFile(path: string): PropertiesFile {
  const bytes = readUserFile(path, 'the configuration')
  const entries = librdkafkaEntries(decodeText(path, bytes))
  return entries === null ? parsePropertiesFile(path, bytes) : { entries, problems: [], warnings: [] }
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
    const cause = /[^ -~]/.test(close.name) ? ', because it contains invisible characters or has another encoding' : ''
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
