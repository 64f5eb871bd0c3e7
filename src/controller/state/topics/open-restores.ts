import type { Entropy } from '../../../base/ports.ts'
import type { Uuid } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { checkRestoreField, openRestoreField, type RestoreState } from '../../../protocol/deleted-topics.ts'
import { restoredTopicId } from '../../../protocol/restored-topic-id.ts'
import type { Tagged } from '../../../protocol/schema.ts'

/** A further restore displaces the oldest, which then fails. */
const restoresMax = 1_000

/**
 * Decides between a `topic restore` and the erasure of the logs that are reserved for it (decision 0079).
 *
 *   open -> created    the client creates the topic
 *   open -> cancelled  a broker wants to erase a reserved log, or another controller becomes active
 *
 * A broker erases a reserved log only after it has learned that the restore is cancelled, and a cancelled restore never creates its topic.
 * The state is in memory only, because a restore that the controller has forgotten counts as cancelled.
 */
export class OpenRestores {
  /** The new topic's name by its id. */
  private readonly names = new Map<Uuid, string>()
  private readonly image: ClusterImage
  private readonly entropy: Entropy

  constructor(image: ClusterImage, entropy: Entropy) {
    this.image = image
    this.entropy = entropy
  }

  /** Handles a topic of a CreateTopics request that opens, checks or cancels a restore. Returns null for any other topic. */
  handle(topic: Tagged & { readonly name: string }): RestoreState | null {
    const deleted = openRestoreField.read(topic)
    if (deleted !== null) {
      const topicId = restoredTopicId(this.entropy.uuid(), deleted)
      this.open(topicId, topic.name)
      return { topicId, name: topic.name, isCreated: false }
    }
    const check = checkRestoreField.read(topic)
    if (check === null) return null
    const { topicId, cancel } = check
    if (cancel) this.end(topicId)
    return { topicId, name: this.names.get(topicId) ?? '', isCreated: this.image.topics.byId(topicId) !== undefined }
  }

  mayCreate(topicId: Uuid, name: string): boolean {
    return this.names.get(topicId) === name
  }

  end(topicId: Uuid): void {
    this.names.delete(topicId)
  }

  clear(): void {
    this.names.clear()
  }

  private open(topicId: Uuid, name: string): void {
    this.names.set(topicId, name)
    const [oldest] = this.names.keys()
    if (this.names.size > restoresMax && oldest !== undefined) this.names.delete(oldest)
  }
}
