import { assert } from '../../../base/assert.ts'
import { DiskError } from '../../../base/ports.ts'
import type { NodeId } from '../../../base/units.ts'
import type { PartitionLog } from '../../../log/partition-log.ts'
import type { RemoteLog } from '../../../log/remote/remote-log.ts'
import type { EndTransactionMarker } from '../../../protocol/records/control-batches.ts'
import type { HostedPartition, PartitionDeps } from '../hosted-partition.ts'

/** A replica's two tiers, and its state for tiered storage. Every replica has one, because a topic can lose its tiering. */
export class TieredReplica {
  /** Null unless the topic is tiered. */
  remote: RemoteLog | null = null
  /** The followers that this leader has recently sent to remote storage. */
  rebuildingFollowers: Set<NodeId> | null = null
  /** This broker was elected uncleanly. The replica acts as if it had no leader until tiered storage has compared it with the bucket. */
  awaitsBucket = false
  private readonly hosted: HostedPartition
  private readonly deps: PartitionDeps

  constructor(hosted: HostedPartition, deps: PartitionDeps) {
    this.hosted = hosted
    this.deps = deps
  }

  get log(): PartitionLog {
    return this.hosted.log
  }

  onRemoteProgress(): void {
    this.deps.wakeFetches(this.hosted)
  }

  maybeDropRemoteRecords(): void {
    if (this.log.config.isTieringSwitchedOff === true) this.dropRemoteRecords()
  }

  /** After tiering was switched off, the log starts with its first local record. */
  dropRemoteRecords(): void {
    const { logStartOffset, localLogStartOffset } = this.log
    if (logStartOffset === localLogStartOffset) return
    try {
      this.hosted.moveLogStart(localLogStartOffset)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.deps.onDiskError(this.hosted, error)
    }
  }

  /** Ends a transaction that the comparison with the bucket has left open. @throws DiskError, with nothing changed */
  appendLostMarker(marker: EndTransactionMarker): void {
    assert(this.awaitsBucket, `this broker is not about to lead ${this.hosted.name}`)
    this.hosted.appendMarkerBeforeLeading(marker)
  }
}
