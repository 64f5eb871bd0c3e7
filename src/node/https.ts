import { httpsSettingsOf } from '../config/console-configs.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { HttpListenerDeps } from '../admin/http/listener.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import type { NodePorts } from './system/ports.ts'

/** The HTTP listener shares its certificate with a Kafka listener, and so follows its reloads. Rejects with StartProblem, TlsSettingError. */
export async function httpsCertificate(ports: NodePorts, config: ServerConfig): Promise<Pick<HttpListenerDeps, 'certificate'>> {
  const settings = httpsSettingsOf(config)
  if (settings === undefined)
    throw new StartProblem(exitCodes.usage, "'odradek.http.ssl.enable' needs a certificate. Set 'ssl.keystore.location'.")
  const credentials = await ports.tlsStores.credentialsOf(settings)
  return { certificate: () => credentials.current.serverOptions }
}
