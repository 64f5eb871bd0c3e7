// The certificates that the nodes have loaded, which can differ from their files.
import type { CertificateSummary, StoreDescription, StoreProblem } from '../base/tls-settings.ts'
import type { NodeId, Timestamp } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { check, hasCode, isBrokerUnavailable } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { describeCluster } from './cluster.ts'
import { probeTimeoutMs, readQuorum } from './health/read-state.ts'
import { reportsByController } from './relayed.ts'

/** The response of one broker or controller. A combined node has two. */
export interface TlsReport {
  readonly nodeId: NodeId
  /** Why the node could not be asked; otherwise null. */
  readonly failure: string | null
  /** Null for Kafka. */
  readonly stores: readonly StoreDescription[] | null
  readonly problems: readonly StoreProblem[]
}

/** The listeners and clients of one node that have the same certificates and trusted CAs. */
export interface StoreGroup {
  readonly owners: readonly string[]
  readonly certificates: readonly CertificateSummary[]
  readonly trusted: readonly CertificateSummary[]
}

export interface NodeTls {
  readonly id: NodeId
  /**
   * `refused`: changed files are not in use. `unusable`: peers refuse the certificate in use. `unknown`: Kafka.
   * `not-installed`: the cluster's directory has another certificate.
   */
  readonly state: 'ok' | 'no-tls' | 'unknown' | 'unreachable' | 'refused' | 'unusable' | 'expired' | 'not-installed'
  readonly stores: readonly StoreGroup[]
  /** The causes of the state. */
  readonly problems: readonly string[]
  /** The latest refusal since the node started, even if it has ended. */
  readonly lastFailure: { readonly at: Timestamp; readonly message: string } | null
}

/** Lists every registered broker and every voter, and the other controllers that respond. Works without an active controller. */
export async function readTlsStatus(client: AdminClient): Promise<NodeTls[]> {
  const { brokers } = await describeCluster(client)
  const [quorum, ...responses] = await Promise.all([
    readQuorum(client),
    ...brokers.map(async (it) => (it.isFenced ? { own: silent(it.id, 'it is fenced'), controllers: [] } : askBroker(client, it.id))),
  ])
  const relayed = responses.flatMap((it) => it.controllers)
  const controllers = reportsByController(quorum, relayed).map(([id, report]) => report ?? silent(id, null))
  return summarizeTls([...responses.map((it) => it.own), ...controllers], client.ports.clock.wall())
}

function silent(nodeId: NodeId, failure: string | null): TlsReport {
  return { nodeId, failure, stores: null, problems: [] }
}

/** Every broker asks the controllers, so that one broken link hides none of them. */
async function askBroker(client: AdminClient, nodeId: NodeId): Promise<{ own: TlsReport; controllers: readonly TlsReport[] }> {
  try {
    const options = { retry: false, timeoutMs: probeTimeoutMs(client) }
    const { errorCode, stores, problems, controllers } = await client.toBroker(
      nodeId,
      apis.describeTls,
      { includeControllers: true },
      options,
    )
    check(errorCode, `describe the certificates of node ${nodeId}`)
    // A controller without stores runs Kafka, unless the nodes use no TLS.
    const isKnown = (own: readonly StoreDescription[]): boolean =>
      own.length > 0 || controllers.every((it) => it.stores.length === 0 && stores.length === 0)
    return {
      own: { nodeId, failure: null, stores, problems },
      controllers: controllers.map((it) => ({ ...it, stores: isKnown(it.stores) ? it.stores : null })),
    }
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return { own: silent(nodeId, null), controllers: [] }
    if (!isBrokerUnavailable(error) && !hasCode(error, 'AUTHENTICATION_FAILED')) throw error
    return { own: silent(nodeId, error.message), controllers: [] }
  }
}

/** Merges the reports of each node. Pure. */
export function summarizeTls(reports: readonly TlsReport[], now: Timestamp): NodeTls[] {
  return [...Map.groupBy(reports, (it) => it.nodeId)].map(([id, own]) => summarizeNode(id, own, now)).sort((a, b) => a.id - b.id)
}

function summarizeNode(id: NodeId, reports: readonly TlsReport[], now: Timestamp): NodeTls {
  const stores = reports.flatMap((it) => it.stores ?? [])
  const problems = reports.flatMap((it) => it.problems)
  const expired = stores.flatMap((it) => it.certificates).filter((it) => it.expiresAt < now)
  const causes = [
    ['refused', problems.filter((it) => it.isRefusal).map((it) => it.message)],
    ['expired', expired.map((it) => `The certificate ${it.subject} expired on ${new Date(it.expiresAt).toISOString()}`)],
    ['unusable', problems.filter((it) => !it.isRefusal).map((it) => it.message)],
    ['unreachable', reports.flatMap((it) => it.failure ?? [])],
  ] as const
  const otherwise = reports.some((it) => it.stores === null) ? 'unknown' : stores.length === 0 ? 'no-tls' : 'ok'
  const [latest] = stores
    .flatMap((it) => (it.lastFailure === null ? [] : [{ at: it.lastFailureAt, message: it.lastFailure }]))
    .sort((a, b) => b.at - a.at)
  return {
    id,
    state: causes.find(([, messages]) => messages.length > 0)?.[0] ?? otherwise,
    stores: groupStores(stores),
    problems: [...new Set(causes.flatMap(([, messages]) => messages))],
    lastFailure: latest ?? null,
  }
}

function groupStores(stores: readonly StoreDescription[]): StoreGroup[] {
  const plain = (all: readonly CertificateSummary[]): CertificateSummary[] =>
    all.map(({ subject, issuer, fingerprint, expiresAt }) => ({ subject, issuer, fingerprint, expiresAt }))
  const keyOf = (it: StoreDescription): string =>
    [it.certificates, it.trusted].map((all) => all.map((one) => one.fingerprint).sort()).join('/')
  return [...Map.groupBy(stores, keyOf).values()].map((group) => ({
    owners: [...new Set(group.map((it) => it.owner))],
    certificates: plain(group[0]?.certificates ?? []),
    trusted: plain(group[0]?.trusted ?? []),
  }))
}

export function hasTlsProblem({ state }: NodeTls): boolean {
  return state !== 'ok' && state !== 'no-tls' && state !== 'unknown'
}
