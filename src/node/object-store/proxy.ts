// Chooses the HTTP proxy for a URL. The variables follow the conventions of curl and Go.
import { BlockList, isIP } from 'node:net'
import { unescape } from 'node:querystring'
import { NetworkError } from '../../base/ports.ts'
import type { Environment } from '../../config/environment.ts'
import { isProxyUrl } from '../../config/object-store-settings.ts'
import { objectStoreKeys } from '../../config/tables/object-store.ts'

export interface HttpProxy {
  /** Without credentials, so it can be logged. */
  readonly origin: string
  readonly headers: Readonly<Record<string, string>>
}

/** Null for a direct connection. `setting` is `S3Settings.proxy`. Throws NetworkError if a variable is invalid. */
export function proxyFor(target: URL, setting: string | null, environment: Environment): HttpProxy | null {
  const choice = setting ?? defaultChoice(environment)
  if (choice === 'none') return null
  if (choice !== 'environment') return parseProxy(choice)
  const variable = proxyVariableFor(target, environment)
  if (variable === null) return null
  const value = environment[variable]?.trim() ?? ''
  const url = value.includes('://') ? value : `http://${value}`
  if (!isProxyUrl(url)) throw new NetworkError('EINVAL', `${variable} must be http[s]://[user:password@]host[:port]`)
  return parseProxy(url)
}

/** A sentence to append to a network error, if the environment has a proxy that nobody has decided on. Otherwise empty. */
export function unusedProxyHint(target: URL, setting: string | null, environment: Environment): string {
  const variable = setting === null && defaultChoice(environment) === 'none' ? proxyVariableFor(target, environment) : null
  return variable === null ? '' : `. To use ${variable}, set ${objectStoreKeys.proxy.name}=environment`
}

/** Hosts often have the variables for other programs, so they alone do not reroute the records. */
function defaultChoice(environment: Environment): string {
  return environment['NODE_USE_ENV_PROXY'] === '1' ? 'environment' : 'none'
}

/** The name of the variable that has a proxy for `target`. */
function proxyVariableFor(target: URL, environment: Environment): string | null {
  const exclusions = (environment['no_proxy'] || environment['NO_PROXY'] || '').toLowerCase().match(/[^\s,]+/g) ?? []
  if (exclusions.some((it) => excludes(it, target))) return null
  const names = [target.protocol.replace(':', '_proxy'), 'all_proxy'].flatMap((it) => [it, it.toUpperCase()])
  return names.find((it) => environment[it]?.trim()) ?? null
}

function parseProxy(url: string): HttpProxy {
  const { origin, username, password } = new URL(url)
  if (username === '' && password === '') return { origin, headers: {} }
  return { origin, headers: { 'proxy-authorization': `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString('base64')}` } }
}

/** An entry is `*`, a CIDR range, or an address or domain with an optional port. A domain includes its subdomains. */
function excludes(entry: string, target: URL): boolean {
  if (entry === '*') return true
  const [, name = entry, port] = /^(\[.+\]|[^:]+):(\d+)$/.exec(entry) ?? []
  if (port !== undefined && port !== (target.port || (target.protocol === 'https:' ? '443' : '80'))) return false
  const host = withoutBrackets(target.hostname)
  return isIP(host) === 0 ? `.${host}`.endsWith(`.${name.replace(/^\*?\./, '')}`) : isInRange(host, withoutBrackets(name))
}

function isInRange(address: string, range: string): boolean {
  const [family, bitsMax] = isIP(address) === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const [, network = range, bits = bitsMax] = /^(.+)\/(\d+)$/.exec(range) ?? []
  if (isIP(network) !== isIP(address) || Number(bits) > bitsMax) return false
  const list = new BlockList()
  list.addSubnet(network, Number(bits), family)
  return list.check(address, family)
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '')
}
