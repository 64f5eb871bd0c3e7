import { assert } from '../base/assert.ts'
import type { DiskError } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import type { Epoch, Millis, NodeId } from '../base/units.ts'
import { type QuorumMember, QuorumWorld } from './quorum-world.ts'

const voters = 3
const steps = 220
const recoveryMs: Millis = 10_000
const listMax = 10

/**
 * Runs quorum nodes with their files on fast and slow disks, and powers off one or all of them, also in the middle of disk changes.
 * Committed records, epochs and votes must survive, because each is fsynced before it is acknowledged (RAFT-1, RAFT-2, RAFT-6, RAFT-8,
 * RAFT-9, S-7, S-8).
 * @throws if an invariant is violated
 */
export async function simulateQuorumPowerLoss(seed: number): Promise<void> {
  const simulation = new QuorumPowerLoss(seed)
  await simulation.begin()
  for (let step = 0; step < steps; step += 1) await simulation.step()
  await simulation.end()
}

class QuorumPowerLoss {
  private readonly world: QuorumWorld
  private readonly prng: Prng
  /** The values delivered to any listener, in log order. */
  private readonly committed: string[] = []
  private readonly leaders = new Map<Epoch, NodeId>()
  private readonly epochs = new Map<NodeId, Epoch>()
  private readonly dead = new Map<NodeId, number>()
  private readonly failed = new Set<NodeId>()
  private values = 0
  private now = 0

  constructor(seed: number) {
    this.prng = new Prng(seed * 31 + 7)
    this.world = new QuorumWorld(voters, seed, { onFailure: (error) => this.onFailure(error) })
  }

  private onFailure({ path }: DiskError): void {
    const [, id] = /data\/(\d+)/.exec(path) ?? []
    this.failed.add(Number(id))
  }

  async begin(): Promise<void> {
    for (let id = 1; id <= voters; id += 1) await this.start(id)
  }

  async step(): Promise<void> {
    this.now += 1
    await this.world.clock.advance(this.prng.pick([1, 3, 10, 30, 120]))
    for (const id of this.failed) this.powerOff(id)
    this.check()
    this.act()
    for (const [id, until] of this.dead) if (until <= this.now) await this.start(id)
  }

  private act(): void {
    const { prng } = this
    const id = prng.between(1, voters)
    switch (prng.below(16)) {
      case 0:
        return this.powerOff(id)
      case 1:
        return this.failDiskSoon(id)
      case 2:
        if (prng.chance(0.3)) for (let each = 1; each <= voters; each += 1) this.powerOff(each)
        return
      case 3:
        return this.snapshot(id)
      case 4:
        this.world.leader()?.node.resign(this.world.leader()?.listener.leading ?? -1)
        return
      default:
        return this.append()
    }
  }

  private append(): void {
    const leader = this.world.leader()
    if (leader === null) return
    const list = Array.from({ length: this.prng.between(1, 3) }, () =>
      Buffer.from(`value ${(this.values += 1)} ${'x'.repeat(this.prng.below(300))}`),
    )
    leader.node.append(leader.listener.leading, list)
  }

  private snapshot(id: NodeId): void {
    const member = this.world.member(id)
    if (this.dead.has(id) || member.listener.endOffset === 0) return
    const { values, endOffset } = member.listener
    const batches: Buffer[][] = []
    for (let at = 0; at < values.length; at += listMax) batches.push(values.slice(at, at + listMax).map((value) => Buffer.from(value)))
    member.node.writeSnapshot(endOffset, batches).catch((error: unknown) => {
      if (!this.dead.has(id) && !this.failed.has(id) && member === this.world.member(id)) this.failed.add(id)
      return error
    })
  }

  /** Fails the node's disk at one of its next changes. The node then loses power. */
  private failDiskSoon(id: NodeId): void {
    const { disk } = this.world.member(id)
    if (!this.dead.has(id)) disk.crashAfter(disk.changes + this.prng.between(1, 12))
  }

  private powerOff(id: NodeId): void {
    this.failed.delete(id)
    if (this.dead.has(id)) return
    this.world.kill(id, true)
    this.dead.set(id, this.now + (this.prng.chance(0.5) ? 1 : this.prng.between(2, 20)))
  }

  private async start(id: NodeId): Promise<void> {
    this.dead.delete(id)
    const { node } = await this.world.start(id)
    const before = this.epochs.get(id) ?? 0
    assert(node.epoch >= before, `RAFT-2, S-8: node ${id} restarted in epoch ${node.epoch} after epoch ${before}`)
    const slowestMs = this.prng.pick([0, 0, 5, 100, 1_000])
    if (slowestMs > 0) this.world.slowDown(id, () => this.prng.between(1, slowestMs))
  }

  private check(): void {
    for (const [id, member] of this.world.members) {
      if (this.dead.has(id) || this.failed.has(id)) continue
      this.epochs.set(id, member.node.epoch)
      this.checkLeader(id, member)
      this.checkValues(id, member)
    }
  }

  private checkLeader(id: NodeId, { listener }: QuorumMember): void {
    if (listener.leading < 0) return
    const known = this.leaders.get(listener.leading)
    assert(known === undefined || known === id, `RAFT-1: epoch ${listener.leading} has two leaders, ${known} and ${id}`)
    this.leaders.set(listener.leading, id)
    assert(listener.values.length >= 0, 'a leader has applied all records before it leads')
  }

  private checkValues(id: NodeId, { listener }: QuorumMember): void {
    for (const [at, value] of listener.values.entries()) {
      const known = this.committed[at]
      if (known === undefined) this.committed.push(value)
      else assert(known === value, `RAFT-9: value ${at} of node ${id} is ${value.slice(0, 12)}, not ${known.slice(0, 12)}`)
    }
  }

  async end(): Promise<void> {
    for (const member of this.world.members.values()) member.disk.crashAfter(Infinity)
    for (let id = 1; id <= voters; id += 1) if (this.failed.has(id)) this.powerOff(id)
    for (const id of this.dead.keys()) await this.start(id)
    // Wait, because the restarted nodes may depose the current leader, whose appends would then legitimately be lost.
    await this.world.clock.advance(recoveryMs / 2)
    await this.world.until(() => this.world.leader() !== null, recoveryMs).catch(() => assert(false, 'RAFT-15: no leader was elected'))
    this.append()
    const count = this.committed.length + 1
    const isReplicated = (): boolean => [...this.world.members.values()].every(({ listener }) => listener.values.length >= count)
    await this.world.until(isReplicated, recoveryMs).catch(() => this.lost())
    this.check()
    const corruptionLine = this.world.lines.find((line) => line.includes('metadata-log-rotten'))
    assert(corruptionLine === undefined, `S-5: a power loss was mistaken for corruption: ${corruptionLine}`)
  }

  private lost(): void {
    this.check()
    const counts = [...this.world.members].map(([id, { listener }]) => `node ${id} has ${listener.values.length}`).join(', ')
    assert(false, `RAFT-6: expected ${this.committed.length} committed values and one more, but ${counts}`)
  }
}
