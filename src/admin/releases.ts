import type { NodeId } from '../base/units.ts'
import { metadataVersionName } from '../metadata/metadata-version.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, hasCode } from '../network/client/admin-error.ts'
import { software } from '../network/client/negotiation.ts'
import { apis } from '../protocol/apis.ts'
import { releaseOf } from '../protocol/messages/describe-release.ts'
import { type HealthState, isUp } from './health/cluster-state.ts'
import { evaluateStop } from './health/evaluate.ts'
import { probeTimeoutMs } from './health/read-state.ts'
import { controllerRoleOf, type NodeSummary } from './nodes.ts'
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
