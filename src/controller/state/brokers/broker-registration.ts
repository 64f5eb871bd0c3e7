import { type Millis, NO_OFFSET, type Uuid } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { hostOf } from '../../../metadata/hosts.ts'
import { hasCordonedDirectories, hasDirectories } from '../../../metadata/metadata-version.ts'
import { isSameLineage } from '../../../metadata/incarnation.ts'
import { DIRECTORY_LOST, directoryOf, isReservedDirectory } from '../../../metadata/partition-image.ts'
import { recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import { isOdradekBroker } from '../../../metadata/session-times.ts'
import { METADATA_VERSION } from '../../../metadata/supported-features.ts'
import { blockedBrokerRecord, blockedBrokers, timelineOf, verify } from '../../../metadata/timeline.ts'
import type { ErrorName } from '../../../protocol/errors.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { blockedBrokerField, timelinePositionField } from '../../../protocol/timeline-fields.ts'
import { flushClaimField } from '../../../protocol/log-end-fields.ts'
import { storedTopicsField } from '../../../protocol/metadata-loss-fields.ts'
import { blockBroker } from '../cluster/timeline-conflicts.ts'
import { skipProducerIds } from '../cluster/producer-ids.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { supportsMirroring, usesMirroring } from '../mirrors/node-support.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { removeFromIsrs, removeAfterDataLoss, partitionsRelyingOn } from './fencing.ts'
import { isRemoved } from './removed-brokers.ts'
import { tieredTopics } from '../../../metadata/tiered-topics.ts'
import { supportsTiering } from '../tiering/tiering-rules.ts'

type Request = ControllerRequest<'brokerRegistration'>
type Response = ControllerResponse<'brokerRegistration'>

/**
 * BrokerRegistration (62) v0–4, ClusterControlManager.registerBroker.
 *
 * A new incarnation starts fenced. Its epoch is the offset of its RegisterBrokerRecord, the first record of the decision. The same batch
 * removes the previous incarnation from all ISRs and leaderships. A retry by the same incarnation, after a lost response, keeps its epoch.
 *
 * A broker that cannot prove that it kept its data (see `keptAllData`) is treated as after an unclean shutdown: it also leaves the ELR.
 *
 * A broker that has acted on records which this metadata lacks is blocked, and so is any new incarnation while the controller is frozen. A blocked
 * broker repeats its request until it is admitted.
 */
export function registerBroker(state: ControllerState, now: Millis, request: Request, context: RequestContext, out: RecordBatch): Response {
  const existing = state.image.brokers.byId(request.brokerId)
  const error = refusal(state, now, request, existing)
  if (error !== null) return { errorCode: ErrorCode[error] }
  const same = existing !== undefined && existing.incarnationId === request.incarnationId ? existing : undefined
  const isInConflict = hasOtherTimeline(state, request, existing)
  const blocked = blockedBrokers(state.image)
  const mustWait = same === undefined && [...blocked].some(([id, { reason }]) => reason === 'conflict' && id !== request.brokerId)
  if (isInConflict || mustWait) return block(state, now, request, isInConflict, out)
  const epoch = same?.epoch ?? state.nextOffset
  const version = state.image.metadataVersion
  out.add('registerBroker', {
    brokerId: request.brokerId,
    brokerEpoch: epoch,
    incarnationId: request.incarnationId,
    endPoints: endpointsOf(request),
    features: featuresOf(request),
    rack: request.rack,
    fenced: same?.fenced ?? true,
    inControlledShutdown: same?.inControlledShutdown ?? false,
    logDirs: hasDirectories(version) ? [...request.logDirs].sort() : [],
    cordonedLogDirs: same !== undefined && hasCordonedDirectories(version) ? same.cordonedLogDirs : null,
  })
  if (same === undefined) {
    const hasAllData = existing !== undefined && keptAllData(state, existing, request, context)
    removePreviousIncarnation(state, request, existing, hasAllData, out)
    if (existing !== undefined && !hasAllData) skipProducerIds(state, request.brokerId, epoch, out)
  }
  if (blocked.has(request.brokerId)) out.add('config', blockedBrokerRecord(request.brokerId, null))
  state.sessions.touch(now, { id: request.brokerId, epoch, features: request.features }, NO_OFFSET)
  return { errorCode: ErrorCode.NONE, brokerEpoch: epoch }
}

function endpointsOf({ listeners }: Request): BrokerImage['endpoints'] {
  return listeners.map(({ name, host, port, securityProtocol }) => ({ name, host, port, securityProtocol }))
}

function featuresOf({ features }: Request): BrokerImage['features'] {
  return features.map(({ name, minSupportedVersion, maxSupportedVersion }) => ({ name, minSupportedVersion, maxSupportedVersion }))
}

/**
 * An existing registration keeps its epoch and directories, which decide later whether the broker has kept its data. A Kafka broker
 * cannot be blocked: it exits after a conflict, and retries while the controller is frozen.
 */
function block(state: ControllerState, now: Millis, request: Request, isInConflict: boolean, out: RecordBatch): Response {
  const field = timelinePositionField.read(request)
  if (field === null) return { errorCode: isInConflict ? ErrorCode.INCONSISTENT_CLUSTER_ID : ErrorCode.BROKER_NOT_AVAILABLE }
  const broker = state.image.brokers.byId(request.brokerId) ?? {
    id: request.brokerId,
    epoch: state.nextOffset,
    // With its own id, the broker would keep this epoch when it is admitted, and act on the metadata from before that.
    incarnationId: state.entropy.uuid(),
    features: featuresOf(request),
    rack: request.rack,
    fenced: true,
    inControlledShutdown: false,
    logDirs: [...request.logDirs].sort(),
    cordonedLogDirs: null,
  }
  blockBroker(state, now, { ...broker, endpoints: endpointsOf(request) }, { isInConflict, position: field.positions[0] ?? null }, out)
  return { errorCode: ErrorCode.BROKER_NOT_AVAILABLE, ...blockedBrokerField.write({ isInConflict }) }
}

/**
 * A replica stays eligible if the broker has all its data, and registers the replica's directory again. After a power loss, a disk may lack
 * even fsynced records, so the logs are compared. A sole replica has no other log, and stays eligible if it was fsynced.
 */
function removePreviousIncarnation(
  state: ControllerState,
  request: Request,
  existing: BrokerImage | undefined,
  hasAllData: boolean,
  out: RecordBatch,
): void {
  const { brokerId } = request
  const isClaimed = claimedTopics(request, existing)
  const hasDirectory = (key: PartitionKey): boolean => existing !== undefined && hasDirectoryOf(state, request, existing, key)
  const isFlushed = (key: PartitionKey): boolean => hasDirectory(key) && isClaimed(key.topicId)
  const isSole = ({ topicId, partition }: PartitionKey): boolean => state.image.partition(topicId, partition)?.replicas.length === 1
  const kept = (key: PartitionKey): boolean => (hasAllData ? hasDirectory(key) : isSole(key) && isFlushed(key))
  removeFromIsrs(state, brokerId, [...state.index.inIsrOf(brokerId)].filter(kept), out)
  const lost = partitionsRelyingOn(state, brokerId).filter((it) => !kept(it))
  removeAfterDataLoss(state, brokerId, lost, isFlushed, out)
  if (!hasAllData) state.shrinks.onDataLoss(brokerId, (topicId) => !isClaimed(topicId))
}

/** Returns a test for whether the broker's previous incarnation fsynced a topic's records before it acknowledged them. */
function claimedTopics(request: Request, existing: BrokerImage | undefined): (topicId: Uuid) => boolean {
  const claim = flushClaimField.read(request)
  // Kafka sends no claim. A broker that names another epoch has found damage, or was restored from a copy.
  if (claim === null || existing === undefined || request.previousBrokerEpoch !== NO_OFFSET) return () => false
  // Kafka exposes a record before it has flushed it.
  if (!isOdradekBroker(existing.features)) return () => false
  const isCurrent = claim.incarnationIds.includes(existing.incarnationId)
  const unflushed = new Set(claim.unflushedTopicIds)
  return (topicId) => isCurrent && !unflushed.has(topicId)
}

function hasDirectoryOf(
  state: ControllerState,
  { logDirs }: Request,
  existing: BrokerImage,
  { topicId, partition }: PartitionKey,
): boolean {
  const image = state.image.partition(topicId, partition)
  const directory = image === undefined ? undefined : directoryOf(image, existing.id)
  if (directory !== undefined && !isReservedDirectory(directory)) return logDirs.includes(directory)
  return directory !== DIRECTORY_LOST && existing.logDirs.every((it) => logDirs.includes(it))
}

/**
 * From v3, a broker that lost no data sends the epoch of its previous registration. Unlike Kafka, an incarnation of the same lineage also
 * qualifies: it covers a broker that never learned that epoch.
 */
function keptAllData(state: ControllerState, existing: BrokerImage, request: Request, context: RequestContext): boolean {
  if (hasOlderPosition(state, existing, request)) return false
  if (isSameLineage(existing.incarnationId, request.incarnationId)) return true
  return context.version >= 3 && existing.epoch === request.previousBrokerEpoch
}

/** Recognizes a block-level snapshot of a running broker, whose markers name the right epoch. */
function hasOlderPosition({ timelineReports }: ControllerState, existing: BrokerImage, request: Request): boolean {
  const stored = timelineReports.storedPositions.get(existing.id)
  const position = timelinePositionField.read(request)?.positions[0]
  return position !== undefined && stored?.brokerEpoch === existing.epoch && position.offset < stored.offset
}

/** Whether the broker's disks show that this metadata is stale, or that the cluster was re-created. The broker would remove its logs. */
function hasOtherTimeline(state: ControllerState, request: Request, existing: BrokerImage | undefined): boolean {
  const field = timelinePositionField.read(request)
  if (field === null) return isFromLostMetadata(state, request, existing)
  if (field.acceptsLoss) return false
  const [position] = field.positions
  if (position !== undefined) {
    const verdict = verify(state.image, position, state.nextOffset)
    if (verdict === 'conflict' || verdict === 'accepted') return verdict === 'conflict'
    if (verdict === 'proven' && position.offset >= request.previousBrokerEpoch) return false
  }
  return (position?.generation ?? 0) >= timelineOf(state.image).generation && isFromLostMetadata(state, request, existing)
}

/** The weaker check for directories without a usable position, such as those that Kafka or an older release has written. */
function isFromLostMetadata({ image, nextOffset }: ControllerState, request: Request, existing: BrokerImage | undefined): boolean {
  const { topicIds = [], acceptsLoss = false } = storedTopicsField.read(request) ?? {}
  const recoveryOffset = recoveryOffsetOf(image)
  // After `recover quorum`, the loss is known.
  if (acceptsLoss || (recoveryOffset !== null && request.previousBrokerEpoch < recoveryOffset)) return false
  // The broker got this epoch from a longer log. Comparing with the existing registration keeps the check valid after this log grows.
  if (request.previousBrokerEpoch > (existing?.epoch ?? nextOffset - 1)) return true
  // The topics of a known broker may all have been deleted while it was down. Old metadata versions store no directories.
  const isKnown = existing !== undefined && (existing.logDirs.length === 0 || existing.logDirs.some((it) => request.logDirs.includes(it)))
  return !isKnown && topicIds.length > 0 && topicIds.every((id) => image.topics.byId(id) === undefined)
}

function refusal(state: ControllerState, now: Millis, request: Request, existing: BrokerImage | undefined): ErrorName | null {
  if (request.clusterId !== state.settings.clusterId) return 'INCONSISTENT_CLUSTER_ID'
  if (request.brokerId < 0) return 'INVALID_REGISTRATION'
  if (isRemoved(state, request.brokerId, request.logDirs)) return 'BROKER_ID_NOT_REGISTERED'
  const isOther = existing !== undefined && existing.incarnationId !== request.incarnationId
  if (isOther && state.sessions.isAlive(now, existing.id, existing.epoch)) return 'DUPLICATE_BROKER_REGISTRATION'
  if (existing !== undefined && isFromOtherHost(existing, request)) return 'DUPLICATE_BROKER_REGISTRATION'
  if (request.isMigratingZkBroker) return 'BROKER_ID_NOT_REGISTERED'
  if (hasDirectories(state.image.metadataVersion) && !directoriesAreValid(state, request.brokerId, request.logDirs))
    return 'INVALID_REGISTRATION'
  if (!request.features.some((feature) => feature.name === METADATA_VERSION)) return 'INVALID_REGISTRATION'
  return supportsFeatures(state, request) ? null : 'UNSUPPORTED_VERSION'
}

/**
 * A derived id can equal the id of a stopped broker elsewhere. The newcomer would inherit that broker's replicas without their data. A broker
 * that brings one of its directories may change its host.
 */
function isFromOtherHost(existing: BrokerImage, { brokerId: id, features, logDirs }: Request): boolean {
  if (hostOf(existing) === hostOf({ id, features })) return false
  return existing.logDirs.length > 0 && !existing.logDirs.some((it) => logDirs.includes(it))
}

/**
 * The list must be non-empty, with no reserved or duplicate ids. An id that another broker registered indicates a copied data directory.
 */
function directoriesAreValid(state: ControllerState, brokerId: number, directories: readonly Uuid[]): boolean {
  if (directories.length === 0 || new Set(directories).size !== directories.length) return false
  if (directories.some(isReservedDirectory)) return false
  for (const other of state.image.brokers.all()) {
    if (other.id !== brokerId && other.logDirs.some((directory) => directories.includes(directory))) return false
  }
  return true
}

/** A feature that the broker does not list is supported only at level 0. */
function supportsFeatures(state: ControllerState, request: Request): boolean {
  const levels = new Map(state.image.features.finalized).set(METADATA_VERSION, state.image.metadataVersion)
  for (const [name, level] of levels) {
    const range = request.features.find((feature) => feature.name === name) ?? { minSupportedVersion: 0, maxSupportedVersion: 0 }
    if (level < range.minSupportedVersion || level > range.maxSupportedVersion) return false
  }
  if (!supportsTiering(request) && tieredTopics(state.image).length > 0) return false
  return supportsMirroring(request) || !usesMirroring(state.image)
}
