import type { NodeId } from '../../base/units.ts'
import { isLoopbackHost, isNonRoutable } from '../../config/listeners.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import { isSameEndpoint } from './quorum-addresses.ts'

/**
 * Explains why `wanted` must not become the address of voter `id`, or returns null. A voter set with unreachable addresses cannot elect the
 * leader that could correct it. `current` has the addresses in use.
 */
export async function voterAddressProblem(
  id: NodeId,
  wanted: QuorumEndpoint,
  current: ReadonlyMap<NodeId, QuorumEndpoint>,
  responds: (address: QuorumEndpoint) => Promise<boolean>,
): Promise<string | null> {
  const others = [...current].filter(([other]) => other !== id)
  // The only voter elects itself at any address.
  if (!current.has(id) || others.length === 0 || isSameEndpoint(wanted, current.get(id))) return null
  const problem = (reason: string): string =>
    `Voter ${id} advertises ${wanted.host}:${wanted.port}, which ${reason}. Correct its controller listener in advertised.listeners.`
  // A probe of these two kinds of address could succeed by reaching the wrong controller.
  const owner = others.find(([, address]) => isSameEndpoint(wanted, address))
  if (owner !== undefined) return problem(`is the address of voter ${owner[0]}`)
  const hosts = new Set([...current.values()].map(({ host }) => host))
  if (isLocal(wanted.host) && hosts.size > 1 && ![...hosts].some(isLocal)) return problem('other machines cannot reach')
  return (await responds(wanted)) ? null : problem('the quorum leader cannot reach')
}

function isLocal(host: string): boolean {
  return isLoopbackHost(host) || isNonRoutable(host)
}
