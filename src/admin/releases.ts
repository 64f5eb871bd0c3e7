import type { NodeId } from '../base/units.ts'
import { metadataVersionName } from '../metadata/metadata-version.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, hasCode } from '../network/client/admin-error.ts'
import { software } from '../network/client/negotiation.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { probeTimeoutMs } from './health/read-state.ts'

export interface BrokerRelease {
  /** Null if the broker does not respond, or runs Kafka or a release that does not report it. */
  readonly release: string | null
  /** The highest `metadata.version` that the broker supports, such as `4.1-IV1`. For Kafka, it starts with the release. */
  readonly metadataVersionMax: string | null
}

export const unknownRelease: BrokerRelease = { release: null, metadataVersionMax: null }

export async function readRelease(client: AdminClient, id: NodeId): Promise<BrokerRelease> {
  const options = { timeoutMs: probeTimeoutMs(client), retry: false }
  const ignoreFailure = (error: unknown): null => {
    if (!(error instanceof AdminError) || hasCode(error, 'CANCELLED')) throw error
    return null
  }
  const [described, versions] = await Promise.all([
    client.toBroker(id, apis.describeRelease, {}, options).catch(ignoreFailure),
    client.toBroker(id, apis.apiVersions, software, options).catch(ignoreFailure),
  ])
  const level = versions?.supportedFeatures.find((it) => it.name === 'metadata.version')?.maxVersion
  return {
    release: described?.errorCode === ErrorCode.NONE ? described.release : null,
    metadataVersionMax: level === undefined ? null : metadataVersionName(level),
  }
}
