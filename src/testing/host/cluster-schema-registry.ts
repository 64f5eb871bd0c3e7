import { ApiError } from '../../admin/http/api/errors.ts'
import { HttpListener, httpLimits } from '../../admin/http/listener.ts'
import { registryEndpoint } from '../../admin/http/schema-registry/endpoint.ts'
import { type RegistryEndpoint, registryResponder } from '../../admin/http/schema-registry/responder.ts'
import { assert } from '../../base/assert.ts'
import type { Log, Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { registryConnectionsMax, registryTls } from '../../node/serve-schema-registry.ts'
import type { NodePorts } from '../../node/system/ports.ts'
import { peerOf } from '../../node/tls/client-certificate.ts'
import type { HostedNode } from './hosted-node.ts'
import type { Incarnation } from './incarnation.ts'

type ClientPorts = Pick<Ports, 'clock' | 'network'> & Pick<NodePorts, 'tlsStores'>

const faultPollMs: Millis = 20

/** One address for the schema registry of a test cluster. If a fault hits the broker that serves a request, another broker repeats it. */
export async function schemaRegistryListener(brokers: readonly HostedNode[], clientPorts: ClientPorts, log: Log): Promise<HttpListener> {
  const serving = (): Incarnation[] => brokers.flatMap((it) => (it.isServing ? (it.incarnation ?? []) : []))
  let current: { readonly incarnation: Incarnation; readonly endpoint: RegistryEndpoint } | null = null

  const onAnyBroker: RegistryEndpoint = async (exchange) => {
    const incarnation = serving().find((it) => it === current?.incarnation) ?? serving()[0]
    if (incarnation === undefined) throw new ApiError(503, 'BROKER_NOT_AVAILABLE', 'Every broker is down, paused or isolated.')
    if (current?.incarnation !== incarnation) current = { incarnation, endpoint: endpointOf(incarnation, clientPorts) }
    const isHit = (): boolean => !serving().includes(incarnation)
    let poll: NodeJS.Timeout | undefined
    const fault = new Promise<null>((resolve) => (poll = setInterval(() => isHit() && resolve(null), faultPollMs)))
    try {
      const response = await Promise.race([current.endpoint(exchange), fault])
      if (response !== null && (response.status < 500 || !isHit())) return response
    } catch (error) {
      if (!isHit()) throw error
    } finally {
      clearInterval(poll)
    }
    return onAnyBroker(exchange)
  }

  const [first] = serving()
  assert(first !== undefined, 'the brokers have started')
  const deps = { log, connectionBudget: { add: () => {} }, ...(await registryTls(clientPorts, first.config)) }
  return new HttpListener(deps, registryResponder(log, onAnyBroker), { ...httpLimits, connectionsMax: registryConnectionsMax })
}

function endpointOf({ config, ports, broker }: Incarnation, clientPorts: ClientPorts): RegistryEndpoint {
  return registryEndpoint({ config, ports: { ...ports, ...clientPorts }, broker: () => broker, peerOf })
}
