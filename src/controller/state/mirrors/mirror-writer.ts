import type { Epoch } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { isSwitched, mirrorConfigs, mirrorOf, promotionEpochGap, type TopicMirror, topicMirrorKey } from '../../../metadata/mirrors.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import { partitionToRecord, type TopicImage } from '../../../metadata/topics-image.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { recordBytesPerRequestMax } from '../settings.ts'
import { type ControllerState, RecordBatch } from '../state.ts'
import type { Transition } from './transitions.ts'

/** A source's epoch leaves room for a switch, and a switch leaves room for elections, within 31 bits. */
export const sourceEpochMax: Epoch = 2_000_000_000
export const promotionEpochMax: Epoch = 2_100_000_000
/** Leaves room for the link's own record. */
const topicBytesMax = recordBytesPerRequestMax - 64 * 1024

/** Collects the changes of one request. All records of a topic are written, or none. */
export class MirrorWriter {
  private readonly state: ControllerState
  private readonly out: RecordBatch
  private readonly changed = new Set<string>()
  private bytes = 0

  constructor(state: ControllerState, out: RecordBatch) {
    this.state = state
    this.out = out
  }

  change(name: string, decide: (out: RecordBatch) => Outcome): Outcome & { readonly name: string } {
    // A second change would start from the same state as the first.
    if (this.changed.has(name)) return { name, ...refused('INVALID_UPDATE_VERSION', 'The request has already changed this topic.') }
    const batch = new RecordBatch(this.state.image.metadataVersion)
    const outcome = decide(batch)
    if (isRefused(outcome) || batch.size === 0) return { name, ...outcome }
    const bytes = this.bytes + encodedBytesMax(batch)
    if (bytes > topicBytesMax)
      return { name, ...refused('THROTTLING_QUOTA_EXCEEDED', 'The request changes too many partitions. Repeat it for the other topics.') }
    this.bytes = bytes
    this.changed.add(name)
    for (const record of batch.records) this.out.records.push(record)
    return { name, ...done }
  }
}

function encodedBytesMax({ records }: RecordBatch): number {
  let bytes = 0
  for (const { type, message } of records) {
    if (type === 'partition') bytes += 72 + 32 * message.replicas.length
    else bytes += 384 + (type === 'config' ? Buffer.byteLength(message.value ?? '') : 0)
  }
  return bytes
}

/** Writes the new state, with the leader epochs that it needs. */
export function applyTransition(
  state: ControllerState,
  topic: TopicImage,
  next: Transition,
  out: RecordBatch,
  sourceEpoch: Epoch = -1,
): Outcome {
  if (next !== null && 'errorCode' in next) return next
  if (sourceEpoch > sourceEpochMax) return sourceEpochRefusal(sourceEpoch)
  const before = mirrorOf(state.image, topic.name)
  const partitions = topic.partitions.filter((it) => it !== undefined)
  if (next?.state === 'stopped' && before !== null && !isSwitched(before)) {
    const promotionEpoch = partitions.reduce((max, it) => Math.max(max, it.leaderEpoch), 0) + promotionEpochGap
    if (promotionEpoch > promotionEpochMax) return refused('POLICY_VIOLATION', "The topic's leader epochs are too high for another switch.")
    const switchNumber = Math.max(state.nextOffset, before.switchNumber + 1)
    writeMirror(state, topic.name, { ...next, promotionEpoch, switchNumber }, out)
    for (const partition of partitions) raiseEpoch(state, partition, promotionEpoch, out)
    return done
  }
  writeMirror(state, topic.name, next, out)
  if (next === null || isSwitched(next) || next.state === 'truncating')
    for (const partition of partitions) raiseEpoch(state, partition, Math.max(partition.leaderEpoch + 1, sourceEpoch), out)
  return done
}

export function sourceEpochRefusal(epoch: Epoch): Outcome {
  return refused('POLICY_VIOLATION', `The source's leader epoch ${epoch} exceeds ${sourceEpochMax}.`)
}

export function writeMirror(
  state: ControllerState,
  topic: string,
  mirror: TopicMirror | null,
  out: RecordBatch,
  { keepsVersion = false } = {},
): void {
  const stored = state.image.configs.ofTopic(topic)
  const isFirst = !keepsVersion && !stored.has(topicMirrorKey)
  const values = new Map<string, string | null>(mirror && mirrorConfigs(isFirst ? { ...mirror, version: firstVersion(state) } : mirror))
  for (const name of stored.keys()) if (name.startsWith(topicMirrorKey) && !values.has(name)) values.set(name, null)
  for (const [name, value] of values) out.add('config', { resourceType: ResourceType.TOPIC, resourceName: topic, name, value })
}

/** Every version takes a record, so this exceeds the versions that the name had before an unfence or a deletion. */
export function firstVersion({ nextOffset }: ControllerState): number {
  return nextOffset % 2 ** 30
}

/** A PartitionChangeRecord can only add 1 to the leader epoch. */
export function raiseEpoch({ image }: ControllerState, partition: PartitionImage, leaderEpoch: Epoch, out: RecordBatch): void {
  out.records.push(partitionToRecord({ ...partition, leaderEpoch, partitionEpoch: partition.partitionEpoch + 1 }, image.metadataVersion))
}
