import { hostname } from 'node:os'
import type { Log } from '../base/ports.ts'
import { printable } from '../config/look-alikes.ts'
import { parseServerConfig, withoutEffect } from '../config/parse-server-config.ts'
import type { ConfigProblem, PropertyEntry, ServerConfig } from '../config/server-config.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { readPropertiesFile } from './properties-file.ts'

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
  const file = readPropertiesFile(path)
  const applies = (it: { readonly name: string }): boolean => !overridden.has(it.name)
  const parsed = parseServerConfig([...file.entries.filter(applies), ...over])
  warn(path, [...file.warnings.filter(applies), ...parsed.warnings], log)
  if ('config' in parsed && file.problems.length === 0) return withHostName(parsed.config, hostname())
  const problems = [...file.problems, ...('problems' in parsed ? parsed.problems : [])].sort((a, b) => a.line - b.line)
  const lines = problems.map((it) => `  ${describe(path, it)}`)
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

function describe(path: string, { line, name, message }: ConfigProblem): string {
  return printable(`${line === 0 ? path : `${path}:${line}`}: ${name} ${message}`)
}

/** Logs all Kafka properties that have no effect in one line, and every other warning in its own line. */
function warn(path: string, warnings: readonly ConfigProblem[], log: Log): void {
  const unused = warnings.filter((it) => it.message === withoutEffect)
  if (unused.length > 0) {
    const names = unused.map((it) => (it.line === 0 ? it.name : `${it.name} (line ${it.line})`)).join(', ')
    log.write('warn', 'properties-without-effect', `${path}: these Kafka properties have no effect in Odradek: ${printable(names)}.`)
  }
  for (const it of warnings.filter((warning) => warning.message !== withoutEffect).sort((a, b) => a.line - b.line)) {
    log.write('warn', 'property-warning', `${describe(path, it)}${it.message.endsWith('?') ? '' : '.'}`)
  }
}
