import { type NodeId, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { MAGIC, magicAtByte } from '../../protocol/records/batch-header.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { earliestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { nameOf } from '../topics.ts'
import type { MigrationFinding } from './findings.ts'
import { listing } from './topic-findings.ts'

export interface LedPartition extends TopicPartition {
  readonly leader: NodeId
}

/** `old`, `current` (which includes an empty log), or the name of the error that prevented the read. */
type Outcomes = Map<string, string>

const partitionsPerFetchMax = 64
/** Twice the default `batch.size`. A larger batch is returned only for the first partition of a response, so it takes another round. */
const partitionBytesMax = 32_768
/** The last version that names topics. */
const fetchByNameMax = 12

/**
 * Reads the first batch of each partition from its leader, without a group or a fetch session. The format of a log normally only rises, so
 * the first batch has the oldest one. Each leader gets the client's timeout for all its partitions.
 */
export async function oldFormatFindings(client: AdminClient, partitions: readonly LedPartition[]): Promise<MigrationFinding[]> {
  const outcomes: Outcomes = new Map()
  const listed = await listOffsets(client, partitions, earliestTimestamp, { retry: false, waitForLeaders: false })
  const readable = partitions.flatMap((it, at) => {
    const { offset = null, error = null } = listed[at] ?? {}
    if (offset === null) outcomes.set(nameOf(it), error ?? 'OFFSET_NOT_AVAILABLE')
    return offset === null ? [] : [{ ...it, offset }]
  })
  await Promise.all([...Map.groupBy(readable, (it) => it.leader)].map(([leader, own]) => readFirstBatches(client, leader, own, outcomes)))
  return [...Map.groupBy(partitions.map(nameOf), (name) => outcomes.get(name) ?? 'REQUEST_TIMED_OUT')].flatMap(([outcome, names]) => {
    if (outcome === 'current') return []
    if (outcome === 'old') {
      const text = 'These partitions start with records in message format 0 or 1, which Odradek does not serve'
      return listing('blocker', 'old-message-format', names, text, 'On Kafka, copy these records to a new topic, or delete them.')
    }
    const remedy =
      outcome === 'TOPIC_AUTHORIZATION_FAILED' ? 'Give this user READ on the topics.' : 'Run the check again, with a longer --timeout.'
    return listing('unchecked', 'message-format', names, `The message format of these partitions could not be read (${outcome})`, remedy)
  })
}

async function readFirstBatches(
  client: AdminClient,
  leader: NodeId,
  partitions: readonly (TopicPartition & { readonly offset: Offset })[],
  outcomes: Outcomes,
): Promise<void> {
  const { clock } = client.ports
  const deadline = clock.mono() + client.options.timeoutMs
  let pending = partitions
  while (pending.length > 0 && clock.mono() < deadline) {
    const batch = pending.slice(0, partitionsPerFetchMax)
    const topics = [...Map.groupBy(batch, (it) => it.topic)].map(([topic, own]) => ({
      topic,
      partitions: own.map((it) => ({ partition: it.partition, fetchOffset: it.offset, partitionMaxBytes: partitionBytesMax })),
    }))
    const body = { maxWaitMs: 0, minBytes: 0, maxBytes: partitionsPerFetchMax * partitionBytesMax, topics }
    try {
      const response = await client.toBroker(leader, apis.fetch, body, { retry: false, versionMax: fetchByNameMax })
      const results = response.responses.flatMap(({ topic, partitions: own }) => own.map((it) => ({ topic, ...it })))
      const hasRecords = results.some((it) => (it.records?.length ?? 0) > 0)
      for (const { topic, partitionIndex, errorCode, records } of results) {
        const name = partitionName(topic, partitionIndex)
        if (errorCode !== ErrorCode.NONE)
          outcomes.set(name, errorCode === ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT ? 'old' : errorName(errorCode))
        else if (records !== null && records.length > magicAtByte)
          outcomes.set(name, records.readInt8(magicAtByte) < MAGIC ? 'old' : 'current')
        // A broker returns at least one batch if any of the partitions has one.
        else if (!hasRecords && response.throttleTimeMs === 0) outcomes.set(name, 'current')
      }
      if (response.errorCode !== ErrorCode.NONE) for (const it of batch) outcomes.set(nameOf(it), errorName(response.errorCode))
      if (response.throttleTimeMs > 0) await client.sleep(Math.min(response.throttleTimeMs, Math.max(0, deadline - clock.mono())))
    } catch (error) {
      if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
      for (const it of pending) outcomes.set(nameOf(it), error.code)
    }
    // Unresolved partitions go last, so that empty ones do not take the place of others in every request.
    pending = [...pending.slice(batch.length), ...batch].filter((it) => !outcomes.has(nameOf(it)))
  }
}
