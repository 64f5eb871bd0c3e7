import type { Millis } from '../../../base/units.ts'
import { changedPartitions, type ClusterChanges } from '../../../metadata/changes.ts'
import type { WorkaroundContext } from '../client-workaround.ts'

/** When the leaders of each topic last changed, by this broker's monotonic clock. */
export class LeaderChanges {
  private readonly context: WorkaroundContext
  private readonly byTopic = new Map<string, Millis>()
  private snapshotAt: Millis = -Infinity

  constructor(context: WorkaroundContext) {
    this.context = context
  }

  /** `changes` is null after a snapshot, which may have changed any leader. */
  onMetadata(changes: ClusterChanges | null): void {
    const now = this.context.ports.clock.mono()
    if (changes === null) {
      this.snapshotAt = now
      return
    }
    for (const { name } of changes.topicsDeleted.values()) this.byTopic.delete(name)
    for (const { topic, before, after } of changedPartitions(changes))
      if (before !== undefined && before.leader !== after.leader) this.byTopic.set(topic.name, now)
  }

  /** -Infinity if no leader has changed. */
  changedAt(topic: string): Millis {
    return Math.max(this.snapshotAt, this.byTopic.get(topic) ?? -Infinity)
  }
}
