// The names that stand for topics in the outline of an encrypted backup. Pure.
import { createHash } from 'node:crypto'
import { NO_UUID } from '../../base/units.ts'
import type { BackupTopic, Manifest } from './manifest.ts'

const digits = 20
const hiddenName = new RegExp(`^encrypted-[0-9a-f]{${digits}}$`)

type Topic = Pick<BackupTopic, 'name' | 'topicId'>

/** The result is a valid topic name. */
export function hiddenNameOf(digest: Buffer): string {
  return `encrypted-${digest.toString('hex').slice(0, digits)}`
}

export function isHiddenName(name: string): boolean {
  return hiddenName.test(name)
}

/** Uses no key, because `prune` has to recognize a series without one, also across a new key and in backups with readable patterns. */
export function hiddenSelection(selection: readonly string[] | null): readonly string[] | null {
  if (selection === null || (selection.length === 1 && selection.every(isHiddenName))) return selection
  return [hiddenNameOf(createHash('sha256').update(JSON.stringify(selection.toSorted())).digest())]
}

/** A topic has another hidden name under each key. This gives it one name in all manifests: the first that came with its topic id. */
export class TopicNames {
  private readonly byId = new Map<string, string>()
  /** For the lists that have no topic ids, and for a topic that is created again. */
  private readonly byName = new Map<string, string>()

  constructor(topics: readonly Topic[] = []) {
    this.learn(topics)
  }

  unify(manifest: Manifest): Manifest {
    const { topics, formerTopics, drops, excluded, trimmed } = manifest
    this.learn([...topics, ...(formerTopics ?? []), ...(drops ?? [])])
    if (this.byName.size === 0) return manifest
    const nameOf = (name: string): string => this.byName.get(name) ?? name
    const renamed = <T extends Topic>(topic: T): T => ({ ...topic, name: this.byId.get(topic.topicId) ?? topic.name })
    return {
      ...manifest,
      topics: topics.map(renamed),
      formerTopics: formerTopics?.map(renamed),
      drops: drops?.map(renamed),
      excluded: excluded?.map(nameOf),
      trimmed: trimmed?.map(nameOf),
    }
  }

  private learn(topics: readonly Topic[]): void {
    // The topics of an old Kafka cluster all have the same, empty id.
    const identified = topics.filter((it) => it.topicId !== NO_UUID)
    for (const { name, topicId } of identified) {
      const known = this.byId.get(topicId) ?? name
      if (known !== name && (isHiddenName(known) || isHiddenName(name))) this.byName.set(name, known)
    }
    for (const { name, topicId } of identified) this.byId.getOrInsert(topicId, this.byName.get(name) ?? name)
  }
}
