import assert from 'node:assert/strict'
import type { LogLevel } from '../../../base/ports.ts'
import { Prng } from '../../../base/prng.ts'
import type { Epoch, NodeId, Offset } from '../../../base/units.ts'
import { ClusterImage } from '../../image.ts'
import { decodeRecord, encodeRecord } from '../../record-frame.ts'
import type { MetadataRecord } from '../../record-types.ts'
import { controllerTable } from '../../../sim/fake-controllers.ts'
import { serve, type Server } from '../../../network/server/serve.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../../sim/memory-network.ts'
import { MemoryZooKeeper } from '../../../sim/zookeeper/memory/client.ts'
import { MemoryEnsemble } from '../../../sim/zookeeper/memory/ensemble.ts'
import { canonical, record } from '../znodes/fixture.test.ts'
import { recordsIn } from '../znodes/image-in-znodes.ts'
import { imageRoots, paths } from '../znodes/paths.ts'
import { RandomLog } from '../znodes/random-log.test.ts'
import { journalledIn, storedLogIn } from '../znodes/stored-log.ts'
import { ZnodeTree } from '../znodes/znode-tree.ts'
import type { ZooKeeperOperation } from '../client/zookeeper.ts'
import type { CommittedBatch, MetadataSnapshot, QuorumLeader, QuorumListener } from '../../quorum/metadata-quorum.ts'
import { metadataLogHandlers } from '../../quorum/raft-handlers.ts'
import type { FollowerPorts } from './log-follower.ts'
import { ZooKeeperObserver } from './zookeeper-observer.ts'
import { ZooKeeperQuorum } from './zookeeper-quorum.ts'

const host = '127.0.0.1'
const firstPort = 9190

/** The records that ZooKeeper has accepted, by offset. A record is noted when it is appended, before it is accepted. */
class History {
  readonly records: string[] = []
  readonly epochs: Epoch[] = []
  private readonly appended = new Map<string, string>()

  note(offset: Offset, epoch: Epoch, value: Buffer): void {
    this.appended.set(`${epoch}:${offset}`, value.toString('base64'))
  }

  accept(endOffset: Offset, epoch: Epoch): void {
    for (let offset = this.records.length; offset < endOffset; offset += 1) {
      const value = this.appended.get(`${epoch}:${offset}`)
      assert.ok(value !== undefined, `the controller of epoch ${epoch} appended the record at offset ${offset}`)
      this.records.push(value)
      this.epochs.push(epoch)
    }
  }

  check(offset: Offset, epoch: Epoch, value: Buffer): void {
    assert.equal(value.toString('base64'), this.records[offset], `the record delivered at offset ${offset} is the accepted one`)
    assert.equal(epoch, this.epochs[offset], `offset ${offset} has only one epoch`)
  }

  replayTo(end: Offset): ClusterImage {
    const image = new ClusterImage()
    for (const value of this.records.slice(0, end)) image.apply(decodeRecord(Buffer.from(value, 'base64')))
    return image
  }
}

/** Replays the log like a controller: its own records when it appends them, and other records when they are committed. */
export class Host implements QuorumListener {
  image = new ClusterImage()
  applied: Offset = 0
  committed: Offset = 0
  leading: Epoch = -1
  known: QuorumLeader | null = null
  snapshots = 0
  quorum: ZooKeeperQuorum | null = null
  private log: RandomLog
  private readonly prng: Prng
  private readonly history: History

  constructor(prng: Prng, history: History) {
    this.prng = prng
    this.history = history
    this.log = new RandomLog(prng, this.image)
  }

  onCommitted(batch: CommittedBatch): void {
    for (const [at, value] of [...batch.values].entries()) this.history.check(batch.baseOffset + at, batch.epoch, value)
    assert.equal(batch.baseOffset, this.committed, 'batches are delivered without gaps')
    this.committed = batch.lastOffset + 1
    if (batch.lastOffset < this.applied) return
    assert.equal(this.leading, -1, 'a leader has already applied every committed batch')
    for (const value of batch.values) this.image.apply(decodeRecord(value))
    this.applied = this.committed
  }

  onSnapshot(snapshot: MetadataSnapshot): void {
    assert.equal(this.leading, -1)
    this.image = new ClusterImage()
    this.snapshots += 1
    for (const values of snapshot.batches()) for (const value of values) this.image.apply(decodeRecord(value))
    this.log = new RandomLog(this.prng, this.image)
    this.applied = snapshot.endOffset
    this.committed = snapshot.endOffset
    if (this.image.inTransaction) return
    assert.deepEqual(
      canonical(this.image.toRecords()),
      canonical(this.history.replayTo(snapshot.endOffset).toRecords()),
      'the snapshot equals the replayed log',
    )
  }

  onLeader(epoch: Epoch): void {
    this.leading = epoch
    const isReplaced = (this.history.epochs.at(-1) ?? 0) > epoch
    if (!isReplaced) assert.equal(this.applied, this.history.records.length, 'a new leader has all accepted records')
  }

  onResigned(): void {
    this.leading = -1
    if (this.applied > this.committed) this.quorum?.redeliver()
  }

  onLeaderChange(leader: QuorumLeader): void {
    this.known = leader
  }

  /** Appends up to `size` records if this node is the leader. Returns the number appended. */
  write(size: number): number {
    if (this.leading < 0 || this.quorum === null) return 0
    const before = this.applied
    for (let left = size; left > 0; left -= 1) {
      const first = this.image.features.isBootstrapped
        ? this.randomRecord()
        : record('featureLevel', { name: 'metadata.version', featureLevel: 30 })
      if (first === null) continue
      if (!this.append([first])) break
    }
    return this.applied - before
  }

  /** Appends a topic and its partitions in one batch. */
  writeTopic(partitions: number): void {
    const topicId = this.prng.uuid()
    const replicas = [1, 2, 3]
    const directories = replicas.map(() => this.prng.uuid())
    const batch = [record('topic', { name: `large-${this.applied}`, topicId })]
    for (let partitionId = 0; partitionId < partitions; partitionId += 1) {
      const lists = { replicas, isr: replicas, removingReplicas: [], addingReplicas: [], directories }
      batch.push(record('partition', { partitionId, topicId, leader: 1, leaderEpoch: 0, partitionEpoch: 0, ...lists }))
    }
    this.append(batch)
  }

  private append(batch: readonly MetadataRecord[]): boolean {
    const values = batch.map(encodeRecord)
    for (const [at, value] of values.entries()) this.history.note(this.applied + at, this.leading, value)
    const last = this.quorum?.append(this.leading, values) ?? null
    if (last === null) return false
    assert.equal(last, this.applied + batch.length - 1)
    for (const each of batch) this.image.apply(each)
    this.applied += batch.length
    return true
  }

  /** Generates a record. Records in a transaction take effect only at its end, so an open transaction is ended or aborted first. */
  private randomRecord(): MetadataRecord | null {
    if (this.image.inTransaction) return this.prng.chance(0.5) ? record('endTransaction', {}) : record('abortTransaction', {})
    return this.log.next()
  }
}

export interface Member {
  readonly id: NodeId
  readonly quorum: ZooKeeperQuorum
  readonly host: Host
  readonly server: Server
  readonly client: MemoryZooKeeper | null
}

export interface ObservingBroker {
  readonly observer: ZooKeeperObserver
  readonly host: Host
  readonly client: MemoryZooKeeper | null
}

/** Controllers over an in-memory ensemble, with checks of every write that the ensemble accepts. */
export class World {
  readonly clock = new ManualClock()
  readonly prng: Prng
  readonly network: MemoryNetwork
  readonly ensemble: MemoryEnsemble
  readonly history = new History()
  readonly members = new Map<NodeId, Member>()
  readonly lines: string[] = []
  readonly owners = new Map<Epoch, bigint>()
  journals = 0
  private stored: { endOffset: Offset; epoch: Epoch } = { endOffset: 0, epoch: 0 }

  constructor(seed: number) {
    this.prng = new Prng(seed)
    this.network = new MemoryNetwork(this.clock, { latencyMs: 1 })
    this.ensemble = new MemoryEnsemble(this.clock, new Prng(seed + 1), { sessionTimeoutMs: 3000, latencyMs: 4 })
    this.ensemble.onCommit = (session, operations) => this.checkCommit(session, operations)
  }

  private checkCommit(session: bigint, operations: readonly ZooKeeperOperation[]): void {
    for (const operation of operations) {
      if (operation.op === 'delete' || operation.op === 'check') continue
      const text = operation.data.toString()
      if (operation.path === paths.controllerEpoch && operation.op === 'set') {
        assert.equal(Number(text), (Math.max(0, ...this.owners.keys()) || 0) + 1, 'controller epochs increase by one (ZK-1)')
        this.owners.set(Number(text), session)
      }
      if (operation.path === paths.log && operation.op === 'set') this.checkAppend(session, text)
    }
  }

  private checkAppend(session: bigint, text: string): void {
    const { endOffset, epoch, journal } = storedLogIn(text)
    assert.equal(session, this.owners.get(Math.max(...this.owners.keys())), 'only the owner of the newest epoch writes')
    assert.ok(
      endOffset >= this.stored.endOffset && epoch >= this.stored.epoch,
      `offset ${endOffset} in epoch ${epoch} is not behind ${JSON.stringify(this.stored)}`,
    )
    if (journal > 0) this.journals += 1
    if (endOffset > this.stored.endOffset) this.history.accept(endOffset, epoch)
    this.stored = { endOffset, epoch }
  }

  async start(id: NodeId, onForeign: (error: Error) => void = (error) => assert.fail(error.message)): Promise<Member> {
    const ports = this.ports(id)
    const held: { client: MemoryZooKeeper | null } = { client: null }
    const quorum = new ZooKeeperQuorum(ports, {
      nodeId: id,
      clusterId: 'the-cluster',
      listenerName: 'CONTROLLER',
      endpoint: { host, port: firstPort + id },
      fetchTimeoutMs: 700,
      checksReachability: true,
      holdsPartitions: () => false,
      open: () => (held.client = new MemoryZooKeeper(this.ensemble)),
      onForeign,
    })
    const listener = new Host(new Prng(this.prng.uint32()), this.history)
    listener.quorum = quorum
    const at = { host, port: firstPort + id, listenerName: 'CONTROLLER', listenerKind: 'controller' as const }
    const server = await serve(ports, at, controllerTable(metadataLogHandlers(quorum)))
    const member: Member = {
      id,
      quorum,
      host: listener,
      server,
      get client() {
        return held.client
      },
    }
    this.members.set(id, member)
    await quorum.start(listener)
    return member
  }

  private ports(id: NodeId): FollowerPorts {
    const prng = new Prng(this.prng.uint32())
    const entropy = { uint32: () => prng.uint32(), uuid: () => prng.uuid() }
    const log = {
      write: (level: LogLevel, event: string, text: string) =>
        void this.lines.push(`${this.clock.mono()} ${id} ${level} ${event}: ${text}`),
    }
    return { clock: this.clock, entropy, network: this.network.from(`node ${id}`), log }
  }

  async observe(id: NodeId): Promise<ObservingBroker> {
    const held: { client: MemoryZooKeeper | null } = { client: null }
    const observer = new ZooKeeperObserver(this.ports(id), {
      nodeId: id,
      clusterId: 'the-cluster',
      listenerName: 'CONTROLLER',
      open: () => (held.client = new MemoryZooKeeper(this.ensemble)),
      connectionTimeoutMs: 5_000,
      controllers: () =>
        [...this.members.keys()].map((member) => ({ id: member, isFenced: false, endpoint: { host, port: firstPort + member } })),
    })
    const listener = new Host(new Prng(this.prng.uint32()), this.history)
    const started = observer.start(listener)
    await this.run(20)
    await started
    return {
      observer,
      host: listener,
      get client() {
        return held.client
      },
    }
  }

  kill(id: NodeId): void {
    const member = this.members.get(id)
    if (member === undefined) return
    this.members.delete(id)
    member.client?.die()
    member.quorum.abandon()
    this.network.kill(host, firstPort + id)
  }

  /** The port of a running member refuses these members. Returns a function that ends the refusals. */
  reject(id: NodeId, from: readonly NodeId[]): () => void {
    const places = from.map((it) => `node ${it}`)
    return this.network.reject(places, firstPort + id)
  }

  /** The members that consider themselves the leader. A replaced one may still be among them. */
  leaders(): readonly Member[] {
    return [...this.members.values()].filter((it) => it.host.leading >= 0 && it.quorum.leads(it.host.leading))
  }

  async run(ms: number): Promise<void> {
    await this.clock.advance(ms)
  }

  async until(what: string, is: () => boolean, limitMs = 60_000): Promise<void> {
    for (let waited = 0; waited < limitMs; waited += 20) {
      if (is()) return
      await this.run(20)
    }
    assert.fail(`timed out after ${limitMs} ms waiting for ${what}:\n${this.lines.slice(-30).join('\n')}`)
  }

  isCaughtUp(): boolean {
    const [leader, ...more] = this.leaders()
    if (leader === undefined || more.length > 0 || leader.host.committed !== leader.host.applied) return false
    return [...this.members.values()].every((it) => it.host.committed === leader.host.committed)
  }

  /** Whether the host has all committed records, and the leader has no uncommitted ones. */
  isHostCaughtUp({ committed }: Host): boolean {
    const [leader] = this.leaders()
    return leader !== undefined && leader.host.committed === leader.host.applied && committed === leader.host.committed
  }

  /** Checks that the znodes, with the journal applied, equal the replayed committed log. */
  checkZnodes(): void {
    const all = new Map(this.ensemble.texts())
    const stored = storedLogIn(all.get(paths.log) ?? '')
    const tree = new ZnodeTree([...all].filter(([path]) => imageRoots.some((root) => path === root || path.startsWith(`${root}/`))))
    for (let at = 0; at < stored.journal; at += 1) {
      const path = `${paths.journal}/${String(at).padStart(10, '0')}`
      tree.applyChanges(journalledIn(path, all.get(path) ?? ''))
    }
    const replayed = this.history.replayTo(stored.endOffset)
    if (!replayed.inTransaction) assert.deepEqual(canonical(imageOf(recordsIn(tree)).toRecords()), canonical(replayed.toRecords()))
  }
}

function imageOf(records: Iterable<MetadataRecord>): ClusterImage {
  const image = new ClusterImage()
  for (const each of records) image.apply(each)
  return image
}
