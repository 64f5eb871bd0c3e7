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
import { done, type Outcome, refused } from '../outcome.ts'
import type { ControllerState, RecordBatch } from '../state.ts'

/** The folder that a restored topic had when it was deleted. Null if the topic brings none. */
export function restoredFolder(
  { image }: ControllerState,
  { configs }: ControllerRequest<'createTopics'>['topics'][number],
  overrides: ConfigLayer,
): RemoteFolder | Outcome | null {
  const folder = parseRemoteFolder(configs.find((it) => it.name === remoteFolderKey)?.value ?? '')
  if (folder === null) return null
  const deletion = remoteDeletionOf(image, folder.topicId)
  if (!enablesTiering(overrides)) {
    if (deletion?.isStarted !== false || overrides.get('remote.log.delete.on.disable') === 'true') return null
    return refused(
      'INVALID_CONFIG',
      'Without tiering, the topic loses its remote segments. Set remote.log.delete.on.disable=true to accept that.',
    )
  }
  if (deletion?.isStarted === false) return deletion
  return refused(
    'INVALID_REQUEST',
    "The topic's remote segments were deleted, or belong to a topic that was already restored. " +
      'Set remote.storage.enable=false to restore only its local segments.',
  )
}

export function assignFolder({ image }: ControllerState, name: string, folder: RemoteFolder, out: RecordBatch): void {
  if (remoteDeletionOf(image, folder.topicId) !== null) cancelDeletion(folder, out)
  writeFolder(name, folder, out)
}

function writeFolder(name: string, { topic, topicId }: RemoteFolder, out: RecordBatch): void {
  out.add('config', {
    resourceType: ResourceType.TOPIC,
    resourceName: name,
    name: remoteFolderKey,
    value: JSON.stringify({ topic, topicId }),
  })
}

export function cancelDeletion({ topicId }: RemoteFolder, out: RecordBatch): void {
  writeDeletion(topicId, null, out)
}

/** For a restored topic that does without its tiering. The key shows its replicas that their remote segments were given up. */
export function maybeKeepFolderKey({ name, configs }: ControllerRequest<'createTopics'>['topics'][number], out: RecordBatch): void {
  const folder = parseRemoteFolder(configs.find((it) => it.name === remoteFolderKey)?.value ?? '')
  if (folder !== null) writeFolder(name, folder, out)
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

/** UpdateRemoteDeletion (20019). A step that is repeated, or that arrives after a restore, changes nothing. */
export function updateRemoteDeletion(
  { image }: ControllerState,
  request: ControllerRequest<'updateRemoteDeletion'>,
  out: RecordBatch,
): Outcome {
  const { folderId, ownerId, step, timestamp: since } = request
  if (!['schedule', 'start', 'finish'].includes(step) || !Number.isSafeInteger(since) || since < 0)
    return refused('INVALID_REQUEST', 'The step or the timestamp is invalid.')
  const deletion = remoteDeletionOf(image, folderId)
  if (deletion?.ownerId !== ownerId) return done
  if (step === 'schedule' && deletion.since < 0) writeDeletion(folderId, { ...deletion, since }, out)
  if (step === 'start' && !deletion.isStarted) writeDeletion(folderId, { ...deletion, since, isStarted: true }, out)
  if (step === 'finish' && deletion.isStarted) writeDeletion(folderId, null, out)
  return done
}

function writeDeletion(folderId: Uuid, deletion: RemoteDeletion | null, out: RecordBatch): void {
  const value = deletion === null ? null : JSON.stringify(deletion)
  out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: deletionKeyPrefix + folderId, value })
}
