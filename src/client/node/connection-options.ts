import { optional } from '../arguments/checks.ts'
import { parseAddresses } from '../../base/address.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type ClientSecurity, parseClientProperties } from '../../config/client-security.ts'
import { ignoredBrokerKeys } from '../../config/ignored-security-keys.ts'
import { withJavaNames } from '../../config/librdkafka-properties.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { AdminClientOptions } from '../../network/client/admin-client.ts'
import { readClientProperties } from '../../node/client-properties.ts'
import { StartProblem } from '../../node/exit-codes.ts'
import { decodeLeniently, readUserFile } from '../../node/user-files.ts'
import { check } from '../arguments/library-checks.ts'
import { checkFunction, checkSignal } from './arguments.ts'

const securityKey = /^(?:ssl\.|sasl\.|security\.protocol$)/

/** The options that `connect` and `connectAdmin` share. Brokers recognize the latter by its client id, so that is fixed. */
export const connectionKeys = ['bootstrapServers', 'config', 'configFile', 'timeoutMs', 'oauthToken', 'signal'] as const

interface Connection extends AdminClientOptions {
  /** The registry's properties in `configFile`. */
  readonly schemaRegistryOptions: () => ConfigLayer
  /** A sentence for each TLS or SASL key that has no effect. */
  readonly ignored: readonly string[]
}

/** An ignored key is the likely cause of a failed connection, so its error names them. */
export function withIgnoredKeys<E>(error: E, ignored: readonly string[]): E {
  if (ignored.length === 0 || !(error instanceof OdradekError) || error.code === 'CANCELLED') return error
  const message = [error.message, ...ignored].join(' ')
  return Object.assign(error, { message, stack: error.stack?.replace(error.message, () => message) })
}

export function connectionOf(given: { readonly [Key in (typeof connectionKeys)[number]]?: unknown }): Connection {
  const oauthToken = optional(given.oauthToken, (it) => checkFunction('oauthToken', it))
  const getToken = oauthToken && (() => oauthToken(undefined))
  const signal = checkSignal(given.signal)
  const config = optional(given.config, (it) => check.properties('options.config', it))
  const configFile = optional(given.configFile, (it) => check.string('options.configFile', it))
  const timeoutMs = Math.ceil(check.timeout(given.timeoutMs, 1))
  const bootstrap = configFile !== undefined && given.bootstrapServers === undefined ? null : bootstrapOf(given.bootstrapServers)
  if (config !== undefined && configFile !== undefined) throw check.error('Pass either config or configFile, not both.')
  try {
    const reporting = { warn: (message: string) => process.emitWarning(message), errorOf: check.error }
    const file = configFile === undefined ? null : readClientProperties(configFile, process.env, reporting, getToken)
    const endpoints = bootstrap ?? file?.bootstrap() ?? null
    if (endpoints === null) throw check.error(`Pass options.bootstrapServers, or set bootstrap.servers in ${configFile}.`)
    const ignored = ignoredBrokerKeys(file?.given() ?? new Map(Object.entries(config ?? {})), getToken !== undefined)
    return {
      bootstrap: endpoints,
      timeoutMs,
      ignored,
      ...(signal && { signal }),
      security: file?.security ?? securityOf(config ?? {}, getToken, ignored),
      schemaRegistryOptions: file?.schemaRegistryOptions ?? (() => new Map()),
    }
  } catch (error) {
    throw error instanceof StartProblem ? check.error(error.message) : error
  }
}

function bootstrapOf(given: unknown): AdminClientOptions['bootstrap'] {
  const servers = [given].flat()
  const bootstrap = servers.every((it) => typeof it === 'string') ? parseAddresses(servers.join()) : null
  if (bootstrap === null) throw check.error('options.bootstrapServers: expected one or more host:port addresses.')
  return bootstrap
}

function securityOf(
  config: Readonly<Record<string, string>>,
  getToken: (() => unknown) | undefined,
  ignored: readonly string[],
): ClientSecurity {
  const entries = Object.entries(config).map(([name, value]) => ({ name, value, line: 0 }))
  const other = entries.find((it) => !securityKey.test(it.name))
  if (other !== undefined) throw check.error(`options.config takes security.protocol, ssl.* and sasl.*, but not ${other.name}.`)
  // Otherwise, TLS settings would silently give a plaintext connection.
  if (entries.length > 0 && !('security.protocol' in config)) throw check.error('options.config needs security.protocol.')
  const javaEntries = withJavaNames(entries, ({ name, value }) => decodeLeniently(readUserFile(value, name)))
  const parsed = parseClientProperties(javaEntries, undefined, getToken)
  if ('security' in parsed) return parsed.security
  throw check.error([...parsed.problems.map((it) => `options.config: ${it.name} ${it.message}.`), ...ignored].join(' '))
}
