import type { Disk } from '../../../base/ports.ts'
import type { Epoch, Offset, Timestamp } from '../../../base/units.ts'
import { ClusterImage } from '../../image.ts'
import { newRecord } from '../../new-record.ts'
import { decodeRecord } from '../../record-frame.ts'
import { decode } from '../../../protocol/codec.ts'
import { snapshotHeaderRecord } from '../../../protocol/messages/control-records.ts'
import { MalformedError } from '../../../protocol/reader.ts'
import type { VoterSet } from '../../raft/voters.ts'
import { readDurablePoint } from '../durable-point.ts'
import { batchesIn, controlRecordsOf, controlType, eachValueOf, type MetadataBatch } from '../metadata-batch.ts'
import { MetadataLogError } from '../metadata-log.ts'
import { readQuorumState, type StoredQuorumState } from '../quorum-state.ts'
import { latestSnapshotId, readStoredBatches } from '../stored-batches.ts'
import { votersRecordsOf } from '../voters-record.ts'

/** A stopped controller's copy of the metadata. Of two copies, the one with the higher `lastEpoch`, then `endOffset`, is more complete. */
export interface StoredMetadata {
  /** Includes records that may be uncommitted, as in any election: the controller cannot know whether they were acknowledged. */
  readonly image: ClusterImage
  readonly lastEpoch: Epoch
  readonly endOffset: Offset
  /** The epoch of the last record that is not a control record, or of the snapshot if no such record follows it. */
  readonly lastDataEpoch: Epoch
  /** When the leader appended the last record. A snapshot's own time says nothing, because every clean shutdown writes one. */
  readonly lastWrittenAt: Timestamp
  /** Null for a static quorum. */
  readonly voters: VoterSet | null
  readonly quorumState: StoredQuorumState
  /** The log is or was corrupt, and may lack records that this controller acknowledged. */
  readonly hasLostRecords: boolean
}

/** Replays the latest snapshot and the log, and changes no file. @throws MetadataLogError, QuorumStateError, DiskError */
export function readStoredMetadata(disk: Disk, directory: string): StoredMetadata {
  const replay = new Replay(disk, directory)
  const point = readDurablePoint(disk, directory)
  let problem: string | null = null
  try {
    readStoredBatches(disk, directory, (bytes) => {
      for (const batch of batchesIn(bytes)) replay.onBatch(batch)
    })
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error
    problem = error.message
  }
  const { image, lastEpoch, lastDataEpoch, endOffset, lastWrittenAt, voters } = replay
  if (replay.isInSnapshot) throw new MetadataLogError(`The latest snapshot in ${directory} is corrupt: ${problem ?? 'it has no footer'}`)
  // Bad bytes above the durable point are a torn write, which was never acknowledged.
  if (endOffset < (point?.offset ?? 0) || replay.isInBatch)
    throw new MetadataLogError(`The metadata log in ${directory} is corrupt at offset ${endOffset}: ${problem ?? 'the log ends early'}`)
  if (image.inTransaction) image.apply(newRecord('abortTransaction', image.metadataVersion, { reason: 'Quorum recovery' }))
  const quorumState = readQuorumState(disk, directory)
  // A log from Kafka has no durable point, so bad bytes anywhere in it may hide acknowledged records.
  const hasLostRecords = point === null || point.loss !== null || (point.offset === 0 && problem !== null)
  return { image, lastEpoch, lastDataEpoch, endOffset, lastWrittenAt, voters, quorumState, hasLostRecords }
}

class Replay {
  readonly image = new ClusterImage()
  lastEpoch: Epoch
  lastDataEpoch: Epoch = 0
  endOffset: Offset
  lastWrittenAt: Timestamp = -1
  voters: VoterSet | null = null
  /** The snapshot's footer has not been read yet. */
  isInSnapshot: boolean
  /** Stays true if a batch has a valid CRC but cannot be replayed, which a torn write does not explain. */
  isInBatch = false

  constructor(disk: Disk, directory: string) {
    const snapshot = latestSnapshotId(disk, directory)
    this.isInSnapshot = snapshot !== null
    this.lastEpoch = snapshot?.epoch ?? 0
    this.endOffset = snapshot?.offset ?? 0
  }

  onBatch(batch: MetadataBatch): void {
    const { header } = batch
    this.isInBatch = true
    if (!this.isInSnapshot && header.baseOffset !== this.endOffset)
      throw new MalformedError(`the next batch starts at offset ${header.baseOffset}`)
    if (!this.isInSnapshot && header.leaderEpoch < this.lastEpoch)
      throw new MalformedError(`epoch ${header.leaderEpoch} follows epoch ${this.lastEpoch}`)
    for (const value of eachValueOf(batch)) this.image.apply(decodeRecord(value))
    this.image.takeChanges()
    this.voters = votersRecordsOf(batch).at(-1)?.voters ?? this.voters
    const [control] = controlRecordsOf(batch)
    if (control === undefined) this.lastDataEpoch = header.leaderEpoch
    if (control?.type === controlType.snapshotHeader)
      this.lastWrittenAt = decode(snapshotHeaderRecord, 0, control.value).lastContainedLogTimestamp
    if (this.isInSnapshot) this.isInSnapshot = control?.type !== controlType.snapshotFooter
    else {
      this.lastWrittenAt = header.maxTimestamp
      this.lastEpoch = header.leaderEpoch
      this.endOffset = header.lastOffset + 1
    }
    this.isInBatch = false
  }
}
