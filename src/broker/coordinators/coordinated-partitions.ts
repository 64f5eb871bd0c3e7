import type { Clock } from '../../base/ports.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { RetentionLimits } from '../retention/agreed-limits.ts'
import type { RetentionAgreement } from '../retention/retention-agreement.ts'
import type { CoordinatedPartition } from './coordinated-partition.ts'
import type { Standbys } from './standbys.ts'

interface Entry<Coordinated> {
  readonly hosted: HostedPartition
  readonly coordinated: Coordinated
}

/** The partitions of one coordinator's topic that this broker leads or is loading, like the map in Kafka's CoordinatorRuntime. */
export class CoordinatedPartitions<Command, Rec, Reply> {
  private readonly topic: string
  private readonly clock: Clock
  private readonly create: (hosted: HostedPartition) => CoordinatedPartition<Command, Rec, Reply>
  private readonly standbys: Standbys<Command, Rec, Reply> | undefined
  /** By partition index. */
  private readonly entries = new Map<number, Entry<CoordinatedPartition<Command, Rec, Reply>>>()
  private readonly touched = new Set<HostedPartition>()
  private updateScheduled = false
  private stopped = false

  constructor(
    topic: string,
    clock: Clock,
    create: (hosted: HostedPartition) => CoordinatedPartition<Command, Rec, Reply>,
    standbys?: Standbys<Command, Rec, Reply>,
  ) {
    this.topic = topic
    this.clock = clock
    this.create = create
    this.standbys = standbys
  }

  get size(): number {
    return this.entries.size
  }

  get(partition: number): CoordinatedPartition<Command, Rec, Reply> | undefined {
    return this.entries.get(partition)?.coordinated
  }

  /** Also true if the load starts at the end of this event-loop iteration. */
  isLoading(partition: number): boolean {
    const coordinated = this.get(partition)
    if (coordinated?.isActive === true) return false
    return coordinated?.isLoading === true || [...this.touched].some((it) => it.partition === partition && it.isLeader)
  }

  /** The local replica of a coordinated partition. */
  replicaOf(partition: number): HostedPartition | undefined {
    return this.entries.get(partition)?.hosted
  }

  all(): CoordinatedPartition<Command, Rec, Reply>[] {
    return [...this.entries.values()].map((it) => it.coordinated)
  }

  /** Submits a command that needs no response to every loaded partition. */
  broadcast(command: Command): void {
    for (const coordinated of this.all()) if (coordinated.isActive) coordinated.submitInternal(command)
  }

  /** Submits a command that deletes by time to every loaded partition, with the limits that its replicas agree on. */
  async expire(
    retention: Pick<RetentionAgreement, 'limitsOf'>,
    commandOf: (agreed: RetentionLimits) => Command | Promise<Command>,
  ): Promise<void> {
    const expireIn = async ({ hosted, coordinated }: Entry<CoordinatedPartition<Command, Rec, Reply>>): Promise<void> => {
      const agreed = await retention.limitsOf(hosted)
      if (agreed === null || !coordinated.isActive) return
      // This broker's clock dates the entries. While it is behind, the others' clocks would expire new ones.
      const command = await commandOf({ ...agreed, now: Math.min(agreed.now, this.clock.wall()) })
      if (coordinated.isActive) coordinated.submitInternal(command)
    }
    await Promise.all(Array.from(this.entries.values(), expireIn))
  }

  /** Called when a replica of an internal topic changes its role, epoch or high watermark. Handled at the end of the event-loop iteration. */
  onTouched(partition: HostedPartition): void {
    if (partition.topic !== this.topic || this.stopped) return
    this.touched.add(partition)
    if (this.updateScheduled) return
    this.updateScheduled = true
    this.clock.endOfIteration(() => this.updateTouched())
  }

  /** Fails pending commands with NOT_COORDINATOR. */
  stop(): void {
    this.stopped = true
    this.standbys?.stop()
    for (const coordinated of this.all()) coordinated.stop()
    this.entries.clear()
  }

  private updateTouched(): void {
    this.updateScheduled = false
    const touched = [...this.touched]
    this.touched.clear()
    for (const partition of touched) this.update(partition)
  }

  private update(hosted: HostedPartition): void {
    this.standbys?.onTouched(hosted)
    const coordinated = this.coordinatedFor(hosted)
    if (coordinated === undefined) return
    coordinated.update()
    if (coordinated.isIdle) this.entries.delete(hosted.partition)
  }

  /** If the topic was deleted and re-created, the old entry is stopped when this broker becomes leader of the new partition. */
  private coordinatedFor(hosted: HostedPartition): CoordinatedPartition<Command, Rec, Reply> | undefined {
    const known = this.entries.get(hosted.partition)
    if (known?.hosted === hosted) return known.coordinated
    if (!hosted.isLeader || this.stopped) return undefined
    known?.coordinated.stop()
    const coordinated = this.create(hosted)
    this.entries.set(hosted.partition, { hosted, coordinated })
    return coordinated
  }
}
