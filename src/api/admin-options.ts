import * as v from 'valibot'
import { parseAddresses } from '../base/address.ts'
import type { Millis } from '../base/units.ts'
import { type ClientSecurity, parseClientProperties } from '../config/client-security.ts'
import { withJavaNames } from '../config/librdkafka-properties.ts'
import type { AdminClientOptions } from '../network/client/admin-client.ts'
import { readClientProperties } from '../node/client-properties.ts'
import { StartProblem } from '../node/exit-codes.ts'
import { decodeText, readUserFile } from '../node/text-encoding.ts'
import { checked, integer, invalidArgument, optionsOf, properties, text } from './arguments.ts'
import type { AdminOptions } from './index.ts'

const timeoutMsDefault: Millis = 30_000
const securityKey = /^(?:ssl\.|sasl\.|security\.protocol$)/

const adminOptions = optionsOf({
  bootstrapServers: v.union([v.string(), v.array(v.string())]),
  config: v.optional(properties),
  configFile: v.optional(text),
  timeoutMs: v.optional(integer(1), timeoutMsDefault),
})

export function clientOptionsOf(options: AdminOptions): AdminClientOptions {
  const { bootstrapServers, config, configFile, timeoutMs } = checked('options', adminOptions, options)
  const bootstrap = parseAddresses([bootstrapServers].flat().join())
  if (bootstrap === null) throw invalidArgument('options.bootstrapServers: expected one or more host:port addresses.')
  if (config !== undefined && configFile !== undefined) throw invalidArgument('Pass either config or configFile, not both.')
  try {
    return { bootstrap, timeoutMs, security: configFile === undefined ? securityOf(config ?? {}) : readSecurity(configFile) }
  } catch (error) {
    throw error instanceof StartProblem ? invalidArgument(error.message) : error
  }
}

function readSecurity(path: string): ClientSecurity {
  return readClientProperties(path, process.env, { warn: (message) => process.emitWarning(message), errorOf: invalidArgument }).security
}

function securityOf(config: Readonly<Record<string, string>>): ClientSecurity {
  const entries = Object.entries(config).map(([name, value]) => ({ name, value, line: 0 }))
  const other = entries.find((it) => !securityKey.test(it.name))
  if (other !== undefined) throw invalidArgument(`options.config takes security.protocol, ssl.* and sasl.*, but not ${other.name}.`)
  // Otherwise, TLS settings would silently give a plaintext connection.
  if (entries.length > 0 && !('security.protocol' in config)) throw invalidArgument('options.config needs security.protocol.')
  const parsed = parseClientProperties(withJavaNames(entries, ({ name, value }) => decodeText(value, readUserFile(value, name))))
  if ('security' in parsed) return parsed.security
  throw invalidArgument(parsed.problems.map((it) => `options.config: ${it.name} ${it.message}.`).join(' '))
}
