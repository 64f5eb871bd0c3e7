// Gives each tiered topic a folder in the store, and records the folders that brokers must delete. A folder whose deletion has started is
// never used again, so a slow or stale broker cannot delete live objects.
import type { Uuid } from '../../../base/units.ts'
import { enablesTiering, remoteFolderKey } from '../../../config/effective-topic-config.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import {
  deletionKeyPrefix,
  parseRemoteFolder,
  type RemoteDeletion,
  remoteDeletionOf,
  type RemoteFolder,
  remoteFolderOf,
} from '../../../metadata/tiered-topics.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import type { ControllerRequest } from '../commands.ts'
import { type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

/** The folder that a restored topic had when it was deleted. Null if the topic brings none. */
export function restoredFolder(
  { image }: ControllerState,
  { configs }: ControllerRequest<'createTopics'>['topics'][number],
): RemoteFolder | Outcome | null {
  const folder = parseRemoteFolder(configs.find((it) => it.name === remoteFolderKey)?.value ?? '')
  if (folder === null) return null
  const deletion = remoteDeletionOf(image, folder.topicId)
  if (deletion?.isStarted === false) return deletion
  return refused('INVALID_REQUEST', "The topic's remote segments were deleted, or belong to a topic that was already restored.")
}

export function assignFolder({ image }: ControllerState, name: string, { topic, topicId }: RemoteFolder, out: RecordBatch): void {
  if (remoteDeletionOf(image, topicId) !== null) writeDeletion(topicId, null, out)
  out.add('config', {
    resourceType: ResourceType.TOPIC,
    resourceName: name,
    name: remoteFolderKey,
    value: JSON.stringify({ topic, topicId }),
  })
}

/** Does nothing unless the topic is tiered. */
export function releaseFolder({ image }: ControllerState, topic: TopicImage, { isPurged }: { isPurged: boolean }, out: RecordBatch): void {
  const folder = remoteFolderOf(image, topic.name)
  if (folder !== null) writeDeletion(folder.topicId, { ...folder, ownerId: topic.id, isStarted: isPurged, since: -1 }, out)
}

/** Follows a change of a topic's overrides. The folder key stays when tiering is turned off, and shows that the topic's id is used up. */
export function maybeSwitchFolder(state: ControllerState, name: string, after: ConfigLayer, out: RecordBatch): void {
  const topic = state.image.topics.byName(name)
  const before = state.image.configs.ofTopic(name)
  if (topic === undefined || enablesTiering(before) === enablesTiering(after)) return
  if (enablesTiering(before)) releaseFolder(state, topic, { isPurged: true }, out)
  else assignFolder(state, name, { topic: name, topicId: before.has(remoteFolderKey) ? state.entropy.uuid() : topic.id }, out)
}

function writeDeletion(folderId: Uuid, deletion: RemoteDeletion | null, out: RecordBatch): void {
  const value = deletion === null ? null : JSON.stringify(deletion)
  out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: deletionKeyPrefix + folderId, value })
}
