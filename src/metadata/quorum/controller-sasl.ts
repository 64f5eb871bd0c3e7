import type { Ports } from '../../base/ports.ts'
import type { ListenerAddress } from '../../config/listeners.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ListenerSecurity } from '../../network/server/listener-security.ts'
import { type SaslListenerDeps, saslSecurity } from '../../network/server/sasl-listener.ts'

/**
 * SASL for a controller listener. Logins never wait for metadata, because nothing is committed until the controllers have logged in to each
 * other. The settings are static, because only a working quorum could undo a dynamic update that locks out the quorum.
 */
export function controllerSasl(
  ports: Ports,
  config: ServerConfig,
  listener: ListenerAddress,
  credentials: Pick<SaslListenerDeps, 'clusterId' | 'scramCredential'>,
): Pick<ListenerSecurity, 'sasl'> {
  return saslSecurity(listener, { ports, settings: () => config.sasl, ...credentials })
}
