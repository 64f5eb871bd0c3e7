import { addressOf } from '../../base/address.ts'
import { isLoopbackHost } from '../../config/listeners.ts'
import type { NodeId } from '../../base/units.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import type { SecurityProtocol } from '../../config/listeners.ts'
import type { AdvertisedBroker, ProbeFailure, Responder } from './address-probe.ts'
import type { Finding } from './findings.ts'

/** A bootstrap address at which a broker responded. */
export interface Reached {
  readonly address: Endpoint
  readonly responder: Responder
}

export function bootstrapFinding(address: Endpoint, result: Responder | ProbeFailure, protocol: SecurityProtocol): Finding {
  const subject = `The bootstrap address ${addressOf(address)}`
  if (result.kind === 'broker') {
    const message = `${subject} reaches ${brokerText(result.nodeId)} of cluster ${result.clusterId ?? 'unknown'}.`
    return { level: 'ok', code: 'bootstrap', brokerId: result.nodeId, message, remedy: null }
  }
  const remedy = clientRemedy(result, address) ?? 'Check --bootstrap-server, and that the broker is running and has this port in listeners.'
  return { level: 'problem', code: result.kind, brokerId: null, message: `${subject} ${failureText(result, protocol)}.`, remedy }
}

/** `reached` starts with the bootstrap address whose response listed `broker`. */
export function advertisedFinding(
  broker: AdvertisedBroker,
  result: Responder | ProbeFailure,
  reached: readonly [Reached, ...Reached[]],
  protocol: SecurityProtocol,
): Finding {
  const [{ address: bootstrap, responder: cluster }] = reached
  const finding = (
    level: Finding['level'],
    code: string,
    text: string,
    remedy: string | null = advertisedRemedy(broker, reached),
  ): Finding => ({
    level,
    code,
    brokerId: broker.id,
    message: `Broker ${broker.id} advertises ${addressOf(broker)}, which ${text}.`,
    remedy,
  })
  if (result.kind !== 'broker') {
    // The bootstrap address works with the client's settings, so another protocol here means another listener.
    const remedy = result.kind === 'protocol' || result.kind === 'controller' ? null : clientRemedy(result, broker)
    return finding('problem', result.kind, failureText(result, protocol), remedy ?? advertisedRemedy(broker, reached))
  }
  if (result.clusterId !== cluster.clusterId)
    return finding('problem', 'wrong-cluster', `reaches another cluster (${result.clusterId ?? 'unknown'})`)
  if (result.nodeId !== null && result.nodeId !== broker.id) return finding('problem', 'wrong-broker', `reaches broker ${result.nodeId}`)
  const twin = cluster.brokers.find((it) => it.id !== broker.id && addressOf(it) === addressOf(broker))
  if (result.nodeId === null && twin !== undefined) return finding('problem', 'wrong-broker', `is also the address of broker ${twin.id}`)
  const there = result.brokers.find(({ id }) => id === broker.id)
  if (there !== undefined && addressOf(there) !== addressOf(broker))
    return finding('warning', 'wrong-listener', `reaches another listener, which sends clients on to ${addressOf(there)}`)
  if (isLoopbackHost(broker.host) && !isLoopbackHost(bootstrap.host))
    return finding('warning', 'loopback', 'only clients on its own machine can reach')
  const unverified = result.nodeId === null ? ' (its id is not verified, which needs DescribeConfigs on the cluster)' : ''
  return finding('ok', 'advertised', `reaches ${brokerText(result.nodeId)}${unverified}`, null)
}

function brokerText(id: NodeId | null): string {
  return id === null ? 'a broker' : `broker ${id}`
}

function failureText(failure: ProbeFailure, protocol: SecurityProtocol): string {
  switch (failure.kind) {
    case 'unresolved':
      return `does not resolve on this machine (${failure.detail})`
    case 'refused':
      return 'refuses connections from this machine'
    case 'unreachable':
      return `cannot be reached from this machine: ${failure.detail}`
    case 'certificate-name':
      return `has a certificate for other names: ${failure.detail}`
    case 'tls':
      return `fails the TLS handshake: ${failure.detail}`
    case 'login':
      return `rejects the login: ${failure.detail}`
    case 'controller':
      return 'is a controller listener'
    case 'not-kafka':
      return `accepts connections, but does not respond like a broker: ${failure.detail}`
    case 'protocol':
      return `expects ${failure.expected.join(' or ')}, but this client uses ${protocol}`
  }
}

/** Null if the address itself is at fault. */
function clientRemedy(failure: ProbeFailure, { host }: Endpoint): string | null {
  if (failure.kind === 'protocol') {
    const mechanisms = failure.mechanisms.length === 0 ? '' : `, sasl.mechanism (${failure.mechanisms.join(' or ')}) and sasl.jaas.config`
    return `In the --command-config file, set security.protocol=${failure.expected.join(' or ')}${mechanisms}.`
  }
  if (failure.kind === 'certificate-name')
    return `Add ${host} to the subject alternative names of the broker's certificate, or use one of its names as the address.`
  if (failure.kind === 'tls')
    return 'Check ssl.truststore.location in the --command-config file, and ssl.keystore.location if the broker requires a certificate.'
  if (failure.kind === 'login') return 'Check sasl.mechanism and sasl.jaas.config in the --command-config file.'
  return failure.kind === 'controller' ? "Use the port of a broker's listener, which is not in controller.listener.names." : null
}

/** Gives the complete line if a bootstrap address reached this very broker, because that address is known to work. */
function advertisedRemedy(broker: AdvertisedBroker, reached: readonly [Reached, ...Reached[]]): string {
  const direct = reached.find(({ responder }) => responder.nodeId === broker.id || responder.brokers.length === 1)
  const { responder } = direct ?? reached[0]
  const entries = (responder.configs.get('advertised.listeners') ?? responder.configs.get('listeners') ?? '')
    .split(',')
    .map((it) => it.trim())
  const own = responder.brokers.find(({ id }) => id === responder.nodeId)
  const entry = own && (entries.find((it) => it.endsWith(`://${addressOf(own)}`)) ?? entries.find((it) => it.endsWith(`:${own.port}`)))
  const listener = entry?.split('://')[0] ?? '<listener>'
  if (direct === undefined) {
    const setting = `advertised.listeners=${listener}://<host>:<port>`
    return `If broker ${broker.id} is running, set ${setting} to an address at which this machine reaches it, and restart it.`
  }
  const working = `${listener}://${addressOf(direct.address)}`
  const value = entry === undefined ? working : entries.map((it) => (it === entry ? working : it)).join(',')
  return `On broker ${broker.id}, set advertised.listeners=${value} and restart it. If other brokers use this listener, add a second one instead.`
}
