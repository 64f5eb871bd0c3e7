import type { Ports } from '../base/ports.ts'
import type { ZooKeeperConfig } from '../config/server-config.ts'
import type { PortsWithEnsemble } from '../metadata/zookeeper/quorum/for-node.ts'

/** Adds a TLS dialer if the ensemble needs one. Rejects with TlsSettingError if a keystore or truststore cannot be read. */
export async function withEnsembleDialer(ports: Ports, { tls }: ZooKeeperConfig): Promise<PortsWithEnsemble> {
  if (tls === null) return ports
  const { TlsDialer } = await import('./system/tls-dialer.ts')
  await ports.tlsStores?.load(tls)
  return { ...ports, toEnsemble: new TlsDialer(ports, tls) }
}
