import type { Epoch, NodeId } from '../../base/units.ts'
import type { IsrAnswer, PartitionEffect } from '../../replication/partition-replica.ts'

export interface Registration {
  readonly brokerEpoch: number
  readonly fenced: boolean
}

/** The metadata at one point in time. */
export interface Image {
  readonly leader: NodeId
  readonly leaderEpoch: Epoch
  readonly partitionEpoch: Epoch
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly brokers: ReadonlyMap<NodeId, Registration>
}

export type Proposal = Extract<PartitionEffect, { readonly type: 'proposeIsr' }>

/**
 * The controller of the simulated partition. Each change adds an image to `history`; brokers apply images in order, with independent
 * delays.
 */
export interface PartitionController {
  readonly history: readonly Image[]
  readonly image: Image
  readonly replicas: readonly NodeId[]
  /** Registers a new incarnation of a broker and returns its epoch. `lossy` means that the broker lost records. */
  register(id: NodeId, lossy: boolean): number
  fence(id: NodeId): void
  /** Has no effect if the broker epoch is stale. */
  unfence(id: NodeId, brokerEpoch: number): void
  /** Moves leadership to another ISR member. */
  move(to: NodeId): void
  alterPartition(from: NodeId, brokerEpoch: number, proposal: Proposal): IsrAnswer
}
