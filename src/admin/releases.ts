import type { NodeId } from '../base/units.ts'
import { metadataVersionName } from '../metadata/metadata-version.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../network/client/admin-error.ts'
import { describeConfigs } from '../network/client/configs.ts'
import { software } from '../network/client/negotiation.ts'
import { apis } from '../protocol/apis.ts'
import { releaseOf } from '../protocol/messages/describe-release.ts'
import { furtherBrokers, type HealthState, isUp } from './health/cluster-state.ts'
import { evaluateStop } from './health/evaluate.ts'
import { probeTimeoutMs, readRollState } from './health/read-state.ts'
import { controllerRoleOf, type NodeSummary } from './nodes.ts'
import { isOldRelease, type ReportedRelease } from './old-releases.ts'
import { reportsByController } from './relayed.ts'

export interface NodeRelease {
  /** Null if the node does not respond, or runs Kafka or a release that does not report it. */
  readonly release: string | null
  /** The highest `metadata.version` that the node supports, such as `4.1-IV1`. For Kafka, it starts with the release. */
  readonly metadataVersionMax: string | null
}

export interface ControllerSummary extends NodeRelease, Pick<NodeSummary, 'id' | 'address' | 'failure' | 'controller' | 'stop'> {
  /** `unknown`: no broker could ask the controller, and the quorum does not show it as caught up. */
  readonly state: 'up' | 'unreachable' | 'unknown'
}

export const unknownRelease: NodeRelease = { release: null, metadataVersionMax: null }

/** Every release before 0.5.0 has a default for this key. Kafka has none. */
const keyOfFirstReleases = 'odradek.log.scrub.interval.ms'

export async function readRelease(client: AdminClient, id: NodeId): Promise<NodeRelease> {
  const options = probeOptions(client)
  const [described, versions] = await Promise.all([
    client.toBroker(id, apis.describeRelease, { includeControllers: false }, options).catch(ignoreFailure),
    client.toBroker(id, apis.apiVersions, software, options).catch(ignoreFailure),
  ])
  return withVersionName(releaseOf(described, versions))
}

/** The controllers that are not brokers, as the brokers see them. */
export async function readDedicatedControllers(client: AdminClient, state: HealthState): Promise<ControllerSummary[]> {
  const { brokers, quorum } = state
  const ask = (id: NodeId) => client.toBroker(id, apis.describeRelease, { includeControllers: true }, probeOptions(client))
  const responses = await Promise.all(brokers.filter(isUp).map((it) => ask(it.id).catch(ignoreFailure)))
  const relayed = responses.flatMap((it) => it?.controllers ?? [])
  const isCaughtUp = (id: NodeId): boolean => quorum.kind === 'kraft' && quorum.voters.some((it) => it.id === id && it.isCaughtUp)
  return reportsByController(quorum, relayed)
    .filter(([id]) => !brokers.some((it) => it.id === id))
    .sort(([a], [b]) => a - b)
    .map(([id, report]) => ({
      id,
      address: report?.address ?? null,
      state: report === null ? (isCaughtUp(id) ? 'up' : 'unknown') : report.failure === null ? 'up' : 'unreachable',
      failure: report?.failure ?? null,
      controller: controllerRoleOf(state, id),
      stop: evaluateStop(state, id),
      ...(report === null ? unknownRelease : withVersionName(report)),
    }))
}

/** By node, for those that respond. A node's further brokers run its release, so they have no entry. Empty if the cluster is down. */
export async function readReportedReleases(client: AdminClient): Promise<ReadonlyMap<NodeId, ReportedRelease>> {
  const state = await readRollState(client).catch(ignoreFailure)
  if (state === null) return new Map()
  const further = state.brokers.flatMap((it) => furtherBrokers(state, it.id))
  const nodes = state.brokers.filter((it) => isUp(it) && !further.includes(it))
  const brokers = await Promise.all(nodes.map(async ({ id }) => [id, await askBroker(client, id).catch(ignoreFailure)] as const))
  const controllers = (await readDedicatedControllers(client, state)).map(({ id, release }) => [id, release && kindOf(release)] as const)
  return new Map([...brokers, ...controllers].flatMap(([id, kind]) => (kind ? [[id, kind]] : [])))
}

/** Neither Kafka nor a release before 0.5.0 has DescribeRelease. @throws AdminError */
async function askBroker(client: AdminClient, id: NodeId): Promise<ReportedRelease> {
  const options = probeOptions(client)
  try {
    const { errorCode, release } = await client.toBroker(id, apis.describeRelease, { includeControllers: false }, options)
    check(errorCode, `read the release of broker ${id}`)
    return kindOf(release)
  } catch (error) {
    if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
  }
  const [described] = await describeConfigs(client, [{ type: 'broker', name: String(id) }], { ...options, keys: [keyOfFirstReleases] })
  // Kafka lists an unknown key of its file too, but as sensitive.
  return described?.configs.some((it) => !it.isSensitive) === true ? 'old' : 'kafka'
}

function kindOf(release: string): ReportedRelease {
  return isOldRelease(release) ? 'old' : 'supported'
}

function probeOptions(client: AdminClient) {
  return { timeoutMs: probeTimeoutMs(client), retry: false }
}

function ignoreFailure(error: unknown): null {
  if (!(error instanceof AdminError) || hasCode(error, 'CANCELLED')) throw error
  return null
}

function withVersionName({ release, metadataLevelMax }: ReturnType<typeof releaseOf>): NodeRelease {
  return { release, metadataVersionMax: metadataLevelMax < 0 ? null : metadataVersionName(metadataLevelMax) }
}
