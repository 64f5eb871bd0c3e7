// Applies a broker's copy of the settings to recovered metadata (decision 0161).
import { enablesTiering, isTieredTopic, remoteFolderKey } from '../../../config/effective-topic-config.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { linkKeyPrefix, mirrorOf, parseMirror, topicMirrorKey } from '../../../metadata/mirrors.ts'
import { recoveryGaps, recoveryOffsetKey, recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import { redirectKey } from '../../../metadata/redirect.ts'
import {
  brokerLimitKeys,
  brokerPolicyKeys,
  isApplied,
  isRestored,
  restoredCopyRecord,
  tieringKeys,
  topicLimitKeys,
  topicPolicyKeys,
} from '../../../metadata/saved-settings.ts'
import { parseRemoteFolder, remoteDeletionOf } from '../../../metadata/tiered-topics.ts'
import { timelineResource } from '../../../metadata/timeline.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { SavedResource } from '../../../protocol/messages/restore-settings.ts'
import { leaveProducerIdRange } from '../cluster/producer-ids.ts'
import type { ControllerRequest } from '../commands.ts'
import { promotionEpochMax, raiseEpoch, writeMirror } from '../mirrors/mirror-writer.ts'
import { withoutTruncation } from '../mirrors/transitions.ts'
import { done, type Outcome } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { cancelDeletion } from '../tiering/remote-folders.ts'

/** The recovery offset after a late copy. It pauses the cleanup, but accepts no broker's lost position. */
const reopenedOffset = 0

/** RestoreSettings (20031) v0. A copy is applied once, so a broker that returns late with the same settings changes nothing. */
export function restoreSettings(state: ControllerState, request: ControllerRequest<'restoreSettings'>, out: RecordBatch): Outcome {
  const { image } = state
  if (isRestored(image, request)) return done
  const inherited = layerOf(request.inherited)
  const sizeBefore = out.size
  for (const resource of isApplied(image, request) ? [] : request.resources) {
    if (resource.type === ResourceType.TOPIC) restoreTopic(state, resource, inherited, out)
    else if (resource.type === ResourceType.BROKER && resource.name !== timelineResource.name) restoreBroker(state, resource, out)
  }
  // The copy may have undone a change that the operator made after the recovery, so the operator must confirm the settings again.
  if (out.size > sizeBefore && recoveryOffsetOf(image) === null)
    out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: recoveryOffsetKey, value: String(reopenedOffset) })
  // The lost timeline has moved to this range for a link, and has used an unknown part of it.
  if (image.nextProducerId < request.producerIdRange) leaveProducerIdRange(state, request.producerIdRange, out)
  out.add('config', restoredCopyRecord(image, request, request.isLast))
  return done
}

/** Whether the operator has already ended the recovery, so that the cluster has run on its present links and folders. */
function isLate({ image }: ControllerState): boolean {
  return (recoveryOffsetOf(image) ?? reopenedOffset) === reopenedOffset
}

function layerOf(configs: SavedResource['configs']): ConfigLayer {
  return new Map(configs.map(({ name, value }) => [name, value]))
}

function restoreBroker(state: ControllerState, resource: SavedResource, out: RecordBatch): void {
  const saved = layerOf(resource.configs)
  const current = state.image.configs.of(resource.type, resource.name)
  const links = [...saved.keys()].filter((it) => it.startsWith(linkKeyPrefix) && !(isLate(state) && current.has(it)))
  const redirect = isLate(state) ? [] : [redirectKey]
  const limits = limitsToRestore(brokerLimitKeys, current, saved, new Map())
  copyKeys(state, resource, [...limits, ...brokerPolicyKeys, ...links, ...redirect], saved, out)
}

function restoreTopic(state: ControllerState, resource: SavedResource, inherited: ConfigLayer, out: RecordBatch): void {
  const { image } = state
  const saved = layerOf(resource.configs)
  const folder = isTieredTopic(saved) ? parseRemoteFolder(saved.get(remoteFolderKey) ?? '') : null
  const deletion = folder && remoteDeletionOf(image, folder.topicId)
  // The lost timeline has restored a deleted topic, which took the folder back.
  if (deletion?.isStarted === false && deletion.ownerId !== resource.topicId) cancelDeletion(deletion, out)
  const topic = image.topics.byId(resource.topicId)
  if (topic?.name !== resource.name) return
  const current = image.configs.ofTopic(topic.name)
  const limits = limitsToRestore(topicLimitKeys, current, saved, inherited)
  const tiering = restoresTiering(current, saved) && !(isLate(state) && current.has(remoteFolderKey)) ? tieringKeys : []
  copyKeys(state, resource, [...limits, ...topicPolicyKeys, ...tiering], saved, out)
  maybeRestoreMirror(state, topic, saved, out)
}

/** A limit is never lowered, because the lost timeline may have raised it again after the copy. */
function limitsToRestore(keys: readonly string[], current: ConfigLayer, saved: ConfigLayer, inherited: ConfigLayer): string[] {
  return keys.filter((key) => {
    const limitIn = (layer: ConfigLayer): number | null => {
      const text = layer.get(key) ?? inherited.get(key)
      return text === undefined ? null : Number(text) < 0 ? Infinity : Number(text)
    }
    const [before, after] = [limitIn(current), limitIn(saved)]
    if (before === Infinity) return !current.has(key) && after === Infinity
    return before === null || after === null || after >= before
  })
}

/** A folder that was given up is never used again. A copy without a folder precedes the topic's tiering. */
function restoresTiering(current: ConfigLayer, saved: ConfigLayer): boolean {
  const folder = saved.get(remoteFolderKey)
  return folder !== undefined && (folder !== current.get(remoteFolderKey) || enablesTiering(current))
}

/** A switch and a failback each raise the leader epochs by about one gap, so the logs may be ahead of the recovered epochs. */
function maybeRestoreMirror(state: ControllerState, topic: TopicImage, saved: ConfigLayer, out: RecordBatch): void {
  const text = saved.get(topicMirrorKey)
  const mirror = text === undefined ? null : parseMirror(text, saved)
  const current = mirrorOf(state.image, topic.name)
  // Both timelines count versions, but only an operator's switch raises the promotion epoch.
  if (mirror === null || (current !== null && (mirror.promotionEpoch - current.promotionEpoch || mirror.version - current.version) <= 0))
    return
  // The lost timeline may have completed the truncation after this copy, and appended records.
  const version = Math.max(mirror.version, (current?.version ?? -1) + 1)
  writeMirror(state, topic.name, { ...withoutTruncation(mirror), version }, out, { keepsVersion: true })
  for (const partition of topic.partitions) {
    if (partition === undefined) continue
    const epoch = Math.min(Math.max(partition.leaderEpoch, mirror.promotionEpoch) + recoveryGaps.epochs, promotionEpochMax)
    raiseEpoch(state, partition, Math.max(epoch, partition.leaderEpoch + 1), out)
  }
}

function copyKeys(
  { image }: ControllerState,
  resource: ConfigResource,
  keys: readonly string[],
  saved: ConfigLayer,
  out: RecordBatch,
): void {
  const current = image.configs.of(resource.type, resource.name)
  for (const name of keys) {
    if (saved.get(name) !== current.get(name))
      out.add('config', { resourceType: resource.type, resourceName: resource.name, name, value: saved.get(name) ?? null })
  }
}
