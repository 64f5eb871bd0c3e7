import type { ControllerImage } from '../../../metadata/brokers-image.ts'
import {
  hasControllerRegistration,
  hasControllerUnregistration,
  hasEligibleLeaderReplicas,
  METADATA_VERSION_MIN,
  metadataVersionName,
  metadataVersions,
} from '../../../metadata/metadata-version.ts'
import { ELR_VERSION, KRAFT_VERSION, METADATA_VERSION } from '../../../metadata/supported-features.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { addClusterMinIsr } from '../configs/stored-min-isr.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

type Request = ControllerRequest<'updateFeatures'>
type Response = ControllerResponse<'updateFeatures'>
type Update = Request['featureUpdates'][number]

const UPGRADE = 1
const SAFE_DOWNGRADE = 2
const UNSAFE_DOWNGRADE = 3

/** UpdateFeatures (57) v0–2, FeatureControlManager. The updates of a request are atomic. */
export function updateFeatures(state: ControllerState, request: Request, context: RequestContext, out: RecordBatch): Response {
  const named = request.featureUpdates.map((update) => update.feature)
  if (new Set(named).size !== named.length) return failed(refused('INVALID_REQUEST', 'A feature is named more than once.'))
  for (const update of request.featureUpdates) {
    const outcome = check(state, update, context)
    if (isRefused(outcome)) {
      const message = `The update failed for all features since the following feature had an error: ${outcome.errorMessage}`
      return failed({ ...outcome, errorMessage: message })
    }
  }
  const refusal = checkElr(state, request)
  if (isRefused(refusal)) return failed(refusal)
  for (const { feature, maxVersionLevel } of request.validateOnly ? [] : request.featureUpdates) {
    // The quorum stores kraft.version; this function only validates it.
    if (feature === KRAFT_VERSION || levelOf(state, feature) === maxVersionLevel) continue
    out.add('featureLevel', { name: feature, featureLevel: maxVersionLevel })
    if (feature === ELR_VERSION) onElrLevelChange(state, maxVersionLevel, out)
  }
  const results = context.version <= 1 ? named.map((feature) => ({ feature, errorCode: ErrorCode.NONE, errorMessage: null })) : []
  return { errorCode: ErrorCode.NONE, errorMessage: null, results }
}

function failed(outcome: Outcome): Response {
  return { ...outcome, results: [] }
}

function upgradeTypeOf(update: Update, context: RequestContext): number {
  if (context.version > 0) return update.upgradeType
  return update.allowDowngrade ? SAFE_DOWNGRADE : UPGRADE
}

function levelOf(state: ControllerState, feature: string): number {
  return feature === METADATA_VERSION ? state.image.metadataVersion : state.image.features.level(feature)
}

function check(state: ControllerState, update: Update, context: RequestContext): Outcome {
  const { feature, maxVersionLevel: wanted } = update
  const upgradeType = upgradeTypeOf(update, context)
  const invalid = (why: string): Outcome =>
    refused('INVALID_UPDATE_VERSION', `Invalid update version ${wanted} for feature ${feature}. ${why}`)
  if (![UPGRADE, SAFE_DOWNGRADE, UNSAFE_DOWNGRADE].includes(upgradeType)) {
    return refused('INVALID_REQUEST', 'The controller does not support the given upgrade type.')
  }
  if (wanted < 0) return invalid('A feature version cannot be less than 0.')
  const current = levelOf(state, feature)
  const unsupported = unsupportedReason(state, context, feature, wanted)
  if (unsupported !== null) return invalid(unsupported)
  if (wanted < current && upgradeType === UPGRADE) {
    return invalid("Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.")
  }
  if (wanted > current && upgradeType !== UPGRADE) return invalid("Can't downgrade to a newer version.")
  return feature === METADATA_VERSION && wanted < current ? checkMetadataDowngrade(current, wanted, upgradeType) : done
}

/** Enabling ELR needs a metadata version whose records can hold it. Disabling it is rejected while a partition has an empty ISR. */
function checkElr(state: ControllerState, { featureUpdates }: Request): Outcome {
  const levelAfter = (name: string): number =>
    featureUpdates.find(({ feature }) => feature === name)?.maxVersionLevel ?? levelOf(state, name)
  const wanted = levelAfter(ELR_VERSION)
  const current = levelOf(state, ELR_VERSION)
  if (wanted > 0 && !hasEligibleLeaderReplicas(levelAfter(METADATA_VERSION))) {
    return refused('INVALID_UPDATE_VERSION', `${ELR_VERSION} could not be set to ${wanted} because it depends on metadata.version 4.0-IV1.`)
  }
  if (wanted >= current) return done
  for (const { topicId, partition } of state.index.leaderless.all()) {
    if (state.image.partition(topicId, partition)?.isr.length !== 0) continue
    const name = `${state.image.topics.byId(topicId)?.name ?? topicId}-${partition}`
    return refused('INVALID_UPDATE_VERSION', `${ELR_VERSION} cannot be lowered while ${name} has no in-sync replica.`)
  }
  return done
}

/** Enabling ELR sets a cluster-level `min.insync.replicas`. Disabling it clears every ELR. */
function onElrLevelChange(state: ControllerState, level: number, out: RecordBatch): void {
  if (level > 0) addClusterMinIsr(state, out)
  else out.add('clearElr', { topicName: '' })
}

/** A downgrade across a change of record format could lose metadata. */
function checkMetadataDowngrade(current: number, wanted: number, upgradeType: number): Outcome {
  const between = metadataVersions.filter(({ level }) => level > wanted && level <= current)
  if (!between.some(({ recordsChanged }) => recordsChanged)) return done
  const why =
    upgradeType === UNSAFE_DOWNGRADE
      ? 'Unsafe metadata downgrade is not supported in this version.'
      : 'Refusing to perform the requested downgrade because it might delete metadata information.'
  const names = `from ${metadataVersionName(current)} to ${metadataVersionName(wanted)}`
  return refused('INVALID_UPDATE_VERSION', `Unsupported metadata.version downgrade ${names}. ${why}`)
}

/** Returns a message about the first node that does not support the level, or null if all do. */
function unsupportedReason(state: ControllerState, context: RequestContext, feature: string, wanted: number): string | null {
  const own = state.settings.supportedFeatures.find(({ name }) => name === feature)
  const mine = problemWith(`Local controller ${state.settings.nodeId}`, own === undefined ? undefined : [own.min, own.max], feature, wanted)
  if (mine !== null) return mine
  for (const [kind, nodes] of [
    ['Broker', state.image.brokers.all()],
    ['Controller', controllersToCheck(state, context)],
  ] as const) {
    for (const { id, features } of nodes) {
      const found = features.find(({ name }) => name === feature)
      const range: Range | undefined = found === undefined ? undefined : [found.minSupportedVersion, found.maxSupportedVersion]
      const problem = problemWith(`${kind} ${id}`, range, feature, wanted)
      if (problem !== null) return problem
    }
  }
  return feature !== KRAFT_VERSION && wanted > levelOf(state, feature) ? unregisteredVoterReason(state, context) : null
}

/**
 * Kafka checks every registration. A retired controller of an older release then blocks the very level that is needed to unregister it.
 * Below that level, only the voters and the controllers that follow the log count.
 */
function controllersToCheck({ image }: ControllerState, { controllerIds }: RequestContext): readonly ControllerImage[] {
  const registered = [...image.controllers.all()]
  if (controllerIds === undefined || hasControllerUnregistration(image.metadataVersion)) return registered
  return registered.filter(({ id }) => controllerIds.includes(id))
}

/** A combined node has also declared its levels as a broker. */
function unregisteredVoterReason({ image, settings }: ControllerState, { controllerIds = [] }: RequestContext): string | null {
  if (!hasControllerRegistration(image.metadataVersion)) return null
  const unknown = controllerIds.find((id) => id !== settings.nodeId && (image.controllers.byId(id) ?? image.brokers.byId(id)) === undefined)
  return unknown === undefined ? null : `Controller ${unknown} has not registered, and may not support this feature.`
}

type Range = readonly [min: number, max: number]

function problemWith(who: string, range: Range | undefined, feature: string, wanted: number): string | null {
  // Except for metadata.version, level 0 means disabled, which every node supports.
  if (wanted === 0 && feature !== METADATA_VERSION) return null
  if (range === undefined || range[1] === 0) return `${who} does not support this feature.`
  const min = feature === METADATA_VERSION ? Math.max(range[0], METADATA_VERSION_MIN) : range[0]
  return wanted < min || wanted > range[1] ? `${who} only supports versions ${min}-${range[1]}` : null
}
