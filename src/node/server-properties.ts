import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { Properties } from 'properties-file/parser'
import type { Log } from '../base/ports.ts'
import { parseServerConfig } from '../config/parse-server-config.ts'
import type { ConfigProblem, PropertyEntry, ServerConfig } from '../config/server-config.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'

/** Parses a Java properties file into entries with line numbers. Duplicate names are kept. */
export function readProperties(text: string): readonly PropertyEntry[] {
  const { nodes } = new Properties(text)
  return nodes.flatMap((node) =>
    node.type === 'property' ? [{ name: node.key, value: node.value.trim(), line: node.startingLineNumber }] : [],
  )
}

/**
 * Reads and validates a `server.properties`, and logs its warnings. `overrides` are `name=value` and take precedence over the file.
 * @throws StartProblem that lists every error with its line
 */
export function loadServerConfig(path: string, overrides: readonly string[], log: Log): ServerConfig {
  const over = overrides.map((text): PropertyEntry => {
    const at = text.indexOf('=')
    return { name: text.slice(0, at).trim(), value: text.slice(at + 1).trim(), line: 0 }
  })
  const overridden = new Set(over.map((it) => it.name))
  const entries = [...readProperties(readText(path)).filter((it) => !overridden.has(it.name)), ...over]
  const parsed = parseServerConfig(entries)
  warn(path, parsed.warnings, log)
  if ('config' in parsed) return withHostName(parsed.config, hostname())
  const lines = parsed.problems.map((it) => `  ${place(path, it)}: ${it.name} ${it.message}`)
  throw new StartProblem(exitCodes.usage, [`Invalid configuration:`, ...lines].join('\n'))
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

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    throw new StartProblem(exitCodes.usage, `Cannot read the configuration: ${error instanceof Error ? error.message : String(error)}.`)
  }
}

function place(path: string, problem: ConfigProblem): string {
  return problem.line === 0 ? path : `${path}:${problem.line}`
}

/** Logs all Kafka properties that have no effect in one line, and every other warning in its own line. */
function warn(path: string, warnings: readonly ConfigProblem[], log: Log): void {
  const withoutEffect = warnings.filter((it) => it.message.includes('no effect'))
  if (withoutEffect.length > 0) {
    const names = withoutEffect.map((it) => (it.line === 0 ? it.name : `${it.name} (line ${it.line})`)).join(', ')
    log.write('warn', 'properties-without-effect', `${path}: these Kafka properties have no effect in Odradek: ${names}.`)
  }
  for (const it of warnings) {
    if (!withoutEffect.includes(it)) log.write('warn', 'property-warning', `${place(path, it)}: ${it.name} ${it.message}.`)
  }
}
