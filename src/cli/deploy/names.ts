// The names in the nodes' certificates, and the addresses that brokers advertise to clients. Pure.
import { isIP } from 'node:net'
import { addressOf } from '../../base/address.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import type { NameFlags } from './certificate-options.ts'
import { type ClusterDescription, clientAddressOf, type NodeDescription, parseHost } from './description.ts'

type Address = NonNullable<NodeDescription['clientAddress']>

export const advertisedKey = 'advertised.listeners'

export function withClientListener(listeners: string, address: string): string {
  return listeners.replace(/(?<=^|[\s,])CLIENT:\/\/[^,]*/i, `CLIENT://${address}`)
}

/** The node's host comes first. */
export function namesOf({ names = [] }: ClusterDescription, node: NodeDescription): string[] {
  const addresses = [node, node.clientAddress ?? node, ...(node.formerClientAddresses ?? [])]
  return [...new Set([...addresses.map((it) => it.host), ...(node.names ?? []), ...names])]
}

/** With `joiningHost`, all values apply to that host alone. @throws StartProblem */
export function withNames(description: ClusterDescription, flags: NameFlags, joiningHost?: string): ClusterDescription {
  if (!description.isSecure && flags.extraName !== undefined)
    throw usageProblem('A cluster with --insecure has no certificates. Leave out --extra-name.')
  const hosts = joiningHost === undefined ? description.nodes.map((it) => it.host) : [joiningHost]
  const entriesOf = (option: string, texts: readonly string[] = [], otherwise = joiningHost) =>
    texts.map((text) => {
      const at = text.indexOf('=')
      const host = at < 0 ? otherwise : parseHost(text.slice(0, at))
      if (host !== undefined && !hosts.includes(host))
        throw usageProblem(`${option} names the host ${host}. Choose from ${hosts.join(', ')}.`)
      return { host, value: text.slice(at + 1) }
    })
  let result = description
  for (const { host, value } of entriesOf('--client-address', flags.clientAddress, hosts.length === 1 ? hosts[0] : undefined)) {
    if (host === undefined) throw usageProblem(`Each broker needs its own client address. Pass --client-address HOST=${value}.`)
    const address = parseAddress(value, description.ports.client)
    result = changeNodes(result, host, (node) => {
      if (!node.roles.includes('broker')) throw usageProblem(`${host} runs no broker, so it has no client address.`)
      const own = node.settings?.[advertisedKey]
      const settings = typeof own === 'string' && {
        settings: { ...node.settings, [advertisedKey]: withClientListener(own, addressOf(address)) },
      }
      return { ...node, ...settings, clientAddress: address }
    })
  }
  for (const { host, value } of entriesOf('--extra-name', flags.extraName)) {
    const added = (names: readonly string[] = []): string[] => [...new Set([...names, parseHost(value)])]
    if (host === undefined) result = { ...result, names: added(result.names) }
    else result = changeNodes(result, host, (it) => ({ ...it, names: added(it.names) }))
  }
  for (const { host, value } of entriesOf('--remove-name', flags.removeName)) result = withoutName(result, host, parseHost(value))
  const addresses = result.nodes.filter((it) => it.roles.includes('broker')).map((it) => clientAddressOf(result, it))
  const repeated = addresses.find((it, at) => addresses.indexOf(it) < at)
  if (repeated !== undefined)
    throw usageProblem(`Two brokers have the client address ${repeated}. For a shared bootstrap name, use --extra-name.`)
  return result
}

/** A broker advertises its previous address until it restarts, and clients still bootstrap from it. */
export function withFormerAddresses(before: ClusterDescription, after: ClusterDescription): ClusterDescription {
  return changeNodes(after, undefined, (node) => {
    const previous = before.nodes.find((it) => it.id === node.id)?.clientAddress ?? { host: node.host, port: before.ports.client }
    const current = clientAddressOf(after, node)
    if (addressOf(previous) === current) return node
    return { ...node, formerClientAddresses: [previous, ...(node.formerClientAddresses ?? []).filter((it) => addressOf(it) !== current)] }
  })
}

function withoutName(description: ClusterDescription, host: string | undefined, name: string): ClusterDescription {
  const holderIn = (it: ClusterDescription) =>
    it.nodes.find((node) => (host ?? node.host) === node.host && namesOf(it, node).includes(name))
  if (holderIn(description) === undefined) throw usageProblem(`Cannot remove ${name}, because no such certificate has that name.`)
  const shared = host === undefined ? { ...description, names: description.names?.filter((it) => it !== name) } : description
  const result = changeNodes(shared, host, (node) => ({
    ...node,
    names: node.names?.filter((it) => it !== name),
    formerClientAddresses: node.formerClientAddresses?.filter((it) => it.host !== name),
  }))
  const holder = holderIn(result)
  if (holder === undefined) return result
  const reason = result.names?.includes(name) === true ? 'all nodes share it. Leave out the host' : `it is an address of node ${holder.id}`
  throw usageProblem(`Cannot remove ${name}, because ${reason}.`)
}

/** Without a host, changes all nodes. */
function changeNodes(
  description: ClusterDescription,
  host: string | undefined,
  change: (node: NodeDescription) => NodeDescription,
): ClusterDescription {
  return { ...description, nodes: description.nodes.map((it) => ((host ?? it.host) === it.host ? change(it) : it)) }
}

function parseAddress(text: string, defaultPort: number): Address {
  const [, host = text, digits = defaultPort] = (isIP(text) === 0 ? /^(.+):(\d+)$/.exec(text) : null) ?? []
  const port = Number(digits)
  if (port < 1 || port > 65_535) throw usageProblem(`The port of ${text} must be from 1 to 65535.`)
  return { host: parseHost(host), port }
}
