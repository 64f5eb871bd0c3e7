import { decode } from '../../protocol/codec.ts'
import { kRaftVersionRecord, votersRecord } from '../../protocol/messages/control-records.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { NewRecord } from '../../protocol/records/batch-builder.ts'
import { kraftVersionRecord, kraftVotersRecord } from '../../protocol/records/control-batches.ts'
import type { VotersRecord } from '../raft/voter-set-history.ts'
import { supportedKraftVersions, VoterSet } from '../raft/voters.ts'
import { controlRecordsOf, controlType, type MetadataBatch } from './metadata-batch.ts'

/** The control records of a dynamic quorum (KIP-853): KRaftVersionRecord and VotersRecord. */

/** The first kraft.version that keeps the voters in the log. */
const dynamicKraftVersion = 1

/** The records that start a dynamic quorum. Every snapshot repeats them. Empty for a static quorum. */
export function dynamicQuorumRecords(voters: VoterSet | null): readonly NewRecord[] {
  if (voters === null) return []
  return [kraftVersionRecord(dynamicKraftVersion), encodeVoters(voters)]
}

export function encodeVoters(set: VoterSet): NewRecord {
  const voters = set.voters.map(({ id, directoryId, endpoints, kraftVersions }) => ({
    voterId: id,
    voterDirectoryId: directoryId,
    endpoints,
    kRaftVersionFeature: { minSupportedVersion: kraftVersions.min, maxSupportedVersion: kraftVersions.max },
  }))
  return kraftVotersRecord(voters)
}

/** The voter sets in a batch, with their offsets. @throws MalformedError, also for an unsupported kraft.version */
export function votersRecordsOf(batch: MetadataBatch): readonly VotersRecord[] {
  return controlRecordsOf(batch).flatMap(({ type, value }, at) => {
    if (type === controlType.kraftVersion) checkKraftVersion(value)
    return type === controlType.kraftVoters ? [{ offset: batch.header.baseOffset + at, voters: decodeVoters(value) }] : []
  })
}

/** The voter set in the control batches that open a snapshot; null for a static quorum. @throws MalformedError */
export function leadingVoters(batches: Iterable<MetadataBatch>): VoterSet | null {
  for (const batch of batches) {
    if (!batch.header.isControl) break
    const [found] = votersRecordsOf(batch)
    if (found !== undefined) return found.voters
  }
  return null
}

function checkKraftVersion(value: Buffer): void {
  const { kRaftVersion } = decode(kRaftVersionRecord, 0, value)
  if (kRaftVersion > supportedKraftVersions.max)
    throw new MalformedError(`kraft.version ${kRaftVersion} is not supported; the highest supported level is ${supportedKraftVersions.max}`)
}

function decodeVoters(value: Buffer): VoterSet {
  const voters = decode(votersRecord, 0, value).voters.map(({ voterId, voterDirectoryId, endpoints, kRaftVersionFeature }) => ({
    id: voterId,
    directoryId: voterDirectoryId,
    endpoints: endpoints.map(({ name, host, port }) => ({ name, host, port })),
    kraftVersions: { min: kRaftVersionFeature.minSupportedVersion, max: kRaftVersionFeature.maxSupportedVersion },
  }))
  const ids = voters.map(({ id }) => id)
  if (ids.length === 0 || new Set(ids).size < ids.length || ids.some((id) => id < 0))
    throw new MalformedError(`a VotersRecord has the invalid voter ids [${ids.join(', ')}]`)
  return new VoterSet(voters)
}
