// The settings of a queue's timer and dead-letter topics, as functions of the settings that the queue's topic has itself.
import type { Millis } from '../../base/units.ts'
import { timersKey } from './job-timers.ts'

export const keepFinishedMsDefault: Millis = 86_400_000
/** Moved jobs leave the disk only with their whole segment, in each of the partitions. */
const segmentBytesMin = 64 * 2 ** 20
/** A dead letter is not compressed, so it can be far larger than its job. This stays below the default `socket.request.max.bytes`. */
const deadLetterBytesMin = 96 * 2 ** 20
const deadLetterHeaderBytes = 4_096
const int32Max = 2 ** 31 - 1

type Configs = ReadonlyMap<string, string>

/** No topic of a queue may lose records to retention or compaction. */
export const keepsRecords = [
  { name: 'cleanup.policy', value: 'delete' },
  { name: 'retention.ms', value: '-1' },
  { name: 'retention.bytes', value: '-1' },
] as const

export const durabilityKeys: readonly string[] = ['flush.messages', 'flush.ms', 'min.insync.replicas', 'unclean.leader.election.enable']
export const sizeKeys: readonly string[] = ['max.message.bytes', 'max.decompressed.message.bytes']

/** A job is as safe, and can be as large, while it waits as in the queue's topic. */
export function timerTopicConfigs(queue: Configs): Configs {
  const keepFinishedMs = queue.get('odradek.share.finished.retention.ms') ?? '-1'
  return new Map([
    ...keepsRecords.map(({ name, value }) => [name, value] as const),
    ...[...queue].filter(([name]) => durabilityKeys.includes(name) || sizeKeys.includes(name)),
    ['message.timestamp.type', 'LogAppendTime'],
    ['segment.bytes', String(Math.max(segmentBytesMin, jobBytesMaxOf(queue)))],
    [timersKey, Number(keepFinishedMs) >= 0 ? keepFinishedMs : String(keepFinishedMsDefault)],
  ])
}

/** Only the settings that depend on the queue. */
export function deadLetterConfigs(queue: Configs, jobBytesMax = jobBytesMaxOf(queue)): Configs {
  return new Map([
    ...[...queue].filter(([name]) => durabilityKeys.includes(name)),
    ['max.message.bytes', String(Math.min(int32Max, Math.max(deadLetterBytesMin, jobBytesMax + deadLetterHeaderBytes)))],
  ])
}

function jobBytesMaxOf(queue: Configs): number {
  return Number(queue.get('max.message.bytes')) || 0
}
