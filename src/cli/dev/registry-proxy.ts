import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { assert } from '../../base/assert.ts'
import type { NodeProcess } from './node-process.ts'

type Target = Pick<NodeProcess, 'state' | 'registry'>

/**
 * One port for the schema registry of all nodes, because some clients take only one URL. It forwards bytes, so TLS and logins remain the
 * nodes' work.
 */
export class RegistryProxy {
  private readonly nodes: readonly Target[]
  private readonly clients = new Map<Socket, Target>()

  constructor(nodes: readonly Target[]) {
    this.nodes = nodes
  }

  /** Resolves with the bound port. An empty host stands for all interfaces. */
  async listen(host: string, port: number): Promise<number> {
    const server = createServer({ pauseOnConnect: true, allowHalfOpen: true, noDelay: true }, (client) => void this.forward(client))
    // A failed accept, such as for lack of descriptors, must not end the cluster.
    server.on('error', () => {}).unref()
    await once(server.listen({ ...(host !== '' && { host }), port, exclusive: true }), 'listening')
    const address = server.address()
    assert(address !== null && typeof address === 'object', 'a TCP server has an address')
    return address.port
  }

  /** Makes the clients of a node reconnect. A paused node would keep their connections open without responding. */
  disconnect(node: Target): void {
    for (const [client, target] of this.clients) if (target === node) client.destroy()
  }

  private async forward(client: Socket): Promise<void> {
    client.on('error', () => {})
    for (const node of this.nodes) {
      if (node.state !== 'running' || node.registry === null) continue
      const upstream = connect({ host: '127.0.0.1', port: node.registry.port, noDelay: true })
      try {
        await once(upstream, 'connect')
      } catch {
        // The node has died, and its exit is yet to be reported.
        continue
      }
      if (client.destroyed) return void upstream.destroy()
      this.clients.set(client, node)
      client.once('close', () => {
        this.clients.delete(client)
        upstream.destroy()
      })
      upstream.on('error', () => client.destroy()).once('close', () => client.destroySoon())
      client.pipe(upstream).pipe(client)
      return
    }
    client.destroy()
  }
}
