// Defends against DNS rebinding: a web page whose own name resolves to this node can read whatever needs no login.
import { hostname } from 'node:os'
import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import type { Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import { isIpAddress } from '../../../protocol/inet-address.ts'

const logIntervalMs: Millis = 60_000
const loggedNamesMax = 10
/** The limit of DNS is 253 characters, and a final dot. */
const hostPattern = /^(?:\[([\da-f:.]{2,45})\]|([\w.-]{1,253}?)\.?)(?::\d{1,5})?$/

/** The host names under which a node serves the console, and without a login the metrics and the schema registry. */
export class HostCheck {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly names: ReadonlySet<string>
  private readonly limiter = new LogRateLimiter(logIntervalMs, loggedNamesMax)

  constructor(ports: Pick<Ports, 'clock' | 'log'>, config: ServerConfig) {
    this.ports = ports
    const own = [
      ...config.advertisedListeners,
      ...config.controllerAdvertisedListeners,
      ...config.controllerQuorumVoters.filter((it) => it.id === config.nodeId),
      config.httpListener,
      config.schemaRegistryListener,
    ].flatMap((it) => it?.host ?? [])
    this.names = new Set(['localhost', hostname(), ...own, ...config.console.allowedHosts].map((it) => it.toLowerCase()))
  }

  /** An IP address is always accepted, because it cannot be rebound. */
  accepts(request: Request): boolean {
    const name = hostNameOf(request)
    return name !== undefined && (isIpAddress(name) || this.names.has(name))
  }

  /** The reason to refuse the request, or null. It is logged too, because Prometheus and many registry clients show only the status. */
  refusalOf(request: Request): string | null {
    if (this.accepts(request)) return null
    const name = hostNameOf(request)
    if (name === undefined) return 'The Host header is missing or malformed.'
    const message = `This node is not served under the name ${name}. If that name is yours, add it to odradek.console.allowed.hosts.`
    const { clock, log } = this.ports
    if (this.limiter.admit(clock.mono(), name)) log.write('warn', 'http-host-refused', `Refused an HTTP request. ${message}`)
    return message
  }
}

function hostNameOf({ headers }: Request): string | undefined {
  const match = hostPattern.exec(headers.get('host')?.toLowerCase() ?? '')
  return match?.[1] ?? match?.[2]
}
