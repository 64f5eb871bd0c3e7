import type { Ports } from '../base/ports.ts'
import type { TlsUse } from '../base/tls-settings.ts'
import type { ZooKeeperConfig } from '../config/server-config.ts'
import { parseConnectString } from '../metadata/zookeeper/client/connect-string.ts'
import type { PortsWithEnsemble } from '../metadata/zookeeper/quorum/for-node.ts'

/** Adds a TLS dialer if the ensemble needs one. Rejects with TlsSettingError if a keystore or truststore cannot be read. */
export async function withEnsembleDialer(ports: Ports, { tls, connect }: ZooKeeperConfig): Promise<PortsWithEnsemble> {
  if (tls === null) return ports
  const { TlsDialer } = await import('./system/tls-dialer.ts')
  ports.tlsStores?.protect(tls, ensembleUse(connect))
  await ports.tlsStores?.load(tls)
  return { ...ports, toEnsemble: new TlsDialer(ports, tls) }
}

export function ensembleUse(connect: string): TlsUse {
  const peers = () =>
    parseConnectString(connect).servers.map(({ host, port }) => ({ name: 'ZooKeeper', host, port, isControllerClient: false }))
  return {
    accepts: false,
    connectsTo: 'zookeeper',
    isControllerListener: false,
    needsSuperUser: false,
    hosts: [],
    principalOf: null,
    peers,
  }
}
