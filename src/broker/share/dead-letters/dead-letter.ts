import type { Offset } from '../../../base/units.ts'
import type { ArchivingRecords, DeadLetterCause } from '../../../coordinators/share/partition/types.ts'
import type { SharePartitionKey } from '../../../coordinators/share/state/share-state.ts'
import { deadLetterHeaderPrefix } from '../../../protocol/dead-letter-headers.ts'
import { attemptsKey, decodeHeaders, isNamed, usedAttemptsOf } from '../../../protocol/queues/job-headers.ts'
import type { JobError } from '../../../protocol/queues/queue-fields.ts'
import type { NewRecord } from '../../../protocol/records/batch-builder.ts'
import type { ErrorMemory } from './last-errors.ts'

/** Consecutive records of one share-partition that are durably in the state Archiving (KIP-1191). */
export interface DeadLetter extends SharePartitionKey, ArchivingRecords {
  readonly topic: string
  readonly errorAt?: (offset: Offset) => JobError | null
}

/** The share-partitions' view of the dead-letter writer. */
export interface DeadLetters {
  readonly errorMemory: ErrorMemory
  /** Whether the group names a dead-letter topic. The topic may be missing or unwritable. */
  isEnabled(groupId: string): boolean
  /**
   * Retries until the records may be archived, and then calls `onWritten`, never synchronously. Returns a function that cancels the
   * write, for a share-partition that is discarded. The next leader writes the records again.
   */
  write(letter: DeadLetter, onWritten: () => void): () => void
}

/** The texts of ShareGroupDLQManager. Consumers of a dead-letter topic match on them. */
const causeMessages: Readonly<Record<DeadLetterCause, string>> = {
  rejected: 'Offset rejected by client.',
  'delivery-limit': 'Offset delivery count exceeded the threshold.',
}

/**
 * The dead-letter record for one offset, as Kafka 4.4.0 writes it, and the error under Kafka Connect's names. Own headers come first, so a
 * reader of the last one gets the broker's.
 */
export function deadLetterRecord(
  letter: DeadLetter,
  offset: Offset,
  source: Pick<NewRecord, 'key' | 'value' | 'encodedHeaders'> | undefined,
  error: JobError | null,
): NewRecord {
  const { key = null, value = null, encodedHeaders } = source ?? {}
  const isCopy = letter.groupId === letter.topic && encodedHeaders?.bytes.includes(attemptsKey) === true
  const ofCopy = isCopy ? decodeHeaders(encodedHeaders) : null
  const context = {
    topic: letter.topic,
    partition: letter.partition,
    offset,
    group: letter.groupId,
    'delivery.count': letter.deliveryCount + (ofCopy === null ? (letter.usedAttempts ?? 0) : usedAttemptsOf({ headers: ofCopy })),
    message: causeMessages[letter.cause],
    ...(error !== null && { 'exception.message': error.message }),
    ...(error !== null && error.stack !== '' && { 'exception.stacktrace': error.stack }),
  }
  const headers = Object.entries(context).map(([name, text]) => ({
    key: deadLetterHeaderPrefix + name,
    value: Buffer.from(String(text)),
  }))
  // Readers add the header of a copy's attempts to the delivery count, which already includes them.
  if (ofCopy !== null) return { key, value, headers: [...ofCopy.filter((it) => !isNamed(it, 'attempts')), ...headers] }
  return { key, value, ...(encodedHeaders && { encodedHeaders }), headers }
}
