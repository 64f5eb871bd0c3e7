import { addressOf } from '../base/address.ts'
import { httpsSettingsOf } from '../config/console-configs.ts'
import type { HostPort } from '../config/listeners.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { MetricsAccess } from '../admin/http/access/metrics-access.ts'
import type { ConsoleNode } from '../admin/http/api/context.ts'
import { isConsoleRequest } from '../admin/http/console-paths.ts'
import { HttpListener, type HttpListenerDeps, type Respond } from '../admin/http/listener.ts'
import { loadConsole } from '../admin/http/load-console.ts'
import { routes, type ServedNode } from '../admin/http/routes.ts'
import { exitCodes, StartProblem, usageProblem } from './exit-codes.ts'
import { bindAdvice } from './failures.ts'
import { bindAddressOf } from './names/system-lookup.ts'
import type { NodePorts } from './system/ports.ts'

/**
 * Serves HTTP until the process exits, so that the health endpoints also respond during a shutdown. With `mayFallBack`, any free port
 * replaces one that cannot be bound. Rejects with StartProblem.
 */
export async function serveHttp(
  deps: HttpListenerDeps,
  address: HostPort,
  node: ServedNode & ConsoleNode,
  mayFallBack: boolean,
): Promise<number> {
  const { config, ports } = node
  let monitoring: Respond | null = null
  let consoleApp: Promise<Respond> | null = null
  const listener = new HttpListener({ ...deps, pathPrefix: config.console.pathPrefix }, async (request, bindings) => {
    if (!config.console.isEnabled || !isConsoleRequest(request)) {
      monitoring ??= routes(
        node,
        deps.log,
        config.console.publicHosts,
        new MetricsAccess({ config, ports, broker: () => node.broker }),
      ).fetch
      return monitoring(request, bindings)
    }
    consoleApp ??= loadConsole(node)
    return (await consoleApp)(request, bindings)
  })
  const port = await bindHttp(listener, address, 'odradek.http.listener', mayFallBack)
  const bound = addressOf({ host: address.host || '0.0.0.0', port })
  const scheme = deps.certificate === undefined ? 'http' : 'https'
  deps.log.write('info', 'http-listening', `Serving metrics and health endpoints at ${scheme}://${bound}`, { port, scheme })
  return port
}

/** Resolves with the port. `key` is the setting that holds the address. Rejects with StartProblem. */
export function bindHttp(listener: HttpListener, address: HostPort, key: string, mayFallBack: boolean): Promise<number> {
  const listen = async (port: number): Promise<number> => listener.listen({ host: await bindAddressOf(address.host), port })
  return listen(address.port)
    .catch((error: unknown) => {
      if (!mayFallBack) throw error
      return listen(0)
    })
    .catch((error: NodeJS.ErrnoException) => {
      const advice = bindAdvice(error.code, key, address.host, address.port)
      throw new StartProblem(exitCodes.port, advice ?? `Cannot listen on the address in '${key}': ${error.message}.`)
    })
}

/** The HTTP listener shares its certificate with a Kafka listener, and so follows its reloads. Rejects with StartProblem, TlsSettingError. */
export async function httpsCertificate(
  ports: Pick<NodePorts, 'tlsStores'>,
  config: ServerConfig,
): Promise<Pick<HttpListenerDeps, 'certificate'>> {
  const settings = httpsSettingsOf(config)
  if (settings === undefined) throw usageProblem("'odradek.http.ssl.enable' needs a certificate. Set 'ssl.keystore.location'.")
  const credentials = await ports.tlsStores.credentialsOf(settings)
  return { certificate: () => credentials.current.serverOptions }
}
