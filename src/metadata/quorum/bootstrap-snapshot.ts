import type { NodeId, Timestamp, Uuid } from '../../base/units.ts'
import { supportedKraftVersions, VoterSet } from '../raft/voters.ts'
import { bootstrapSnapshotId, encodeSnapshot, snapshotFileName } from './snapshot-file.ts'

export interface InitialVoter {
  readonly id: NodeId
  readonly directoryId: Uuid
  readonly endpoint: { readonly name: string; readonly host: string; readonly port: number }
}

/** The snapshot at offset 0 and epoch 0, in which `storage format` stores the first voters of a dynamic quorum (KIP-853). */
export const bootstrapSnapshotName = snapshotFileName(bootstrapSnapshotId)

/** Like Kafka's Formatter, puts the header, `kraft.version` 1 and the voters in one control batch. The snapshot has no data records. */
export function encodeBootstrapSnapshot(initial: readonly InitialVoter[], timestamp: Timestamp): Buffer {
  const voters = new VoterSet(
    initial.map(({ id, directoryId, endpoint }) => ({ id, directoryId, endpoints: [endpoint], kraftVersions: supportedKraftVersions })),
  )
  const content = { id: bootstrapSnapshotId, lastContainedTimestamp: timestamp, writtenAt: timestamp, voters, batches: [] }
  return Buffer.concat([...encodeSnapshot(content)])
}
