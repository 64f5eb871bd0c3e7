import type { NodeId } from '../base/units.ts'

/** Kafka's security protocols. */
export type SecurityProtocol = 'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL'

/** In the order of Kafka's SecurityProtocol ids. */
export const securityProtocols: readonly SecurityProtocol[] = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']

export interface ListenerAddress {
  /** In upper case (ListenerName.normalised). */
  readonly name: string
  readonly protocol: SecurityProtocol
  /** IPv6 addresses have no brackets. Empty means all interfaces when binding, and this machine's host name when advertising. */
  readonly host: string
  readonly port: number
}

/** A listener as broker and controller registrations describe it. */
export function registeredEndpoint({ name, host, port, protocol }: ListenerAddress) {
  return { name, host, port, securityProtocol: securityProtocols.indexOf(protocol) }
}

export interface HostPort {
  readonly host: string
  readonly port: number
}

export interface VoterAddress extends HostPort {
  readonly id: NodeId
}

export interface Addresses {
  readonly voters: readonly VoterAddress[]
  readonly bootstrapServers: readonly HostPort[]
  readonly listeners: readonly ListenerAddress[]
  readonly advertised: readonly ListenerAddress[]
  readonly controllerAdvertised: readonly ListenerAddress[]
  readonly interBrokerListenerName: string
  readonly controllerListenerNames: readonly string[]
}

/** A parsed value, or a message that explains why it is invalid. */
export type Outcome<T> = { readonly value: T } | { readonly problem: string }

const portMax = 65535
const hostPattern = /^[0-9a-zA-Z\-%._:]*$/

/** Splits `host:port` and `[v6]:port` at the last colon. */
export function parseHostPort(text: string): HostPort | undefined {
  const match = /^(?:\[([^\]]*)\]|(.*)):(\d{1,5})$/.exec(text)
  if (match === null) return undefined
  const host = match[1] ?? match[2] ?? ''
  const port = Number(match[3])
  return port > portMax || !hostPattern.test(host) ? undefined : { host, port }
}

/** `NAME:PROTOCOL,…` (listener.security.protocol.map). */
export function parseProtocolMap(text: string): Outcome<ReadonlyMap<string, SecurityProtocol>> {
  const out = new Map<string, SecurityProtocol>()
  for (const item of parts(text)) {
    const at = item.lastIndexOf(':')
    const name = item.slice(0, at).trim().toUpperCase()
    const protocol = securityProtocols.find(
      (it) =>
        it ===
        item
          .slice(at + 1)
          .trim()
          .toUpperCase(),
    )
    if (at <= 0 || protocol === undefined) {
      return { problem: `'${item}' is not NAME:PROTOCOL, where PROTOCOL is one of ${securityProtocols.join(', ')}` }
    }
    if ((out.get(name) ?? protocol) !== protocol) return { problem: `${name} is listed with two protocols; remove one entry` }
    out.set(name, protocol)
  }
  return { value: out }
}

/** Parses `NAME://host:port,…`. Every name must be in the security protocol map. */
export function parseListeners(
  text: string,
  protocols: ReadonlyMap<string, SecurityProtocol>,
): Outcome<readonly ListenerAddress[]> & { readonly lacksProtocol?: true } {
  const out: ListenerAddress[] = []
  for (const item of parts(text)) {
    const at = item.indexOf('://')
    const name = item.slice(0, at).trim().toUpperCase()
    const address = at <= 0 ? undefined : parseHostPort(item.slice(at + 3))
    if (address === undefined)
      return { problem: `'${item}' is not NAME://host:port, such as PLAINTEXT://127.0.0.1:9092 (an empty host binds all interfaces)` }
    const protocol = protocols.get(name)
    if (protocol === undefined)
      return { problem: `${name} has no security protocol; add ${name}:PLAINTEXT to listener.security.protocol.map`, lacksProtocol: true }
    if (out.some((other) => other.name === name)) return { problem: `${name} is listed twice; each listener must have a different name` }
    out.push({ name, protocol, ...address })
  }
  return { value: out }
}

/** Finds a port conflict. An IPv4 and an IPv6 listener may share a port, and port 0 (any free port) never conflicts. */
export function sharedPort(listeners: readonly ListenerAddress[]): number | undefined {
  for (const [i, a] of listeners.entries()) {
    const clash = listeners.slice(i + 1).find((b) => a.port !== 0 && a.port === b.port && a.host.includes(':') === b.host.includes(':'))
    if (clash !== undefined) return a.port
  }
  return undefined
}

/** `id@host:port,…` (QuorumConfig.parseVoterConnections). As in Kafka, the last entry of an id wins. */
export function parseVoters(items: readonly string[]): Outcome<readonly VoterAddress[]> {
  const out = new Map<NodeId, VoterAddress>()
  for (const item of items) {
    const match = /^(\d{1,10})@(?:[\w%.-]*:\/\/)?(.*)$/.exec(item)
    const address = match === null ? undefined : parseHostPort(match[2] ?? '')
    const id = Number(match?.[1])
    if (address === undefined || address.host === '' || id > 0x7fffffff)
      return { problem: `'${item}' is not id@host:port, such as 1@127.0.0.1:19092` }
    out.set(id, { id, ...address })
  }
  return { value: [...out.values()] }
}

/** `host:port,…` (QuorumConfig.parseBootstrapServer). Like Kafka, it ignores a `NAME://` prefix. */
export function parseBootstrapServers(items: readonly string[]): Outcome<readonly HostPort[]> {
  const out: HostPort[] = []
  for (const item of items) {
    const address = parseHostPort(item.replace(/^[0-9a-zA-Z\-%._]*:\/\//, ''))
    if (address === undefined) {
      const hint = item.includes('@') ? '; node ids belong in controller.quorum.voters only' : ''
      return { problem: `'${item}' is not host:port, such as 127.0.0.1:9093${hint}` }
    }
    out.push(address.host === '' ? { ...address, host: 'localhost' } : address)
  }
  return { value: out }
}

/** `address:count,…` (max.connections.per.ip.overrides). */
export function parseConnectionOverrides(text: string): Outcome<ReadonlyMap<string, number>> {
  const out = new Map<string, number>()
  for (const item of parts(text)) {
    const match = /^\[?([0-9a-zA-Z\-%._:]+?)\]?\s*:\s*(\d{1,10})$/.exec(item)
    if (match === null) return { problem: `'${item}' is not address:count, such as 127.0.0.1:200` }
    out.set(match[1] ?? '', Number(match[2]))
  }
  return { value: out }
}

/** Checks that the overrides parse and that at least one address may connect. Returns the offending key and a message, or null. */
export function connectionsProblem(perIpMax: number, overrides: string): readonly [name: string, problem: string] | null {
  const parsed = parseConnectionOverrides(overrides)
  if ('problem' in parsed) return ['max.connections.per.ip.overrides', parsed.problem]
  return perIpMax > 0 || parsed.value.size > 0
    ? null
    : ['max.connections.per.ip', 'is 0, so no client could connect; raise it, or set max.connections.per.ip.overrides']
}

export function isLoopbackHost(host: string): boolean {
  return /^(?:localhost|127\.\d+\.\d+\.\d+|::1)$/i.test(host)
}

export function isNonRoutable(host: string): boolean {
  return host === '0.0.0.0' || host === '::' || host === '0:0:0:0:0:0:0:0'
}

/** Splits a comma-separated value of type string. Like Java's String.split, it drops trailing empty entries. */
function parts(text: string): readonly string[] {
  const trimmed = text.trim()
  return trimmed === '' ? [] : trimmed.replace(/[\s,]*,$/, '').split(/\s*,\s*/)
}
