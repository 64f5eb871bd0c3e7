import type { Uuid } from '../../../base/units.ts'
import type { KeptOffsetKey, KeptOffsetValue } from '../records/kept-offset.ts'

export interface KeptOffset {
  readonly key: KeptOffsetKey
  readonly value: KeptOffsetValue
}

/** The offsets of deleted topics and of topics that are being restored, built by replay. They can outlive their group. */
export class KeptOffsets {
  private readonly byGroup = new Map<string, Map<string, KeptOffset>>()

  replay(key: KeptOffsetKey, value: KeptOffsetValue | null): void {
    const offsets = this.byGroup.get(key.groupId) ?? new Map<string, KeptOffset>()
    if (value === null) offsets.delete(keyOf(key.topicId, key.partition))
    else offsets.set(keyOf(key.topicId, key.partition), { key, value })
    if (offsets.size === 0) this.byGroup.delete(key.groupId)
    else this.byGroup.set(key.groupId, offsets)
  }

  get(groupId: string, topicId: Uuid, partition: number): KeptOffsetValue | undefined {
    return this.byGroup.get(groupId)?.get(keyOf(topicId, partition))?.value
  }

  groupIds(): Iterable<string> {
    return this.byGroup.keys()
  }

  ofGroup(groupId: string): Iterable<KeptOffset> {
    return this.byGroup.get(groupId)?.values() ?? []
  }

  *all(): Generator<KeptOffset> {
    for (const offsets of this.byGroup.values()) yield* offsets.values()
  }
}

function keyOf(topicId: Uuid, partition: number): string {
  return `${topicId}${partition}`
}
