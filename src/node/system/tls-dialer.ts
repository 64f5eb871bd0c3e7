import { type Connection, type DialOptions, type Log, type Network, NetworkError, tlsFailedCode } from '../../base/ports.ts'
import type { TlsSettings } from '../../base/tls-settings.ts'

/**
 * Opens TLS connections to the ZooKeeper ensemble. It logs each kind of handshake failure once, because the caller silently tries the next
 * server.
 */
export class TlsDialer implements Pick<Network, 'dial'> {
  private readonly ports: { readonly network: Network; readonly log: Log }
  private readonly tls: TlsSettings
  private readonly reported = new Set<string>()

  constructor(ports: { readonly network: Network; readonly log: Log }, tls: TlsSettings) {
    this.ports = ports
    this.tls = tls
  }

  async dial(host: string, port: number, { timeoutMs }: DialOptions): Promise<Connection> {
    try {
      return await this.ports.network.dial(host, port, { timeoutMs, tls: this.tls })
    } catch (error) {
      if (error instanceof NetworkError && error.code === tlsFailedCode && !this.reported.has(error.message)) {
        this.reported.add(error.message)
        const remedy = 'Check zookeeper.ssl.* on this node and ssl.* on the ZooKeeper servers'
        this.ports.log.write('error', 'zookeeper-tls', `TLS handshake with ZooKeeper failed: ${error.message}. ${remedy}`)
      }
      throw error
    }
  }
}
