import { assert } from '../base/assert.ts'
import type { Epoch, NodeId, Offset } from '../base/units.ts'
import { type Entry, mixHash, type SimulatedNode } from './raft-simulated-node.ts'

/** Checks the invariants RAFT-1 to RAFT-16 with a global view of all nodes. Each assertion names its invariant. */
export class Oracle {
  readonly committed: Entry[] = []
  /** hashes[n] is the hash of the first n committed entries. */
  private readonly hashes: number[] = [0]
  private readonly leaders = new Map<Epoch, NodeId>()
  private readonly votes = new Map<string, NodeId>()
  /** By epoch and offset: the entry's value and the previous entry's epoch. All logs must agree on both (RAFT-5). */
  private readonly appended = new Map<string, { readonly value: number; readonly before: Epoch }>()
  private readonly voters: () => readonly SimulatedNode[]
  elections = 0

  constructor(voters: () => readonly SimulatedNode[]) {
    this.voters = voters
  }

  private get majority(): number {
    return Math.floor(this.voters().length / 2) + 1
  }

  onLeader(node: SimulatedNode, epoch: Epoch): void {
    const other = this.leaders.get(epoch)
    assert(other === undefined || other === node.id, `RAFT-1: epoch ${epoch} has two leaders, ${other} and ${node.id}`)
    if (other === undefined) this.elections += 1
    this.leaders.set(epoch, node.id)
    const offset = this.lastCommittedBefore(epoch)
    const complete = node.written.start.offset > offset || node.written.at(offset)?.epoch === this.committed[offset]?.epoch
    assert(complete, `RAFT-6: leader ${node.id} of epoch ${epoch} lacks committed offset ${offset}`)
  }

  /** A paused candidate may win an epoch that is long past, so it need not have the commits of later epochs. */
  private lastCommittedBefore(epoch: Epoch): Offset {
    let offset = this.committed.length - 1
    while (offset >= 0 && (this.committed[offset]?.epoch ?? 0) >= epoch) offset -= 1
    return offset
  }

  onVote(node: NodeId, epoch: Epoch, candidate: NodeId): void {
    const key = `${node}@${epoch}`
    const other = this.votes.get(key)
    assert(other === undefined || other === candidate, `RAFT-3: ${node} voted for ${other} and ${candidate} in epoch ${epoch}`)
    this.votes.set(key, candidate)
  }

  onEpochSent(node: SimulatedNode, epoch: Epoch): void {
    assert(epoch >= node.highestSentEpoch, `RAFT-2: ${node.name} sent epoch ${epoch} after ${node.highestSentEpoch}`)
    node.highestSentEpoch = epoch
  }

  onAppend(node: SimulatedNode, offset: Offset, entry: Entry): void {
    const key = `${entry.epoch}:${offset}`
    const before = node.written.epochBefore(offset)
    const appended = this.appended.get(key)
    if (appended === undefined) this.appended.set(key, { value: entry.value, before })
    else assert(appended.value === entry.value && appended.before === before, `RAFT-5: ${node.name} has a conflicting entry at ${key}`)
  }

  onTruncate(node: SimulatedNode, endOffset: Offset): void {
    assert(node.machine?.role !== 'leader', `RAFT-4: leader ${node.id} truncates its log`)
    for (let offset = endOffset; offset < Math.min(node.written.endOffset, this.committed.length); offset += 1) {
      const lost = node.written.at(offset)?.epoch === this.committed[offset]?.epoch
      assert(!lost, `RAFT-12: ${node.name} truncates committed offset ${offset}`)
    }
  }

  onSnapshotInstalled(node: SimulatedNode, offset: Offset, hash: number): void {
    assert(node.machine?.role !== 'leader', `RAFT-10: leader ${node.id} loads a snapshot`)
    assert(this.hashes[offset] === hash, `RAFT-10: the snapshot at ${offset} is not the state at ${offset}`)
  }

  onHighWatermark(node: SimulatedNode, offset: Offset): void {
    assert(offset >= node.applied.offset, `RAFT-7: the high watermark of ${node.name} falls to ${offset}`)
    for (let at = node.applied.offset; at < offset; at += 1) this.apply(node, at)
    if (node.machine?.role === 'leader') this.checkDurable(node, offset)
  }

  private apply(node: SimulatedNode, offset: Offset): void {
    const entry = node.written.at(offset)
    assert(entry !== undefined, `${node.name} lacks offset ${offset}, which is below its high watermark`)
    const expected = this.committed[offset]
    if (expected === undefined) this.extend(offset, entry)
    else
      assert(
        expected.epoch === entry.epoch && expected.value === entry.value,
        `RAFT-9: ${node.name} commits a conflicting entry at ${offset}`,
      )
    const hash = mixHash(mixHash(node.applied.hash, entry.epoch), entry.value)
    node.applied = { offset: offset + 1, hash }
    assert(this.hashes[offset + 1] === hash, `RAFT-9: the state of ${node.name} differs after offset ${offset}`)
  }

  private extend(offset: Offset, entry: Entry): void {
    assert(offset === this.committed.length, `offset ${offset} is committed before those below it`)
    const before = this.committed.at(-1)?.epoch ?? 0
    assert(entry.epoch >= before, `RAFT-16: a record of epoch ${entry.epoch} is applied after one of ${before}`)
    this.committed.push(entry)
    this.hashes.push(mixHash(mixHash(this.hashes.at(-1) ?? 0, entry.epoch), entry.value))
  }

  private checkDurable(leader: SimulatedNode, offset: Offset): void {
    const epoch = leader.written.epochBefore(offset)
    const holders = this.voters().filter((voter) => {
      const { durable, loss } = voter
      // This voter acknowledged the records before it lost them, and does not vote until it has recovered them.
      if (loss !== null && loss.endOffset >= offset) return true
      return durable.start.offset >= offset || (durable.endOffset >= offset && durable.epochBefore(offset) === epoch)
    })
    assert(holders.length >= this.majority, `RAFT-8: high watermark ${offset} is durable on only ${holders.length} voters`)
  }

  /** After recovery, every node must have applied exactly the committed entries. */
  checkConverged(nodes: readonly SimulatedNode[]): void {
    for (const node of nodes) {
      const { written, applied } = node
      assert(applied.offset === this.committed.length, `${node.name} has applied ${applied.offset} of ${this.committed.length}`)
      assert(
        written.start.offset === 0 || written.snapshots[0]?.id.offset === written.start.offset,
        `RAFT-10: no snapshot at the start of ${node.name}`,
      )
      for (let at = written.start.offset; at < applied.offset; at += 1) {
        assert(written.at(at)?.value === this.committed[at]?.value, `RAFT-9: ${node.name} differs at ${at}`)
      }
    }
  }
}
