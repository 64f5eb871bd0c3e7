import { assert } from '../../../base/assert.ts'
import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { isInIsrOrElr, type PartitionImage, targetReplicas } from '../../../metadata/partition-image.ts'
import { type AutomaticMove, isOngoing, type MoveKind } from '../../../metadata/repair-state.ts'
import { partitionChange } from '../partitions/partition-change.ts'
import type { PartitionKey } from '../partitions/partition-index.ts'
import { reassignedTo } from '../partitions/reassignments.ts'
import { changeContext, type ControllerState, hostIn, type RecordBatch } from '../state.ts'

export interface Replacement {
  readonly kind: MoveKind
  readonly partition: PartitionImage
  /** `NO_NODE` adds a replica. */
  readonly from: NodeId
  readonly to: NodeId
}

/** The controller's own reassignments during one round. Every record that an automatic move writes for a partition comes from here. */
export class Moves {
  /** By the partition's state at the start of the round. */
  readonly ongoing = new Map<PartitionImage, AutomaticMove>()
  readonly started: Replacement[] = []
  /** The moves that have completed since the previous round. */
  readonly completed: AutomaticMove[] = []
  private readonly changed = new Set<PartitionImage>()
  private readonly state: ControllerState
  private readonly out: RecordBatch

  constructor(state: ControllerState, stored: readonly AutomaticMove[], out: RecordBatch) {
    this.state = state
    this.out = out
    for (const move of stored) {
      const partition = state.image.partition(move.topicId, move.partition)
      if (partition === undefined) continue
      if (isOngoing(move, partition)) this.ongoing.set(partition, move)
      else if (hasCompleted(move, partition)) this.completed.push(move)
    }
  }

  /** A decision must not change a partition twice. */
  isChanged(partition: PartitionImage): boolean {
    return this.changed.has(partition)
  }

  start(replacement: Replacement): void {
    this.replace(replacement)
    this.started.push(replacement)
  }

  /** Drops an incomplete copy, and keeps the replica that it was to replace. Returns false if that would put two replicas on one host. */
  cancel(partition: PartitionImage, kind: MoveKind, copy: NodeId): boolean {
    if (kind === 'grow') {
      this.replace({ kind, partition, from: copy, to: NO_NODE })
      return true
    }
    const hosts = targetReplicas(partition).flatMap((id) => (id === copy ? [] : hostIn(this.state, id)))
    const possible = partition.removingReplicas.filter((id) => !hosts.includes(hostIn(this.state, id)))
    const original = possible.find((id) => partition.isr.includes(id)) ?? possible[0]
    if (original !== undefined) this.replace({ kind, partition, from: copy, to: original })
    return original !== undefined
  }

  private replace({ kind, partition, from, to }: Replacement): void {
    const { topicId } = partition
    const topic = this.state.image.topics.byId(topicId)
    assert(topic !== undefined && partition.leader >= 0 && !this.isChanged(partition), 'a move changes an online partition once')
    const replaced = [...targetReplicas(partition), NO_NODE].map((id) => (id === from ? to : id))
    const target = reassignedTo(
      partition,
      replaced.filter((id) => id !== NO_NODE),
    )
    const draft = partitionChange(partition, target, changeContext(this.state, topic, partition))
    if (draft !== null) this.out.add('partitionChange', draft)
    this.changed.add(partition)
    const { adding, removing } = target
    if (adding.length === 0) this.ongoing.delete(partition)
    else this.ongoing.set(partition, { kind, topicId, partition: partition.partition, adding, removing })
  }
}

function hasCompleted({ kind, adding, removing }: AutomaticMove, { replicas }: PartitionImage): boolean {
  return kind === 'grow' ? adding.every((id) => replicas.includes(id)) : !removing.some((id) => replicas.includes(id))
}

/** The new replicas that do not have all acknowledged records yet. */
export function incompleteCopies(partition: PartitionImage): readonly NodeId[] {
  return partition.addingReplicas.filter((id) => !isInIsrOrElr(partition, id))
}

export function keyOf({ topicId, partition }: PartitionKey): string {
  return `${topicId}:${partition}`
}
