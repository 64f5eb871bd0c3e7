import { NetworkError, tlsFailedCode } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { Endpoint } from '../../network/client/connections.ts'
import { type DialerPorts, withDialer } from '../../network/client/dialer.ts'
import { negotiate, type PeerVersions } from '../../network/client/negotiation.ts'
import { Peer, PeerError } from '../../network/client/peer.ts'
import { type ClientSecurity, parseClientProperties, plaintext } from '../../config/client-security.ts'
import type { SecurityProtocol } from '../../config/listeners.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { AdminError } from '../../network/client/admin-error.ts'

export interface ProbeContext {
  readonly ports: DialerPorts
  readonly security: ClientSecurity
  /** For each connection attempt and each request. */
  readonly timeoutMs: Millis
  readonly signal?: AbortSignal | undefined
}

export interface AdvertisedBroker extends Endpoint {
  readonly id: NodeId
}

/** The broker that responded at an address. */
export interface Responder {
  readonly kind: 'broker'
  readonly clusterId: string | null
  /** The live brokers, with the addresses of the listener that was reached. */
  readonly brokers: readonly AdvertisedBroker[]
  /** Null if the client may not describe the cluster's configs. */
  readonly nodeId: NodeId | null
  /** The broker's settings, without secrets. Empty if `nodeId` is null. */
  readonly configs: ReadonlyMap<string, string>
}

export type ProbeFailure = { readonly detail: string } & (
  | { readonly kind: 'unresolved' | 'refused' | 'unreachable' | 'certificate-name' | 'tls' | 'login' | 'controller' | 'not-kafka' }
  | { readonly kind: 'protocol'; readonly expected: readonly SecurityProtocol[]; readonly mechanisms: readonly string[] }
)

const clientId = 'odradek-doctor'
/** Another protocol's greeting reads as a huge frame size. */
const responseBytesMax = 16 * 1024 * 1024
const resolverCodes: ReadonlySet<string> = new Set(['ENOTFOUND', 'EAI_AGAIN', 'EAI_FAIL', 'EAI_NONAME', 'ENODATA'])

/**
 * Connects like a client and identifies the broker. After a failure, it tries the other security protocols on the same address. Those
 * attempts carry no credentials.
 */
export async function probeAddress(context: ProbeContext, address: Endpoint): Promise<Responder | ProbeFailure> {
  const progress: { dialCode: string | null; hasVersions: boolean } = { dialCode: null, hasVersions: false }
  const peer = peerOf(context, context.security, address, (code) => (progress.dialCode = code))
  const cancel = (): void => peer.close()
  context.signal?.addEventListener('abort', cancel)
  try {
    // The dial's own timeout must expire first, because only its error has the cause.
    const versions = await negotiate(peer, { timeoutMs: 2 * context.timeoutMs })
    progress.hasVersions = true
    if (versions.best(apis.metadata) === undefined) return { kind: 'controller', detail: 'it does not support Metadata' }
    return await identify(peer, versions, context)
  } catch (error) {
    if (!(error instanceof PeerError) && !(error instanceof MalformedError)) throw error
    if (context.signal?.aborted === true) throw new AdminError('CANCELLED', 'The operation was cancelled.')
    const detail = error.message.replace(/^(?:(?:dial )?\S+:\d+: )+/, '')
    const { dialCode, hasVersions } = progress
    if (dialCode !== null && resolverCodes.has(dialCode)) return { kind: 'unresolved', detail: dialCode }
    if (dialCode === 'ECONNREFUSED') return { kind: 'refused', detail: dialCode }
    if (error instanceof PeerError && error.reason === 'certificate-name') return { kind: 'certificate-name', detail }
    const mismatch = await protocolMismatch(context, address, detail, hasVersions)
    if (mismatch !== null) return mismatch
    if (dialCode === tlsFailedCode) return { kind: 'tls', detail }
    if (dialCode !== null) return { kind: 'unreachable', detail }
    if (error instanceof PeerError && error.code === 'EAUTHENTICATION') return { kind: 'login', detail }
    // With TLS 1.3, a server rejects the client's certificate after the handshake.
    const isClosed = error instanceof PeerError && error.code === 'ECLOSED'
    return { kind: isClosed && context.security.tls !== undefined ? 'tls' : 'not-kafka', detail }
  } finally {
    context.signal?.removeEventListener('abort', cancel)
    peer.close()
  }
}

function peerOf(
  { ports, timeoutMs }: ProbeContext,
  security: ClientSecurity,
  { host, port }: Endpoint,
  onDialFailed: (code: string) => void = () => {},
) {
  const secured = withDialer(ports, security)
  secured.dialer.keepNoSpares()
  return new Peer(secured, { host, port, clientId, dialTimeoutMs: timeoutMs, handshakeWaitMs: timeoutMs, responseBytesMax, onDialFailed })
}

/** No response names its sender, but a broker describes only its own configs. */
async function identify(peer: Peer, versions: PeerVersions, { timeoutMs }: ProbeContext): Promise<Responder> {
  const metadata = await peer.request(apis.metadata, versions.require(apis.metadata), { topics: [] }, { timeoutMs })
  const brokers = metadata.brokers.map(({ nodeId: id, host, port }) => ({ id, host, port })).sort((a, b) => a.id - b.id)
  const resources = brokers.map(({ id }) => ({ resourceType: ResourceType.BROKER, resourceName: String(id), configurationKeys: null }))
  const { results } = await peer.request(apis.describeConfigs, versions.require(apis.describeConfigs), { resources }, { timeoutMs })
  const own = results.find(({ errorCode }) => errorCode === ErrorCode.NONE)
  const configs = new Map(own?.configs.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])))
  return { kind: 'broker', clusterId: metadata.clusterId, brokers, nodeId: own === undefined ? null : Number(own.resourceName), configs }
}

async function protocolMismatch(
  context: ProbeContext,
  address: Endpoint,
  detail: string,
  hasVersions: boolean,
): Promise<ProbeFailure | null> {
  const { security } = context
  const found = (expected: readonly SecurityProtocol[], mechanisms: readonly string[] = []): ProbeFailure | null =>
    expected.includes(security.protocol) ? null : { kind: 'protocol', detail, expected, mechanisms }
  const overTls = security.tls === undefined ? null : await saslMechanismsOf(context, { ...security, sasl: null }, address)
  if (overTls !== null) return found([overTls.length > 0 ? 'SASL_SSL' : 'SSL'], overTls)
  const plain = await saslMechanismsOf(context, plaintext, address)
  if (plain !== null) return found([plain.length > 0 ? 'SASL_PLAINTEXT' : 'PLAINTEXT'], plain)
  return !hasVersions && security.tls === undefined && (await acceptsTls(context, address)) ? found(['SSL', 'SASL_SSL']) : null
}

/** The listener's SASL mechanisms, which are empty if it does not use SASL. Null if no Kafka listener responds over this transport. */
export async function saslMechanismsOf(
  context: ProbeContext,
  security: ClientSecurity,
  address: Endpoint,
): Promise<readonly string[] | null> {
  const peer = peerOf(context, security, address)
  try {
    const options = { timeoutMs: context.timeoutMs }
    await negotiate(peer, options)
    return (await peer.request(apis.saslHandshake, 1, { mechanism: '' }, options)).mechanisms
  } catch (error) {
    if (error instanceof PeerError || error instanceof MalformedError) return null
    throw error
  } finally {
    peer.close()
  }
}

/** A certificate or an alert proves TLS, even if the handshake then fails. */
async function acceptsTls({ ports, timeoutMs }: ProbeContext, { host, port }: Endpoint): Promise<boolean> {
  const parsed = parseClientProperties([{ name: 'security.protocol', value: 'SSL', line: 0 }])
  if (!('security' in parsed)) return false
  try {
    const connection = await ports.network.dial(host, port, { timeoutMs, tls: parsed.security.tls })
    connection.destroy()
    return true
  } catch (error) {
    if (!(error instanceof NetworkError)) throw error
    return error.code === tlsFailedCode && typeof error.cause === 'string' && /CERT|SIGNATURE|ALERT/.test(error.cause)
  }
}
