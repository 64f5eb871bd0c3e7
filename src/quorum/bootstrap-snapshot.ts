import type { NodeId, Timestamp, Uuid } from '../base/units.ts'
import { encode } from '../protocol/codec.ts'
import { kRaftVersionRecord, snapshotHeaderRecord, votersRecord } from '../protocol/messages/control-records.ts'
import { controlBatch, controlType, snapshotFooterBatch } from './metadata-batch.ts'
import { snapshotFileName } from './snapshot-file.ts'

export interface InitialVoter {
  readonly id: NodeId
  readonly directoryId: Uuid
  readonly endpoint: { readonly name: string; readonly host: string; readonly port: number }
}

/** The snapshot at offset 0 and epoch 0, in which `storage format` stores the first voters of a dynamic quorum (KIP-853). */
export const bootstrapSnapshotName = snapshotFileName({ offset: 0, epoch: 0 })

/** Like Kafka's Formatter, puts the header, `kraft.version` 1 and the voters in one control batch. The snapshot has no data records. */
export function encodeBootstrapSnapshot(initial: readonly InitialVoter[], timestamp: Timestamp): Buffer {
  const voters = initial.map(({ id, directoryId, endpoint }) => ({
    voterId: id,
    voterDirectoryId: directoryId,
    endpoints: [endpoint],
    kRaftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 1 },
  }))
  const records = [
    { type: controlType.snapshotHeader, value: encode(snapshotHeaderRecord, 0, { version: 0, lastContainedLogTimestamp: timestamp }) },
    { type: controlType.kraftVersion, value: encode(kRaftVersionRecord, 0, { version: 0, kRaftVersion: 1 }) },
    { type: controlType.kraftVoters, value: encode(votersRecord, 0, { version: 0, voters }) },
  ]
  return Buffer.concat([
    controlBatch({ baseOffset: 0, epoch: 0, timestamp }, records),
    snapshotFooterBatch({ baseOffset: records.length, epoch: 0, timestamp }),
  ])
}
