import { NO_NODE, NO_OFFSET, NO_UUID } from '../../../base/units.ts'
import { version } from '../../../base/version.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { recoveryGaps, recoveryOffsetKey } from '../../../metadata/quorum-recovery.ts'
import { incompleteCopyRecord } from '../../../metadata/saved-settings.ts'
import { skipSchemaIds } from '../../../metadata/schema-ids.ts'
import { timelineOf } from '../../../metadata/timeline.ts'
import type { StoredTopic } from '../../../protocol/messages/recover-metadata.ts'
import { acceptTimelines, timelineConflicts } from '../cluster/timeline-conflicts.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import { type ControllerState, RecordBatch } from '../state.ts'
import { topicNameProblem } from '../topics/create-topics.ts'
import { adoptLogs, partitionCountOf } from './adopt-logs.ts'

type Request = ControllerRequest<'recoverMetadata'>

/** The recovery is one batch, so that no broker acts on a part of it. */
const recoveredPartitionsMax = 200_000
/** A client can choose its own producer id, which must not use up the range. */
const storedProducerIdMax = 2 ** 52
/** A corrupt position must not use up the range of epochs. */
const gapsMax = 100

/**
 * RecoverMetadata (20030) v0 ends a conflict of timelines in favour of the brokers' logs (decision 0106). Without a conflict it changes
 * nothing, so it can be repeated.
 */
export function recoverMetadata(state: ControllerState, request: Request, committed: RecordBatch): ControllerResponse<'recoverMetadata'> {
  const conflictingBrokers = timelineConflicts(state).map((it) => it.brokerId)
  if (conflictingBrokers.length === 0) return { ...done, conflictingBrokers, topics: [] }
  const refusal = brokersRefusal(state, request) ?? topicsRefusal(request)
  if (refusal !== null) return { ...refusal, conflictingBrokers, topics: [] }
  const out = request.validateOnly ? new RecordBatch(state.image.metadataVersion) : committed
  out.add('config', { resourceType: ResourceType.BROKER, resourceName: '', name: recoveryOffsetKey, value: String(state.nextOffset) })
  const gaps = gapsToSkip(state)
  const topics = adoptLogs(state, { ...request, epochGap: gaps * recoveryGaps.epochs }, out)
  // A new producer with an id of the lost timeline would have its first batches acknowledged as duplicates.
  const storedId = request.producerIdMax < storedProducerIdMax ? request.producerIdMax : 0
  const nextProducerId = Math.max(state.image.nextProducerId, storedId) + gaps * recoveryGaps.producerIds
  out.add('producerIds', { brokerId: NO_NODE, brokerEpoch: NO_OFFSET, nextProducerId })
  for (const record of skipSchemaIds(state.image, gaps * recoveryGaps.schemaIds)) out.add('config', record)
  const incompleteCopy = incompleteCopyRecord(state.image)
  if (incompleteCopy !== null) out.add('config', incompleteCopy)
  acceptTimelines(state, out)
  return { ...done, conflictingBrokers, topics }
}

/** The lost timeline may include recoveries, as when one backup is restored twice. Each has skipped a gap, which the logs need not show. */
function gapsToSkip(state: ControllerState): number {
  const { generation } = timelineOf(state.image)
  const lostRecoveries = timelineConflicts(state).map((it) => (it.position?.generation ?? generation) - generation)
  return Math.min(1 + Math.max(0, ...lostRecoveries), gapsMax)
}

/** A missing broker may hold the most complete log, so only the operator can give it up. */
function brokersRefusal({ image }: ControllerState, { brokers, excludedBrokers }: Request): Outcome | null {
  const missing = [...image.brokers.all()].map((it) => it.id).filter((id) => !brokers.includes(id) && !excludedBrokers.includes(id))
  if (missing.length > 0) {
    const remedy = `Start it with Odradek ${version}. If it cannot return, pass --exclude-broker ${missing.join()}.`
    return refused('INVALID_REQUEST', `Broker ${missing.join(', ')} has not listed its logs. ${remedy}`)
  }
  const unknown = brokers.find((id) => image.brokers.byId(id) === undefined)
  if (unknown !== undefined) return refused('BROKER_ID_NOT_REGISTERED', `Broker ${unknown} is not registered.`)
  return brokers.length === 0 ? refused('INVALID_REQUEST', 'All brokers are excluded.') : null
}

function topicsRefusal({ topics, brokers }: Request): Outcome | null {
  if (new Set(topics.map((it) => it.topicId)).size < topics.length) return refused('INVALID_REQUEST', 'Duplicate topic id.')
  if (topics.reduce((sum, it) => sum + partitionCountOf(it), 0) > recoveredPartitionsMax)
    return refused('POLICY_VIOLATION', `A recovery covers at most ${recoveredPartitionsMax} partitions.`)
  const isValid = ({ name, topicId, partitions }: StoredTopic): boolean =>
    topicNameProblem(name) === null &&
    topicId !== NO_UUID &&
    partitions.length > 0 &&
    partitions.every(
      ({ partition, holders }) =>
        partition >= 0 && holders.length > 0 && new Set(holders).size === holders.length && holders.every((it) => brokers.includes(it)),
    )
  const invalid = topics.find((it) => !isValid(it))
  return invalid === undefined ? null : refused('INVALID_REQUEST', `The logs of topic ${JSON.stringify(invalid.name)} are not valid.`)
}
