// The leader epochs of deleted topics. A topic that reuses a name starts above them, because clients keep epochs by topic name: they ignore
// a leader with a lower epoch, and only a higher one makes them validate their position (KIP-320).
import { javaHashCode } from '../base/java-hash.ts'
import type { Epoch } from '../base/units.ts'
import { crc32c } from '../protocol/records/crc32c.ts'
import type { ClusterImage } from './image.ts'
import { timelineResource } from './timeline.ts'
import type { TopicImage } from './topics-image.ts'

const keyPrefix = 'odradek.deleted.epochs.'

/**
 * The names are spread over this many config values, so that a deletion writes a small record. Each value lists `hash:epoch`, oldest first.
 * Hashes keep all values together below 50 KB, since they share one znode.
 */
const shards = 64
const namesPerShardMax = 32
/** A name starts at 0 again above this, which leaves room for elections, restores and switches of sites within 31 bits. */
const firstEpochMax = 2 ** 29

export function isDeletedEpochsKey(name: string): boolean {
  return name.startsWith(keyPrefix)
}

/** The leader epoch of a new partition: above those of all remembered topics with this name, including one that is being replaced. */
export function firstEpochOf(image: ClusterImage, name: string, replaced?: TopicImage): Epoch {
  const { key, hash } = placeOf(name)
  const remembered = entriesOf(image, key).get(hash) ?? 0
  const epoch = (replaced?.partitions ?? []).reduce((max, it) => Math.max(max, (it?.leaderEpoch ?? 0) + 1), remembered)
  return epoch > firstEpochMax ? 0 : epoch
}

/** The ConfigRecords that remember topics. Pass all topics that one batch removes, because they can share a value. */
export function deletedEpochsRecords(image: ClusterImage, deleted: Iterable<TopicImage>) {
  const changed = new Map<string, Map<string, Epoch>>()
  for (const topic of deleted) {
    const { key, hash } = placeOf(topic.name)
    const entries = changed.get(key) ?? entriesOf(image, key)
    entries.delete(hash)
    changed.set(key, entries.set(hash, firstEpochOf(image, topic.name, topic)))
  }
  return Array.from(changed, ([name, entries]) => {
    const latest = [...entries].slice(-namesPerShardMax)
    const value = latest.map(([hash, epoch]) => `${hash}:${epoch}`).join()
    return { resourceType: timelineResource.type, resourceName: timelineResource.name, name, value }
  })
}

/** Two names with the same 64 bits only share their highest epoch, so the hash need not resist collisions. */
function placeOf(name: string): { readonly key: string; readonly hash: string } {
  const checksum = crc32c(Buffer.from(name))
  const hash = Buffer.alloc(8)
  hash.writeUInt32BE(checksum)
  hash.writeInt32BE(javaHashCode(name), 4)
  return { key: `${keyPrefix}${checksum % shards}`, hash: hash.toString('base64url') }
}

/** Skips malformed entries. */
function entriesOf(image: ClusterImage, key: string): Map<string, Epoch> {
  const text = image.configs.of(timelineResource.type, timelineResource.name).get(key) ?? ''
  return new Map(Array.from(text.matchAll(/([\w-]{11}):(\d{1,9})\b/g), ([, hash = '', epoch]) => [hash, Number(epoch)]))
}
