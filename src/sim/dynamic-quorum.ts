// A dynamic quorum of bare Raft nodes, for tests.
import assert from 'node:assert/strict'
import { Prng } from '../base/prng.ts'
import type { NodeId, Uuid } from '../base/units.ts'
import { bootstrapSnapshotName, encodeBootstrapSnapshot } from '../metadata/quorum/bootstrap-snapshot.ts'
import type { RaftNodeOptions } from '../metadata/quorum/raft-node-options.ts'
import { Peer } from '../network/client/peer.ts'
import { type Api, apis } from '../protocol/apis.ts'
import { errorName } from '../protocol/errors.ts'
import type { Draft, Message, Schema } from '../protocol/schema.ts'
import { MemoryDisk } from './memory-disk.ts'
import { type QuorumMember, QuorumWorld } from './quorum-world.ts'

export const directory = '/data/__cluster_metadata-0'
export const bootstrapCheckpoint = `${directory}/${bootstrapSnapshotName}`
export const limitMs = 10_000

/** Controllers 1 to 4 are bootstrap servers. `staticVoters` of them are also in `controller.quorum.voters`. */
export class Quorum {
  readonly world: QuorumWorld
  private readonly random = new Prng(7)
  private readonly directoryIds = new Map<NodeId, Uuid>()

  constructor(staticVoters = 0) {
    this.world = new QuorumWorld(staticVoters, 1)
  }

  keyOf(id: NodeId) {
    const directoryId = this.directoryIds.get(id) ?? this.random.uuid()
    this.directoryIds.set(id, directoryId)
    return { id, directoryId }
  }

  endpointsOf(id: NodeId) {
    return [{ name: 'CONTROLLER', ...this.world.addressOf(id) }]
  }

  /** The controller listens at its first endpoint, and nothing listens at the advertised one. */
  wronglyAdvertised(id: NodeId): Partial<RaftNodeOptions> {
    return { endpoints: [{ name: 'BOUND', ...this.world.addressOf(id) }, ...this.endpointsOf(id + 20)] }
  }

  storedPorts(): string {
    const listeners = this.world.leader()?.node.describeQuorum()?.listeners?.values() ?? []
    return [...listeners].flatMap((all) => all.map(({ port }) => port - this.world.addressOf(0).port)).join()
  }

  start(id: NodeId, options: Partial<RaftNodeOptions> = {}, disk?: MemoryDisk): Promise<QuorumMember> {
    const bootstrapServers = [1, 2, 3, 4].map((it) => this.world.addressOf(it))
    const own = { directory: '/data', directoryId: this.keyOf(id).directoryId, endpoints: this.endpointsOf(id) }
    return this.world.start(id, { ...own, bootstrapServers, ...options }, disk)
  }

  /** Formats the controllers as `--initial-controllers` does, and starts them. */
  create(...ids: NodeId[]): Promise<void> {
    return this.createWith({}, ...ids)
  }

  async createWith(options: Partial<RaftNodeOptions>, ...ids: NodeId[]): Promise<void> {
    const voters = ids.map((id) => ({ ...this.keyOf(id), endpoint: { name: 'CONTROLLER', ...this.world.addressOf(id) } }))
    for (const id of ids) {
      const disk = new MemoryDisk()
      disk.makeDirectory(directory)
      disk.replaceSmallSync(bootstrapCheckpoint, encodeBootstrapSnapshot(voters, 0))
      await this.start(id, options, disk)
    }
  }

  /** Starts a stopped controller with a new disk. */
  replaceDisk(id: NodeId, options: Partial<RaftNodeOptions> = {}): Promise<QuorumMember> {
    this.directoryIds.delete(id)
    return this.start(id, options, new MemoryDisk())
  }

  /** Starts a stopped controller with a new disk that is formatted with `--standalone`. */
  foundAgain(id: NodeId, options: Partial<RaftNodeOptions> = {}): Promise<void> {
    this.directoryIds.delete(id)
    return this.createWith(options, id)
  }

  async leader(): Promise<QuorumMember> {
    await this.world.until(() => this.world.leader() !== null, limitMs)
    return this.world.leader() ?? assert.fail('no leader')
  }

  /** Commits a value, and waits until these nodes have it. */
  async commit(value: string, ...ids: NodeId[]): Promise<void> {
    const { node, listener } = await this.leader()
    node.append(listener.leading, [Buffer.from(value)])
    await this.world.until(() => ids.every((id) => this.world.member(id).listener.values.includes(value)), limitMs)
  }

  async snapshot({ node, listener }: QuorumMember): Promise<void> {
    await this.finish(node.writeSnapshot(listener.endOffset, [listener.values.map((it) => Buffer.from(it))]))
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    const done = work.finally(() => (isDone = true))
    await this.world.until(() => isDone, limitMs)
    return done
  }

  async send<Q extends Schema, A extends Schema>(api: Api<Q, A>, body: Draft<Q>): Promise<Message<A>> {
    const peer = new Peer(this.world.ports(new MemoryDisk()), { ...this.world.addressOf((await this.leader()).id), clientId: 'admin' })
    return this.finish(peer.request(api, api.versionMax, body, { timeoutMs: limitMs })).finally(() => peer.close())
  }

  async add(id: NodeId, changes: Partial<Draft<typeof apis.addRaftVoter.request>> = {}): Promise<string> {
    const voter = { voterId: id, voterDirectoryId: this.keyOf(id).directoryId, listeners: this.endpointsOf(id) }
    return errorName((await this.send(apis.addRaftVoter, { clusterId: null, timeoutMs: 3_000, ...voter, ...changes })).errorCode)
  }

  async remove({ id, directoryId }: { id: NodeId; directoryId: Uuid }): Promise<string> {
    return errorName((await this.send(apis.removeRaftVoter, { clusterId: null, voterId: id, voterDirectoryId: directoryId })).errorCode)
  }

  hasVoters(...ids: NodeId[]): boolean {
    const voters = this.world.leader()?.node.describeQuorum()?.voters ?? []
    return (
      voters.length === ids.length && voters.every(({ id, directoryId }) => ids.includes(id) && this.keyOf(id).directoryId === directoryId)
    )
  }
}
