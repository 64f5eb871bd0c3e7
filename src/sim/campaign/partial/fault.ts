import type { Prng } from '../../../base/prng.ts'
import type { NodeId } from '../../../base/units.ts'
import { type ClusterWorld, placeOf } from '../../cluster-world.ts'
import type { FirewallRule } from '../../memory-network.ts'
import type { Place } from '../../network-links.ts'
import type { PartialFaultOptions } from './options.ts'

export interface PartialFault {
  readonly rules: readonly FirewallRule[]
  /** The largest sets of nodes that no rule separates. A broken link leaves two, and the cluster may continue with either. */
  readonly majorities: readonly (readonly NodeId[])[]
}

/** Translates a fault around the node `target` into firewall rules. Clients still reach every broker. */
export function partialFaultAt(world: ClusterWorld, target: NodeId, options: PartialFaultOptions, prng: Prng): PartialFault {
  const { shape, port, action, newOnly } = options
  const without = (...ids: NodeId[]): NodeId[] => [...world.nodes.keys()].filter((id) => !ids.includes(id))
  const others = without(target)
  const peer = prng.pick(others)
  const servers = world.ensemble?.places ?? []
  const portOf = (id: NodeId): Pick<FirewallRule, 'port'> =>
    port === 'all' ? {} : { port: (port === 'broker' ? world.interBrokerEndpoint(id) : world.controllerEndpoint(id)).port }
  const toPlaces = (from: NodeId[], places: readonly Place[]): FirewallRule[] =>
    from.flatMap((id) => places.map((to) => ({ from: placeOf(id), to, action, newOnly })))
  const toNodes = (from: NodeId[], to: NodeId[]): FirewallRule[] =>
    to.flatMap((id) => toPlaces(from, [placeOf(id)]).map((rule) => ({ ...rule, ...portOf(id) })))
  const outbound = (...ids: NodeId[]): FirewallRule[] => [...toNodes(ids, without(...ids)), ...toPlaces(ids, port === 'all' ? servers : [])]
  const inbound = (...ids: NodeId[]): FirewallRule[] => toNodes(without(...ids), ids)
  switch (shape) {
    case 'toPeer':
      return { rules: toNodes([target], [peer]), majorities: [others, without(peer)] }
    case 'fromPeer':
      return { rules: toNodes([peer], [target]), majorities: [others, without(peer)] }
    case 'pair':
      return { rules: [...toNodes([target], [peer]), ...toNodes([peer], [target])], majorities: [others, without(peer)] }
    case 'outbound':
      return { rules: outbound(target), majorities: [others] }
    case 'inbound':
      return { rules: inbound(target), majorities: [others] }
    case 'isolated':
      return { rules: [...outbound(target), ...inbound(target)], majorities: [others] }
    case 'minority':
      return { rules: [...outbound(target, peer), ...inbound(target, peer)], majorities: [without(target, peer)] }
    case 'zookeeper':
      return { rules: toPlaces([target], servers), majorities: [others] }
    case 'zookeeperServer':
      return { rules: toPlaces([target], [prng.pick(servers)]), majorities: [others] }
  }
}

export function describeRule({ from, to = 'any host', port, action, newOnly }: FirewallRule): string {
  return `${action} ${newOnly === true ? 'new ' : ''}connections from ${from} to ${to}${port === undefined ? '' : `, port ${port}`}`
}
