import type { Clock } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { CommittedBatch, MetadataSnapshot } from '../../quorum/metadata-quorum.ts'
import type { GroupCoordinator } from '../coordinators/group-coordinator.ts'
import type { Gate } from '../gate.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import type { BrokerLifecycle } from './lifecycle.ts'
import { type IntakeOptions, MetadataIntake } from './metadata-intake.ts'
import type { MetadataView } from './metadata-view.ts'

export interface MetadataFollowers {
  readonly replicas: ReplicaManager
  readonly groups: GroupCoordinator
  /** Opened when the partitions of this broker have been taken up. */
  readonly gate: Gate
}

/** What the quorum has agreed on reaches the view first, and then all on this broker that act on it. */
export class MetadataFollowing {
  private readonly view: MetadataView
  private readonly lifecycle: BrokerLifecycle
  private readonly subscribers: () => MetadataFollowers
  private readonly intake: MetadataIntake
  private hosting: 'not yet' | 'starting' | 'started' = 'not yet'

  constructor(clock: Clock, view: MetadataView, lifecycle: BrokerLifecycle, subscribers: () => MetadataFollowers, options: IntakeOptions) {
    this.view = view
    this.lifecycle = lifecycle
    this.subscribers = subscribers
    this.intake = new MetadataIntake(clock, (batch, records) => this.apply(batch.lastOffset, records), options)
  }

  /** Up to where this broker acts as the metadata says; -1 until it has taken up its partitions. */
  get actedOnOffset(): Offset {
    return this.hosting === 'started' ? this.view.appliedOffset : -1
  }

  onCommitted(batch: CommittedBatch): void {
    this.intake.take(batch)
  }

  onSnapshot(snapshot: MetadataSnapshot): void {
    const { view, lifecycle } = this
    const { replicas, groups } = this.subscribers()
    this.intake.clear()
    const namesBefore = [...view.image.topics.names()]
    view.replaceWith(snapshot)
    groups.onMetadataReplaced(namesBefore)
    if (this.hosting !== 'not yet') replicas.hosted.resync()
    this.hostIfCaughtUp()
    lifecycle.onMetadataApplied(false)
  }

  /** Once the metadata holds this broker's own registration, what it says of its partitions is new enough to act on. */
  hostIfCaughtUp(): void {
    const { view, lifecycle } = this
    if (this.hosting !== 'not yet' || lifecycle.brokerEpoch < 0 || view.appliedOffset < lifecycle.brokerEpoch) return
    this.hosting = 'starting'
    void this.startHosting()
  }

  stop(): void {
    this.intake.clear()
  }

  private apply(lastOffset: Offset, records: readonly MetadataRecord[]): void {
    const { view, lifecycle } = this
    const { replicas, groups } = this.subscribers()
    const changes = view.apply(lastOffset, records)
    if (this.hosting !== 'not yet') {
      replicas.hosted.apply(changes)
      for (const id of changes.brokers.keys()) replicas.fetchers.onBrokerChanged(id)
    }
    groups.onMetadata(changes)
    this.hostIfCaughtUp()
    lifecycle.onMetadataApplied([...changes.brokers.values()].some(({ after }) => after?.inControlledShutdown === true))
  }

  private async startHosting(): Promise<void> {
    const { replicas, gate } = this.subscribers()
    await replicas.start()
    this.hosting = 'started'
    gate.open()
    this.lifecycle.onMetadataApplied(false)
  }
}
