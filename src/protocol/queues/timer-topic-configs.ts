// The settings of a new timer topic, whether a tool or a broker creates it.
import type { Millis } from '../../base/units.ts'
import { timersKey } from './job-timers.ts'

export const keepFinishedMsDefault: Millis = 86_400_000
/** Moved jobs leave the disk only with their whole segment, in each of the partitions. */
const segmentBytesMin = 64 * 2 ** 20

/** No topic of a queue may lose records to retention or compaction. */
export const keepsRecords = [
  { name: 'cleanup.policy', value: 'delete' },
  { name: 'retention.ms', value: '-1' },
  { name: 'retention.bytes', value: '-1' },
] as const

export const durabilityKeys: readonly string[] = ['flush.messages', 'flush.ms', 'min.insync.replicas', 'unclean.leader.election.enable']
const sizeKeys = ['max.message.bytes', 'max.decompressed.message.bytes']

/** `queue` has the own settings of the queue's topic. A job is as safe, and can be as large, while it waits as in that topic. */
export function timerTopicConfigs(queue: ReadonlyMap<string, string>): { readonly name: string; readonly value: string }[] {
  const keepFinishedMs = queue.get('odradek.share.finished.retention.ms') ?? '-1'
  return [
    ...keepsRecords,
    ...[...queue].filter(([name]) => durabilityKeys.includes(name) || sizeKeys.includes(name)).map(([name, value]) => ({ name, value })),
    { name: 'message.timestamp.type', value: 'LogAppendTime' },
    { name: 'segment.bytes', value: String(Math.max(segmentBytesMin, Number(queue.get('max.message.bytes') ?? 0))) },
    { name: timersKey, value: Number(keepFinishedMs) >= 0 ? keepFinishedMs : String(keepFinishedMsDefault) },
  ]
}
