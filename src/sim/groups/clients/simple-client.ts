import { type PartitionKey, partitionKey, splitKey } from '../shadow.ts'
import type { Link } from './link.ts'
import { type MemberDeps, nonMember } from './member.ts'
import { OffsetsClient } from './offsets-client.ts'

/**
 * Stores offsets in a group without joining it: it commits without a generation, fetches, and occasionally deletes. A group with members
 * rejects its commits.
 */
export class SimpleClient {
  readonly groupId: string
  readonly link: Link
  private readonly deps: MemberDeps
  private readonly offsets: OffsetsClient

  constructor(groupId: string, link: Link, deps: MemberDeps) {
    this.groupId = groupId
    this.link = link
    this.deps = deps
    this.offsets = new OffsetsClient(groupId, link, deps)
  }

  start(): void {
    this.actSometimes()
  }

  private actSometimes(): void {
    const { options, scheduler } = this.deps
    this.link.after(scheduler.between(0.5, 1.5) * options.commitEveryMs, () => {
      if (!this.deps.isQuiet) this.act()
      this.actSometimes()
    })
  }

  private act(): void {
    const { random } = this.deps.scheduler
    const keys = this.some()
    if (keys.length === 0) return
    if (random.chance(0.5))
      return this.offsets.fetch(
        keys,
        nonMember,
        () => false,
        () => {},
      )
    if (random.chance(0.04)) return this.deleteOffsets(keys)
    if (random.chance(0.02)) return this.deleteGroup()
    this.offsets.commit(keys, nonMember, () => {})
  }

  private some(): PartitionKey[] {
    const { random } = this.deps.scheduler
    const keys: PartitionKey[] = []
    for (const { id, partitionCount } of this.deps.topics.current.values())
      for (let partition = 0; partition < partitionCount; partition += 1) if (random.chance(0.4)) keys.push(partitionKey(id, partition))
    return keys
  }

  private deleteOffsets(keys: readonly PartitionKey[]): void {
    const names = keys.map((key) => this.deps.topics.byName(key))
    const topics = names.map((key) => {
      const { topic, partition } = splitKey(key)
      return { name: topic, partitions: [{ partitionIndex: partition }] }
    })
    this.deps.scheduler.trace(`${this.link.actor.name} deletes offsets of ${this.groupId}: [${names.join(' ')}]`)
    this.link.call({ api: 'offsetDelete', version: 0, request: { groupId: this.groupId, topics } }, () => {})
  }

  private deleteGroup(): void {
    this.deps.scheduler.trace(`${this.link.actor.name} deletes ${this.groupId}`)
    this.link.call({ api: 'deleteGroups', version: 2, request: { groupsNames: [this.groupId] } }, () => {})
  }
}
