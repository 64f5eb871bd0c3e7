import { hostname } from 'node:os'
import type { Log } from '../base/ports.ts'
import { imageRootOf, impliedListeners, type VariableEntry } from '../config/environment.ts'
import type { JaasFileSource } from '../config/jaas-lookup.ts'
import { brokerKey } from '../config/layers.ts'
import { printable } from '../base/log-text.ts'
import { withoutMisplacedSecrets } from '../config/misplaced-secrets.ts'
import { parseServerConfig } from '../config/parse-server-config.ts'
import type { ConfigProblem, PropertyEntry } from '../config/primitives.ts'
import { parseWithProviders } from '../config/server-references.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { requireBrokerId } from './stored-broker-id.ts'
import { systemProviders } from './config-providers.ts'
import { usageProblem } from './exit-codes.ts'
import { findDataDirectory } from './image/find-data.ts'
import { kafkaLogDirectory, localLogDirectory } from './local-defaults.ts'
import { misreadDirectories } from './misread-directories.ts'
import { readPropertiesFile } from './properties-file.ts'
import { memoryLimitKey } from '../config/memory-plan.ts'
import { containerMemory } from './system/container-memory.ts'
import { pathExists } from './system/files.ts'

/** Stands for the file in messages about a node that has none. */
export const environmentName = 'the environment'

/**
 * Like `loadGivenConfig`, but the result always has a node id: a configuration without one gets that of its directories.
 * @throws StartProblem
 */
export function loadServerConfig(...parameters: Parameters<typeof loadGivenConfig>): ServerConfig {
  return requireBrokerId(loadGivenConfig(...parameters))
}

/**
 * Reads and validates a node's configuration, and logs its warnings. `overrides` are `name=value` and take precedence over `variables`,
 * which take precedence over the file. A caller that opens listeners or connections must pass `jaasFile`.
 * @throws StartProblem that lists every error with its line or variable
 */
export function loadGivenConfig(
  path: string | null,
  overrides: readonly string[],
  log: Log,
  variables: readonly VariableEntry[] = [],
  jaasFile: JaasFileSource | null = null,
  source = path ?? environmentName,
): ServerConfig {
  const { config, problems, warnings } = readServerConfig(path, overrides, variables, jaasFile, source)
  warn(source, warnings, log)
  if (config !== null) return config
  throw usageProblem(['Invalid configuration:', ...problems.map((it) => `  ${describeProblem(it)}`)])
}

export interface PlacedProblem extends ConfigProblem {
  /** The file and line, or the environment variable. */
  readonly place: string
}

export interface ServerConfigReading {
  /** Null if there are problems. */
  readonly config: ServerConfig | null
  readonly problems: readonly PlacedProblem[]
  readonly warnings: readonly PlacedProblem[]
}

/** The reading behind `loadServerConfig`. @throws StartProblem if the file cannot be read */
export function readServerConfig(
  path: string | null,
  overrides: readonly string[],
  variables: readonly VariableEntry[],
  jaasFile: JaasFileSource | null,
  source = path ?? environmentName,
): ServerConfigReading {
  const over = overrides.map(entryOfOverride)
  const file = path === null ? { entries: [], problems: [], warnings: [] } : readPropertiesFile(path, brokerKey)
  const hasListeners = [...file.entries, ...variables].some((it) => it.name === 'listeners')
  const fromEnv = [...variables, ...(hasListeners ? [] : impliedListeners(variables))].filter(
    ({ name }) => !over.some((it) => it.name === name),
  )
  const overridden = new Set([...fromEnv, ...over].map((it) => it.name))
  const applies = (it: { readonly name: string }): boolean => !overridden.has(it.name)
  const given = [...file.entries.filter(applies), ...fromEnv, ...over]
  const parsed = parseWithProviders(given, systemProviders(process.env), (entries) =>
    parseServerConfig(withDataDirectory(withContainerLimit(entries)), jaasFile),
  )
  const placed = (it: ConfigProblem): PlacedProblem => ({
    ...it,
    place: it.line === 0 ? (fromEnv.find(({ name }) => name === it.name)?.variable ?? source) : `${source}:${it.line}`,
  })
  const problems = [...file.problems, ...('problems' in parsed ? parsed.problems : misreadDirectories(parsed.config, given))].sort(
    (a, b) => a.line - b.line,
  )
  return {
    config: 'config' in parsed && problems.length === 0 ? withHostName(parsed.config, hostname()) : null,
    problems: withoutMisplacedSecrets(brokerKey, file.entries, problems).map(placed),
    warnings: withoutMisplacedSecrets(brokerKey, file.entries, [...file.warnings.filter(applies), ...parsed.warnings]).map(placed),
  }
}

/** `text` is `name=value`. */
export function entryOfOverride(text: string): PropertyEntry {
  const at = text.indexOf('=')
  return { name: text.slice(0, at).trim(), value: text.slice(at + 1).trim(), line: 0 }
}

function withContainerLimit(entries: readonly PropertyEntry[]): readonly PropertyEntry[] {
  const limit = containerMemory()
  if (limit === null || entries.some(({ name }) => name === memoryLimitKey)) return entries
  return [...entries, { name: memoryLimitKey, value: String(limit.bytes), line: 0 }]
}

/** Every command finds the same directory, so a start uses the one that `storage format` has written. @throws StartProblem */
function withDataDirectory(entries: readonly PropertyEntry[]): readonly PropertyEntry[] {
  if (entries.some(({ name }) => name === 'log.dirs' || name === 'log.dir')) return entries
  const metadataLogDir = entries.findLast(({ name }) => name === 'metadata.log.dir')?.value
  const root = imageRootOf(process.env)
  const value = root === null ? localLogDirectory(process.env, kafkaLogDirectory, pathExists) : findDataDirectory(root, metadataLogDir)
  return [...entries, { name: 'log.dirs', value, line: 0 }]
}

function describeProblem({ place, name, message }: PlacedProblem): string {
  return printable(`${place}: ${name} ${message}`)
}

/** Like Kafka, advertises this machine's host name for a listener that has no host. */
export function withHostName(config: ServerConfig, name: string): ServerConfig {
  const named = (listeners: ServerConfig['listeners']): ServerConfig['listeners'] =>
    listeners.map((it) => (it.host === '' ? { ...it, host: name } : it))
  return {
    ...config,
    advertisedListeners: named(config.advertisedListeners),
    controllerAdvertisedListeners: named(config.controllerAdvertisedListeners),
  }
}

/** Logs all properties that have no effect in one line, and every other warning in its own line. */
function warn(source: string, warnings: readonly PlacedProblem[], log: Log): void {
  const unused = warnings.filter((it) => it.reason === 'no-effect')
  if (unused.length > 0) {
    const names = unused.map((it) => (it.line === 0 ? it.name : `${it.name} (line ${it.line})`)).join(', ')
    log.write('warn', 'properties-without-effect', `${source}: these properties have no effect in Odradek: ${printable(names)}.`)
  }
  for (const it of warnings.filter((warning) => warning.reason !== 'no-effect').sort((a, b) => a.line - b.line)) {
    log.write('warn', 'property-warning', `${describeProblem(it)}${it.message.endsWith('?') ? '' : '.'}`)
  }
}
