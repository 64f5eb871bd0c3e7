import { NO_NODE, type NodeId, type Uuid } from '../../../base/units.ts'
import { isInMaintenance } from '../../../metadata/maintenance.ts'
import { type PartitionImage, targetReplicas } from '../../../metadata/partition-image.ts'
import type { DiskSpace, Topology } from '../balancer/placement-rules.ts'
import { defaultWaveLimits, Wave } from '../balancer/wave.ts'
import { type ControllerState, hostIn } from '../state.ts'
import { usableBrokers } from '../topics/placement.ts'
import type { Cancellations } from './cancellations.ts'
import type { MissingBrokers } from './missing-brokers.ts'
import { incompleteCopies, type Moves, type Replacement } from './moves.ts'
import type { RepairSettings } from './repair-settings.ts'
import type { StorageReports } from './storage-reports.ts'

/** Moves that wait for a leader or for min ISR are outside the wave, but all must fit into one config value. */
const storedMovesMax = defaultWaveLimits.movesMax + 100
/** After this many refusals the wave is as good as full, and a round stops looking for targets. */
const deferredMax = 1000

export interface RoundInput {
  readonly state: ControllerState
  readonly settings: RepairSettings
  readonly missing: MissingBrokers
  readonly reports: StorageReports
  readonly cancellations: Cancellations
  readonly moves: Moves
}

/** A broker's load once all reassignments have completed. */
interface Load {
  readonly partitions: Set<PartitionImage>
  readonly byTopic: Map<Uuid, number>
  preferredLeaders: number
  bytes: number
}

/** The cluster as one round of planning sees it, including the moves that the round has started. Building it visits every replica. */
export class Round {
  /** The moves that had to wait for a later wave. */
  private deferred = 0
  readonly input: RoundInput
  readonly topology: Topology
  /** The brokers that may get replicas if they have the space. */
  readonly targets: readonly NodeId[]
  private readonly loads = new Map<NodeId, Load>()
  /** The bytes that the reports do not include yet, by host, because its brokers may share a disk. */
  private readonly incomingBytes = new Map<NodeId, number>()
  private readonly wave: Wave

  constructor(input: RoundInput) {
    const { state, reports, moves } = input
    const { image } = state
    const hosts = new Map([...image.brokers.all()].map(({ id }) => [id, hostIn(state, id)]))
    this.input = input
    this.topology = { hostOf: (id) => hosts.get(id) ?? id, rackOf: (id) => image.brokers.byId(id)?.rack }
    this.targets = usableBrokers(image.brokers.all())
      .filter(({ id, fenced }) => !fenced && !isInMaintenance(image, id) && !state.fitness.isExcluded(id))
      .map((it) => it.id)
      .filter((id) => reports.directoriesOf(id).length > 0)
    for (const topic of image.topics.all()) for (const partition of topic.partitions) if (partition !== undefined) this.add(partition)
    const copying = [...moves.ongoing.keys()].filter((it) => it.leader >= 0)
    this.wave = new Wave(copying.map((it) => ({ source: it.leader, targets: incompleteCopies(it), bytes: this.sizeOf(it) })))
  }

  get isWaveFull(): boolean {
    return this.deferred >= deferredMax
  }

  loadOf(id: NodeId): Load {
    const load = this.loads.getOrInsertComputed(id, () => ({ partitions: new Set(), byTopic: new Map(), preferredLeaders: 0, bytes: 0 }))
    return load
  }

  replicasOn(id: NodeId): number {
    return this.loadOf(id).partitions.size
  }

  topicReplicasOn(id: NodeId, { topicId }: PartitionImage): number {
    return this.loadOf(id).byTopic.get(topicId) ?? 0
  }

  /** Orders the targets for a replica of the partition, the emptiest first. */
  compareLoads(a: NodeId, b: NodeId, partition: PartitionImage): number {
    return this.replicasOn(a) - this.replicasOn(b) || this.topicReplicasOn(a, partition) - this.topicReplicasOn(b, partition)
  }

  sizeOf(partition: PartitionImage): number {
    return partition.isr.reduce((most, id) => Math.max(most, this.input.reports.replicaOn(id, partition)?.bytes ?? 0), 0)
  }

  /** The broker chooses the directory of a new replica, so `fits` must hold for each that it may choose. */
  hasSpace(id: NodeId, fits: (space: DiskSpace) => boolean): boolean {
    const incoming = this.incomingBytes.get(this.topology.hostOf(id)) ?? 0
    const directories = this.input.reports.directoriesOf(id).filter((it) => it.takesReplicas)
    return directories.length > 0 && directories.every(({ totalBytes, freeBytes }) => fits({ totalBytes, freeBytes: freeBytes - incoming }))
  }

  canCopy(partition: PartitionImage, to: NodeId): boolean {
    const { state, cancellations } = this.input
    return (
      !partition.replicas.includes(to) && !state.fitness.links.isBroken(to, partition.leader) && !cancellations.hasFailed(partition, to)
    )
  }

  /** Returns false if the move must wait for a later wave. */
  maybeStart(replacement: Replacement): boolean {
    const { partition, from, to } = replacement
    const { moves } = this.input
    const bytes = this.sizeOf(partition)
    const canStore = moves.ongoing.size < storedMovesMax || moves.ongoing.has(partition)
    if (!canStore || !this.wave.admit({ source: partition.leader, targets: [to], bytes })) {
      this.deferred += 1
      return false
    }
    moves.start(replacement)
    const isPreferred = partition.replicas[0] === from
    if (from !== NO_NODE) this.count(from, partition, bytes, isPreferred, -1)
    this.count(to, partition, bytes, isPreferred, 1)
    this.expect(to, bytes)
    return true
  }

  private add(partition: PartitionImage): void {
    const { state, reports } = this.input
    const bytes = this.sizeOf(partition)
    for (const id of targetReplicas(partition)) {
      this.count(id, partition, bytes, partition.replicas[0] === id, 1)
      const reported = reports.replicaOn(id, partition)
      if (reported?.isInSync !== true && state.image.brokers.isActive(id)) this.expect(id, bytes - (reported?.bytes ?? 0))
    }
  }

  private count(id: NodeId, partition: PartitionImage, bytes: number, isPreferred: boolean, change: 1 | -1): void {
    const load = this.loadOf(id)
    if (change > 0) load.partitions.add(partition)
    else load.partitions.delete(partition)
    load.byTopic.set(partition.topicId, (load.byTopic.get(partition.topicId) ?? 0) + change)
    load.bytes += change * bytes
    if (isPreferred) load.preferredLeaders += change
  }

  private expect(id: NodeId, bytes: number): void {
    if (bytes <= 0) return
    const host = this.topology.hostOf(id)
    this.incomingBytes.set(host, (this.incomingBytes.get(host) ?? 0) + bytes)
  }
}
