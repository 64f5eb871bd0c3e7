import type { Log } from '../../base/ports.ts'
import { NO_OFFSET, type Offset } from '../../base/units.ts'
import { version } from '../../base/version.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { conflictRemedy, lossCheckKey } from '../../metadata/quorum-recovery.ts'
import { type TimelinePosition, positionOf, verify } from '../../metadata/timeline.ts'
import { timelinePositionField, storedPositionField } from '../../protocol/timeline-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import { PositionFile } from './position-file.ts'
import { RegistrationMarker } from './registration-marker.ts'

/** Remembers the metadata that this broker has acted on, and checks that other metadata continues it (decision 0106). */
export class TimelineCheck {
  private readonly log: Log
  private readonly view: MetadataView
  private readonly files: readonly PositionFile[]
  private readonly markers: readonly RegistrationMarker[]
  private readonly acceptsLoss: boolean
  private position: TimelinePosition | null = null
  /** The positions of the other log directories, until the next `store`. One that was unmounted for a while can have another timeline. */
  private others: readonly TimelinePosition[] = []
  /** The broker may have acted on metadata after its position: Kafka or an older release has run on these directories since. */
  private isPositionOutdated = false

  constructor({ ports, config, view, directories }: Pick<BrokerContext, 'ports' | 'config' | 'view' | 'directories'>) {
    this.log = ports.log
    this.view = view
    this.files = directories.map((it) => new PositionFile(ports, it))
    this.markers = directories.map((it) => new RegistrationMarker(ports, it))
    this.acceptsLoss = !config.metadataLossCheckEnable
  }

  /** Reads the latest stored position. Call it when the logs are open. */
  load(previousBrokerEpoch: Offset): void {
    const stored = this.files.flatMap((it) => it.read() ?? [])
    this.position = stored.sort((a, b) => b.generation - a.generation || b.offset - a.offset)[0] ?? null
    this.others = stored.slice(1)
    this.isPositionOutdated = previousBrokerEpoch > Math.max(this.position?.offset ?? NO_OFFSET, ...this.markers.map((it) => it.read()))
  }

  /** Call it before the shutdown markers get the epoch. An outdated position stays outdated until the next `store`. */
  onRegistered(brokerEpoch: Offset): void {
    if (!this.isPositionOutdated) for (const marker of this.markers) marker.write(brokerEpoch)
  }

  /** The tagged fields for registrations and heartbeats. */
  field(others: Tagged): Tagged {
    const stored = storedPositionField.write({ offset: Math.min(...this.files.map((it) => it.writtenOffset)) }, others)
    return timelinePositionField.write({ positions: this.position === null ? [] : [this.position], acceptsLoss: this.acceptsLoss }, stored)
  }

  /** Whether the broker may act on an image whose timeline ends before `endOffset`. If so, this sets the view's `continuity`. */
  admits(image: ClusterImage, endOffset: Offset): boolean {
    const verdict = this.position === null ? 'unknown' : verify(image, this.position, endOffset)
    if (verdict === 'conflict' && !this.acceptsLoss) return false
    const verdicts = [verdict, ...this.others.map((it) => verify(image, it, endOffset))]
    if (verdicts.includes('conflict') || verdicts.includes('accepted')) this.view.continuity = 'broken'
    else this.view.continuity = this.isPositionOutdated || verdicts.includes('unknown') ? 'unknown' : 'proven'
    return true
  }

  /** Stores the view's position. Call it before the replicas act on the view. */
  store(): void {
    const position = positionOf(this.view.image, this.view.appliedOffset)
    this.position = position
    this.others = []
    this.isPositionOutdated = false
    for (const file of this.files) file.write(position)
    for (const marker of this.markers) marker.onActedOn(position.offset)
  }

  /**
   * Lets the replicas act on a view that `admits` has just checked. Without a proof they first set aside the logs that it lacks, because
   * those would pass for deleted ones once the new position is stored.
   */
  storeAround<T>(reconcile: () => T): T {
    const isProven = this.view.continuity === 'proven'
    if (isProven) this.store()
    const result = reconcile()
    if (!isProven) this.store()
    return result
  }

  /** Sets the view's `blockReason`, and logs a change. */
  setBlockReason(reason: MetadataView['blockReason'], remedy = conflictRemedy): void {
    const { view, log, position } = this
    if (reason === view.blockReason) return
    view.blockReason = reason
    if (reason === null)
      return log.write('info', 'metadata-conflict-ended', 'The conflict about the metadata has ended; this broker resumes')
    if (reason === 'waiting') {
      const message = `This broker waits, because the metadata lacks changes that other brokers have acted on. ${conflictRemedy}`
      return log.write('warn', 'metadata-conflict', message)
    }
    const known = position === null ? '' : ` (up to offset ${position.offset})`
    const message =
      `The cluster's metadata lacks changes that this broker has acted on${known}: it was restored from a backup, or belongs to another ` +
      `cluster with the same id. The broker serves no partitions and keeps all its logs. ${remedy}`
    log.write('error', 'metadata-conflict', message)
  }

  /** Blocks the broker although the controller has admitted it. That controller runs Kafka, and cannot recover. */
  blockUnnoticed(): void {
    const remedy =
      `Bring back the current metadata, or upgrade the controllers to Odradek ${version} and run 'odradek recover metadata'. ` +
      `To accept the metadata as it is, start once with ${lossCheckKey}=false; the broker then sets aside the logs that it does not list.`
    this.setBlockReason('conflict', remedy)
  }

  async close(): Promise<void> {
    await Promise.all(this.files.map((it) => it.close()))
  }
}
