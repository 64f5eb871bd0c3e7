import { assert } from '../base/assert.ts'
import { type Epoch, NO_UUID, type NodeId, type Offset } from '../base/units.ts'
import type { VotersRecord } from '../metadata/raft/voter-set-history.ts'
import type { ReplicaKey, VoterSet } from '../metadata/raft/voters.ts'
import { type Directory, type Entry, mixHash, type SimulatedNode, type Snapshot } from './raft-simulated-node.ts'

/** Checks the invariants RAFT-1 to RAFT-17 with a global view of all nodes. Each assertion names its invariant. */
export class Oracle {
  readonly committed: Entry[] = []
  /** hashes[n] is the hash of the first n committed entries. */
  private readonly hashes: number[] = [0]
  private readonly leaders = new Map<Epoch, NodeId>()
  private readonly votes = new Map<string, NodeId>()
  /** By epoch and offset: the entry's value and the previous entry's epoch. All logs must agree on both (RAFT-5). */
  private readonly appended = new Map<string, { readonly value: number; readonly before: Epoch }>()
  /** Every vote that was written, including those that a crash lost before they were sent. */
  private readonly writtenVotes = new Set<string>()
  /** Ordered by id, which starts at 1. */
  private readonly nodes: readonly SimulatedNode[]
  /** The last committed VotersRecord. */
  committedVoters: VotersRecord | null = null
  elections = 0

  constructor(nodes: readonly SimulatedNode[]) {
    this.nodes = nodes
  }

  /** A static voter stands for the current directory of its node. */
  replicaName({ id, directoryId }: ReplicaKey): string {
    return `${id}/${directoryId === NO_UUID ? this.nodes[id - 1]?.directoryId : directoryId}`
  }

  private directoryOf({ id, directoryId }: ReplicaKey): Directory {
    const node = this.nodes[id - 1]
    assert(node !== undefined, `node ${id} exists`)
    return node.formerDirectories.get(directoryId) ?? node
  }

  onLeader(node: SimulatedNode, epoch: Epoch): void {
    const other = this.leaders.get(epoch)
    assert(other === undefined || other === node.id, `RAFT-1: epoch ${epoch} has two leaders, ${other} and ${node.id}`)
    if (other === undefined) this.elections += 1
    this.leaders.set(epoch, node.id)
    const offset = this.lastCommittedBefore(epoch)
    const complete = node.written.start.offset > offset || node.written.at(offset)?.epoch === this.committed[offset]?.epoch
    assert(complete, `RAFT-6: leader ${node.id} of epoch ${epoch} lacks committed offset ${offset}`)
    const { voters } = votersOf(node)
    const votes = voters.filter((voter) => this.writtenVotes.has(`${this.replicaName(voter)}@${epoch}>${node.id}`))
    assert(2 * votes.length > voters.length, `RAFT-17: only ${votes.length} directories of its voter set elected ${node.name}`)
  }

  /** A paused candidate may win an epoch that is long past, so it need not have the commits of later epochs. */
  private lastCommittedBefore(epoch: Epoch): Offset {
    let offset = this.committed.length - 1
    while (offset >= 0 && (this.committed[offset]?.epoch ?? 0) >= epoch) offset -= 1
    return offset
  }

  onVoteWritten(node: SimulatedNode, epoch: Epoch, candidate: NodeId): void {
    this.writtenVotes.add(`${this.replicaName(node.key)}@${epoch}>${candidate}`)
  }

  /** Called before the leader appends the VotersRecord. */
  onVoterChange(leader: SimulatedNode, epoch: Epoch, next: VoterSet): void {
    const previousOffset = leader.votersRecords().at(-1)?.offset ?? -1
    assert(previousOffset < leader.applied.offset, `RAFT-11: ${leader.name} changes the voters before the previous change is committed`)
    assert(
      leader.written.epochBefore(leader.applied.offset) === epoch,
      `RAFT-11: ${leader.name} changes the voters before it has committed a record in its epoch`,
    )
    const names = [...votersOf(leader).voters, ...next.voters].map((voter) => this.replicaName(voter))
    const changed = names.filter((name) => names.indexOf(name) === names.lastIndexOf(name))
    assert(changed.length <= 1, `RAFT-11: ${leader.name} changes several voters at once: ${changed.join(', ')}`)
  }

  checkVoters(node: SimulatedNode): void {
    assert(node.machine?.voters === node.voters, `RAFT-11: the voter set of ${node.name} is not the last one in its log`)
  }

  onVote(node: SimulatedNode, epoch: Epoch, candidate: NodeId): void {
    const key = `${this.replicaName(node.key)}@${epoch}`
    const other = this.votes.get(key)
    assert(other === undefined || other === candidate, `RAFT-3: ${node.name} voted for ${other} and ${candidate} in epoch ${epoch}`)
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

  onSnapshotInstalled(node: SimulatedNode, { id: { offset }, hash, voters }: Snapshot): void {
    const expected = this.committed.slice(0, offset).findLast((entry) => entry.voters !== undefined)?.voters ?? null
    assert(voters === expected, `RAFT-10: the snapshot at ${offset} has the voters of another offset`)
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
    if (entry.voters !== undefined) this.committedVoters = { offset, voters: entry.voters }
    this.hashes.push(mixHash(mixHash(this.hashes.at(-1) ?? 0, entry.epoch), entry.value))
  }

  private checkDurable(leader: SimulatedNode, offset: Offset): void {
    const epoch = leader.written.epochBefore(offset)
    const { voters } = votersOf(leader)
    const holders = voters.filter((voter) => {
      const { durable, loss } = this.directoryOf(voter)
      // This voter acknowledged the records before it lost them, and does not vote until it has recovered them.
      if (loss !== null && loss.endOffset >= offset) return true
      return durable.start.offset >= offset || (durable.endOffset >= offset && durable.epochBefore(offset) === epoch)
    })
    assert(2 * holders.length > voters.length, `RAFT-8: high watermark ${offset} is durable on only ${holders.length} voters`)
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

export function votersOf(leader: SimulatedNode): VoterSet {
  const { voters } = leader
  assert(voters !== null, `${leader.name} knows the voters`)
  return voters
}
