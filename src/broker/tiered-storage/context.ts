import { type ObjectStore, uploadMaxMs } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import type { TieredStorageConfigs } from '../../config/tiered-storage-configs.ts'
import type { Slots } from '../../base/concurrency/slots.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { HostedPartition, OnDiskError } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { ClockSteps } from './clock-steps.ts'
import type { BucketOwner } from './ownership/bucket-owner.ts'
import type { PartitionListing } from './partition-listing.ts'
import type { RemoteArrivals } from './remote-arrivals.ts'
import type { RemoteDamage } from './remote-damage.ts'
import type { UploadThrottle } from './upload-throttle.ts'

export interface TieringTiming {
  /** Longer than the three writes of an upload, with a margin for the store's clock. */
  readonly orphanGraceMs: Millis
  /** A leader lists its whole folder this often, to find orphans and missing objects. */
  readonly fullListingIntervalMs: Millis
}

export const defaultTiming: TieringTiming = { orphanGraceMs: 6 * uploadMaxMs, fullListingIntervalMs: 6 * 3_600_000 }

export class TieringCounters {
  copyBytes = 0
  copyRequests = 0
  copyErrors = 0
  deleteRequests = 0
  deleteErrors = 0
  damagedSegments = 0
}

/** The state that the tiered partitions of one broker share. */
export interface TieringContext {
  readonly ports: BrokerContext['ports']
  /** Has only this cluster's history. */
  readonly store: ObjectStore
  readonly replicas: Pick<HostedPartitions, 'image' | 'resumeLeader'>
  readonly retention: BrokerContext['retention']
  readonly clockSteps: ClockSteps
  readonly timing: TieringTiming
  readonly owner: BucketOwner
  readonly counters: TieringCounters
  readonly uploads: UploadThrottle
  /** Limits the partitions that list or delete at once. */
  readonly maintenance: Slots
  /** Limits the local segments that are compared with the store at once. */
  readonly comparisons: Slots
  /** Limits the remote segments that are scrubbed at once. */
  readonly scrubs: Slots
  /** The earliest start of another routine scrub, by the broker's byte rate. */
  nextScrubAt: Millis
  settings(): TieredStorageConfigs
  hasLease(): boolean
  warn(partition: HostedPartition, problem: string): void
  readonly onDiskError: OnDiskError
}

/** The state that the jobs of one partition share. Jobs check the two flags again after each wait. */
export interface TieredReplica {
  readonly context: TieringContext
  readonly hosted: HostedPartition
  readonly listing: PartitionListing
  readonly damage: RemoteDamage
  readonly arrivals: RemoteArrivals
  /** The replica is a ready leader or an in-sync follower, so it may mark and replace damaged segments. */
  readonly mayRepair: boolean
  /** The replica is online, and still tiered into this folder. */
  readonly isActive: boolean
  /** The replica leads with a valid lease, has listed the whole folder in this leader epoch, and may write to it. */
  readonly isReadyLeader: boolean
}
