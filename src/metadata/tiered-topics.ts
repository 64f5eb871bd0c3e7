// The folders of tiered topics and their pending deletions, which the controller stores as configs. See docs/internals/tiered-storage.md.
import { isTieredTopic, remoteFolderKey } from '../config/effective-topic-config.ts'
import { parseStruct } from '../protocol/json-struct.ts'
import { bool, int64, string, type StructOf, uuid } from '../protocol/schema.ts'
import { ownershipKey } from './bucket-ownership.ts'
import type { ClusterImage } from './image.ts'

/** Controllers register this feature, and so do brokers that have a store. It is never finalized. Version 2 adds claims. */
export const tieringFeature = { name: 'odradek.tiered.storage', minSupportedVersion: 0, maxSupportedVersion: 2 } as const

/** Followed by the folder's id, in the cluster defaults. */
export const deletionKeyPrefix = 'odradek.remote.deletion.'

const folderFields = { topic: string('0+'), topicId: uuid('0+') }
const deletionFields = {
  ...folderFields,
  /** The id of the topic that last used the folder. */
  ownerId: uuid('0+'),
  /** Until the deletion starts, `topic restore` can cancel it. */
  isStarted: bool('0+'),
  /** When a broker first saw the current value of `isStarted`, or -1. The controller's decisions have no wall clock. */
  since: int64('0+'),
}

/** The name and id in a folder's name. They are the topic's own, unless the topic was restored, or was tiered before. */
export type RemoteFolder = StructOf<typeof folderFields>
export type RemoteDeletion = StructOf<typeof deletionFields>

export function isTieringKey(name: string): boolean {
  return name === remoteFolderKey || name === ownershipKey || name.startsWith(deletionKeyPrefix)
}

/** False while a registered node runs Kafka or has no remote store. */
export function allNodesClaim({ brokers, controllers }: ClusterImage): boolean {
  return [...brokers.all(), ...controllers.all()].every(({ features }) =>
    features.some((it) => it.name === tieringFeature.name && it.maxSupportedVersion >= 2),
  )
}

/** Null unless the topic is tiered. */
export function remoteFolderOf(image: ClusterImage, topic: string): RemoteFolder | null {
  const configs = image.configs.ofTopic(topic)
  return isTieredTopic(configs) ? parseRemoteFolder(configs.get(remoteFolderKey) ?? '') : null
}

export function parseRemoteFolder(text: string): RemoteFolder | null {
  return parseStruct(folderFields, text) as RemoteFolder | null
}

export function remoteDeletionOf(image: ClusterImage, folderId: string): RemoteDeletion | null {
  const text = image.configs.clusterDefaults().get(deletionKeyPrefix + folderId)
  return text === undefined ? null : (parseStruct(deletionFields, text) as RemoteDeletion | null)
}

export function remoteDeletionsOf(image: ClusterImage): RemoteDeletion[] {
  const keys = [...image.configs.clusterDefaults().keys()].filter((key) => key.startsWith(deletionKeyPrefix))
  return keys.flatMap((key) => remoteDeletionOf(image, key.slice(deletionKeyPrefix.length)) ?? [])
}

export function tieredTopics(image: ClusterImage): string[] {
  return [...image.topics.names()].filter((name) => isTieredTopic(image.configs.ofTopic(name)))
}
