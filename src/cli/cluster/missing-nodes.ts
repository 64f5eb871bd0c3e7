// Explains a cluster in which no broker responds. A broker binds its port at once, but serves only after it has registered with a controller.
import { briefWait } from '../../admin/brief-wait.ts'
import { addressOf } from '../../base/address.ts'
import { NetworkError } from '../../base/ports.ts'
import { AdminError, hasReason } from '../../network/client/admin-error.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import type { Context } from './context.ts'

/** If some brokers run without serving, returns an error that names the nodes which they may be waiting for. Otherwise returns `error`. */
export async function withMissingNodes(context: Context, error: unknown): Promise<unknown> {
  if (!hasReason(error, 'bootstrap-timeout')) return error
  const { bootstrap } = context.client.options
  const accepts = await Promise.all(bootstrap.map((it) => acceptsConnections(context, it)))
  const waiting = bootstrap.filter((_, at) => accepts[at]).map(addressOf)
  const missing = bootstrap.filter((_, at) => !accepts[at]).map(addressOf)
  if (waiting.length === 0) return error
  const sentences = [
    ...(missing.length === 0 ? [] : [`No node is reachable at ${missing.join(', ')}.`]),
    `Connections to ${waiting.join(', ')} are accepted, but get no response in time.`,
    'A starting broker waits for a majority of the controllers, and in a new cluster for all of them.',
    missing.length === 0
      ? 'Search the logs of the nodes for quorum-awaits-voters, which names the missing ones, and for registration-waits.'
      : 'Start each missing node, or check its address and firewall.',
  ]
  return new AdminError('UNREACHABLE', `Cannot reach the cluster. ${sentences.join(' ')}`)
}

/** Without TLS, because a handshake that times out does not distinguish a starting broker from a host that is off. */
async function acceptsConnections({ client }: Context, { host, port }: Endpoint): Promise<boolean> {
  try {
    const connection = await client.ports.network.dial(host, port, briefWait(client))
    connection.destroy()
    return true
  } catch (error) {
    if (!(error instanceof NetworkError)) throw error
    return false
  }
}
