import type { Clock } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { type Millis, type Offset, partitionName, type Uuid } from '../../base/units.ts'
import type { GroupView } from '../../coordinators/groups/group-state-machine.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { ClientFinding } from '../../protocol/client-findings.ts'
import { waitAtMost } from '../../base/concurrency/bounded-waits.ts'
import { findingPartitionsMax } from '../client-state/recent-findings.ts'
import type { EndOffsets } from './end-offsets.ts'
import { commitsOf } from './group-topics.ts'

/** A slow leader must not make this broker look unresponsive to `health`. */
const waitMsMax: Millis = 500
/** A result is reused for this long per committed offset: 5 s for 100,000. The console asks every few seconds. */
const reuseMsPerOffset = 0.05
/** A broker reports at most this many groups. */
const groupsMax = 20

export interface OffsetsBeyondEndDeps {
  readonly clock: Clock
  readonly view: { readonly image: ClusterImage }
  readonly endOffsets: Pick<EndOffsets, 'read'>
  /** The groups that this broker coordinates. */
  groups(): readonly GroupView[]
}

/** Finds the groups that will skip records, because a log has lost the records up to their committed offset. */
export class OffsetsBeyondEnd {
  private readonly deps: OffsetsBeyondEndDeps
  private latest: readonly ClientFinding[] = []
  private reusableUntil: Millis = -Infinity
  private searching: Promise<void> | null = null

  constructor(deps: OffsetsBeyondEndDeps) {
    this.deps = deps
  }

  /** Returns the previous result if the search takes too long. */
  async findings(): Promise<readonly ClientFinding[]> {
    const { clock } = this.deps
    if (clock.mono() < this.reusableUntil) return this.latest
    this.searching ??= this.search().finally(() => (this.searching = null))
    await waitAtMost(clock, waitMsMax, this.searching)
    return this.latest
  }

  private async search(): Promise<void> {
    const { clock, endOffsets } = this.deps
    let offsets = 0
    const highest = new Map<Uuid, Map<number, Offset>>()
    await this.eachCommit((_groupId, { id }, partition, offset) => {
      offsets += 1
      const ofTopic = highest.get(id) ?? new Map<number, Offset>()
      highest.set(id, ofTopic.set(partition, Math.max(offset, ofTopic.get(partition) ?? 0)))
    })
    const endOf = await endOffsets.read(new Map([...highest].map(([id, ofTopic]) => [id, new Set(ofTopic.keys())])))
    const byGroup = new Map<string, string[]>()
    await this.eachCommit((groupId, { id, name }, partition, offset) => {
      // A higher offset was committed after the end offset was requested.
      const isBeyond = offset > (endOf(id, partition) ?? Infinity) && offset <= (highest.get(id)?.get(partition) ?? 0)
      if (isBeyond && (byGroup.has(groupId) || byGroup.size < groupsMax))
        byGroup.getOrInsert(groupId, []).push(partitionName(name, partition))
    })
    this.latest = [...byGroup].map(([subject, all]) => ({
      kind: 'offset-beyond-log-end',
      subject,
      partitions: all.slice(0, findingPartitionsMax),
    }))
    this.reusableUntil = clock.mono() + Math.floor(offsets * reuseMsPerOffset)
  }

  private async eachCommit(
    visit: (groupId: string, topic: { readonly id: Uuid; readonly name: string }, partition: number, offset: Offset) => void,
  ): Promise<void> {
    const slices = new TimeSlices(this.deps.clock)
    for (const view of this.deps.groups()) {
      for (const { topic, commits } of commitsOf(view, this.deps.view.image))
        for (const [partition, offset] of commits) visit(view.group.groupId, topic, partition, offset)
      if (slices.isOver) await slices.next()
    }
  }
}
