import type { GroupRecord } from '../records/group-record.ts'
import type { KeptOffsetKey } from '../records/kept-offset.ts'
import type { OffsetStore } from './offset-store.ts'

export function offsetTombstone(groupId: string, topic: string, partition: number): GroupRecord {
  return { type: 'offsetCommit', key: { group: groupId, topic, partition }, value: null }
}

export function keptTombstone(key: KeptOffsetKey): GroupRecord {
  return { type: 'keptOffset', key, value: null }
}

/** Tombstones for all offsets of the group, including the pending and kept ones, so that no commit or restore brings them back. */
export function* offsetTombstonesOf(store: OffsetStore, groupId: string): Generator<GroupRecord> {
  for (const { key } of store.kept.ofGroup(groupId)) yield keptTombstone(key)
  for (const [topic, offsets] of store.topicsOf(groupId)) {
    for (const partition of offsets.partitions()) yield offsetTombstone(groupId, topic, partition)
  }
  for (const topic of store.transactional.topics(groupId)) {
    for (const [partition] of store.transactional.ofTopic(groupId, topic)) {
      if (!store.has(groupId, topic, partition)) yield offsetTombstone(groupId, topic, partition)
    }
  }
}
