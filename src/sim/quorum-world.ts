import type { Entropy, LogLevel, Ports } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { SimulatedProcess } from '../base/simulated-process.ts'
import { type Millis, type NodeId, NO_UUID, type Offset } from '../base/units.ts'
import { KRAFT_VERSION } from '../metadata/supported-features.ts'
import type { CommittedBatch, MetadataSnapshot, QuorumEndpoint, QuorumLeader, QuorumListener } from '../metadata/quorum/metadata-quorum.ts'
import { raftHandlers } from '../metadata/quorum/raft-handlers.ts'
import { RaftNode } from '../metadata/quorum/raft-node.ts'
import type { RaftNodeOptions } from '../metadata/quorum/raft-node-options.ts'
import { voterHandlers } from '../metadata/quorum/voter-handlers.ts'
import { apiVersionsHandler } from '../network/server/api-versions.ts'
import { type HandlerTable, handlerTable } from '../network/server/handlers.ts'
import { serve, type Server } from '../network/server/serve.ts'
import { ManualClock } from './manual-clock.ts'
import { MemoryDisk } from './memory-disk.ts'
import { MemoryNetwork } from './memory-network.ts'

/** A quorum listener that records the committed values and the leader changes. */
export class RecordingListener implements QuorumListener {
  /** Values by offset; a snapshot's are numbered from 0. */
  values: string[] = []
  endOffset: Offset = 0
  snapshots = 0
  leading = -1
  leaders: QuorumLeader[] = []
  /** Called when leadership begins, from within the listener. */
  onLeading: (epoch: number) => void = () => {}

  onCommitted(batch: CommittedBatch): void {
    if (batch.baseOffset !== this.endOffset) throw new Error(`offset ${batch.baseOffset} comes after ${this.endOffset - 1}`)
    this.values.push(...Array.from(batch.values, (value) => value.toString()))
    this.endOffset = batch.lastOffset + 1
  }

  onSnapshot(snapshot: MetadataSnapshot): void {
    this.values = [...snapshot.batches()].flat().map((value) => value.toString())
    this.endOffset = snapshot.endOffset
    this.snapshots += 1
  }

  onLeader(epoch: number): void {
    this.leading = epoch
    this.onLeading(epoch)
  }

  onResigned(): void {
    this.leading = -1
  }

  onLeaderChange(leader: QuorumLeader): void {
    this.leaders.push(leader)
  }
}

export interface QuorumMember {
  readonly id: NodeId
  readonly disk: MemoryDisk
  readonly process: SimulatedProcess
  node: RaftNode
  listener: RecordingListener
  server: Server | null
}

const host = '127.0.0.1'
const firstPort = 9190

/** Raft nodes with their listeners on one simulated network, each with its own disk. */
export class QuorumWorld {
  readonly clock = new ManualClock()
  readonly network: MemoryNetwork
  readonly members = new Map<NodeId, QuorumMember>()
  readonly lines: string[] = []
  private readonly voters: readonly { readonly id: NodeId; readonly host: string; readonly port: number }[]
  private readonly prng: Prng
  private readonly options: Partial<RaftNodeOptions>

  constructor(voters: number, seed: number, options: Partial<RaftNodeOptions> = {}) {
    this.network = new MemoryNetwork(this.clock, { latencyMs: 1 })
    this.prng = new Prng(seed)
    this.options = options
    this.voters = Array.from({ length: voters }, (_unused, at) => ({ id: at + 1, host, port: firstPort + at + 1 }))
  }

  /** Starts a voter, or an observer if the id is above those of the voters. A restarted node keeps its disk. */
  async start(
    id: NodeId,
    options: Partial<RaftNodeOptions> = {},
    disk = this.members.get(id)?.disk ?? new MemoryDisk(),
  ): Promise<QuorumMember> {
    disk.completion = () => Promise.resolve()
    const process = new SimulatedProcess(this)
    const member: QuorumMember = {
      id,
      disk,
      process,
      node: this.createNode(id, process.ports(this.ports(disk)), options),
      listener: new RecordingListener(),
      server: null,
    }
    this.members.set(id, member)
    if (this.isVoter(id) || typeof options.directory === 'string') {
      const at = { ...this.addressOf(id), ...options.endpoints?.[0], listenerName: 'CONTROLLER', listenerKind: 'controller' as const }
      const features = { supportedFeatures: [{ name: KRAFT_VERSION, minVersion: 0, maxVersion: 1 }] }
      const apiVersions = apiVersionsHandler(
        'controller',
        () => table,
        () => features,
      )
      const table: HandlerTable = handlerTable({ ...raftHandlers(member.node), ...voterHandlers(member.node), apiVersions })
      member.server = await serve(process.ports(this.ports(disk)), at, table)
    }
    await member.node.start(member.listener)
    return member
  }

  addressOf(id: NodeId): QuorumEndpoint {
    return { host, port: firstPort + id }
  }

  private createNode(id: NodeId, ports: Ports, options: Partial<RaftNodeOptions>): RaftNode {
    return new RaftNode(ports, {
      nodeId: id,
      clusterId: 'the-cluster',
      directoryId: NO_UUID,
      voters: this.voters,
      directory: this.isVoter(id) ? `/data/${id}` : null,
      listenerName: 'CONTROLLER',
      ...this.options,
      ...options,
    })
  }

  private isVoter(id: NodeId): boolean {
    return id <= this.voters.length
  }

  ports(disk: MemoryDisk): Ports {
    const prng = new Prng(this.prng.uint32())
    const entropy: Entropy = { uint32: () => prng.uint32(), uuid: () => prng.uuid() }
    const log = { write: (level: LogLevel, event: string, message: string) => void this.lines.push(`${level} ${event}: ${message}`) }
    return { clock: this.clock, entropy, disk, network: this.network, log }
  }

  member(id: NodeId): QuorumMember {
    const found = this.members.get(id)
    if (found === undefined) throw new RangeError(`no member ${id}`)
    return found
  }

  /** The running member that is the active leader, if any. */
  leader(): QuorumMember | null {
    return [...this.members.values()].find((member) => member.listener.leading >= 0 && member.server !== null) ?? null
  }

  /** Like kill -9: the node loses its memory, connections and listener. With `power`, it also loses unflushed data. */
  kill(id: NodeId, power = false): void {
    const member = this.member(id)
    member.server = null
    member.listener.leading = -1
    if (power) member.disk.crash(this.prng)
    else member.disk.kill()
    this.network.kill(host, firstPort + id)
    member.node.abandon()
  }

  /** Until the node restarts, its asynchronous disk calls take `delayMs()`, and an fsync takes effect only when it completes. */
  slowDown(id: NodeId, delayMs: () => Millis): void {
    const member = this.member(id)
    member.disk.syncsLate = true
    member.disk.completion = () => new Promise((resolve) => void this.clock.after(delayMs(), () => member.server !== null && resolve()))
  }

  freeze(id: NodeId): void {
    this.network.freeze(host, firstPort + id)
  }

  thaw(id: NodeId): void {
    this.network.thaw(host, firstPort + id)
  }

  async stop(id: NodeId): Promise<void> {
    const member = this.member(id)
    let done = false
    const stopping = member.node.stop().then(() => (done = true))
    await this.until(() => done, 5_000)
    await stopping
    await this.closeServer(member)
  }

  private async closeServer(member: QuorumMember): Promise<void> {
    let closed = false
    void member.server?.close({ graceMs: 0 }).then(() => (closed = true))
    await this.until(() => closed, 5_000)
    member.server = null
  }

  /** Advances time until `done` returns true. Returns the elapsed time. */
  until(done: () => boolean, limitMs: Millis): Promise<Millis> {
    return this.clock.until(done, limitMs, () => this.describe())
  }

  describe(): string {
    const members = [...this.members.values()].map((member) => `${member.id}: ${member.node.describe()}`)
    return [...this.lines.slice(-30), ...members].join('\n')
  }
}
