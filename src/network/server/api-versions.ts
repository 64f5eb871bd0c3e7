import { NO_NODE, type NodeId } from '../../base/units.ts'
import { type Api, apis, isKafkaApi, type ListenerKind } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Handler, HandlerTable, RequestOf, ResponseDraftOf } from './handlers.ts'

export interface ApiVersionRange {
  readonly apiKey: number
  readonly minVersion: number
  readonly maxVersion: number
}

/** The feature fields of ApiVersions. They change with the metadata, so they are read for each request. */
export type FeatureVersions = Pick<ResponseDraftOf<'apiVersions'>, 'supportedFeatures' | 'finalizedFeatures' | 'finalizedFeaturesEpoch'>

/**
 * Returns the APIs of this listener kind that have a handler. Produce is advertised from version 0, although only 3 and later are
 * supported, because old librdkafka would otherwise disable compression (KAFKA-18659, ApiKeys.PRODUCE_API_VERSIONS_RESPONSE_MIN_VERSION).
 */
export function apiVersionsFor(kind: ListenerKind, table: HandlerTable): readonly ApiVersionRange[] {
  return [...table.values()]
    .filter(({ api }) => api.listeners.includes(kind))
    .map(({ api }) => ({ apiKey: api.key, minVersion: advertisedMin(api), maxVersion: api.versionMax }))
    .sort((a, b) => a.apiKey - b.apiKey)
}

function advertisedMin(api: Api): number {
  return api.key === apis.produce.key ? 0 : api.versionMin
}

/** The rule of ApiVersionsRequest.isValid for the names and versions of client software. */
const softwareText = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/

interface BrokerIdentity {
  readonly clusterId: string
  readonly brokerId: NodeId
}

interface ApiVersionsOptions {
  /** Compared with the cluster and node that the client expects (KIP-1242). As in Kafka, controllers do not compare. */
  readonly identity?: BrokerIdentity
  /** Exempts clients that expect this other cluster. A Java client can crash if REBOOTSTRAP_REQUIRED arrives with other responses. */
  readonly isOtherSite?: (clusterId: string) => boolean
  /** May lower the versions of each response. */
  readonly narrow?: (ranges: readonly ApiVersionRange[]) => readonly ApiVersionRange[]
}

/** ApiVersions (18), versions 0–5. `table` is a function, because this handler is itself part of the table. */
export function apiVersionsHandler(
  kind: ListenerKind,
  table: () => HandlerTable,
  features: () => FeatureVersions,
  { identity, isOtherSite = () => false, narrow = (ranges) => ranges }: ApiVersionsOptions = {},
): Handler<'apiVersions'> {
  let apiKeys: readonly ApiVersionRange[] | undefined
  return (request, context) => {
    const errorCode = requestError(request, context.apiVersion, identity)
    const isMoving = errorCode === ErrorCode.REBOOTSTRAP_REQUIRED && isOtherSite(request.clusterId ?? '')
    if (errorCode !== ErrorCode.NONE && !isMoving) return { errorCode, apiKeys: [] }
    if (context.apiVersion >= 3) context.connection.setClientSoftware(request.clientSoftwareName, request.clientSoftwareVersion)
    apiKeys ??= apiVersionsFor(kind, table())
    const known = features()
    // A feature that starts at 0 breaks clients that know versions up to 3 (KAFKA-17492).
    const supported = known.supportedFeatures?.filter((it) => context.apiVersion >= 4 || (it.minVersion ?? 0) > 0) ?? []
    // Some clients index an array by API key, and Kafka's tools would list the others as unknown.
    const advertised = request.clientSoftwareName === 'odradek' ? apiKeys : apiKeys.filter((it) => isKafkaApi(it.apiKey))
    return { errorCode: ErrorCode.NONE, apiKeys: narrow(advertised), ...known, supportedFeatures: supported }
  }
}

function requestError(request: RequestOf<'apiVersions'>, version: number, identity: BrokerIdentity | undefined): ErrorCode {
  const { clientSoftwareName, clientSoftwareVersion, clusterId, nodeId } = request
  const isNamed = softwareText.test(clientSoftwareName) && softwareText.test(clientSoftwareVersion)
  if (version >= 3 && !isNamed) return ErrorCode.INVALID_REQUEST
  // A client sends both ids or, to a bootstrap server, neither.
  if ((clusterId === null) !== (nodeId === NO_NODE)) return ErrorCode.INVALID_REQUEST
  if (clusterId === null || identity === undefined) return ErrorCode.NONE
  return clusterId === identity.clusterId && nodeId === identity.brokerId ? ErrorCode.NONE : ErrorCode.REBOOTSTRAP_REQUIRED
}
