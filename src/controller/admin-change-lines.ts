import type { LogEvent } from '../base/log-events.ts'
import { type NodeId, partitionName, type Uuid } from '../base/units.ts'
import type { ClusterImage } from '../metadata/image.ts'
import { isReassigning, targetReplicas } from '../metadata/partition-image.ts'
import type { MetadataRecord } from '../metadata/record-types.ts'
import type { PartitionChangeRecord } from '../metadata/records/topics.ts'
import { repairStateKey } from '../config/tables/repair.ts'
import { isMirrorKey } from '../metadata/mirrors.ts'
import { mirrorChangeLine } from './mirror-change-lines.ts'
import { isControllerKey } from '../metadata/controller-keys.ts'
import { nameText, resourceText, valueText } from '../network/server/audit/config-text.ts'

export interface ChangeLine {
  readonly event: LogEvent
  readonly message: string
  readonly fields: Readonly<Record<string, string | number | boolean | null>>
}

/** One batch of records gets at most this many lines per event, and one more that counts the rest. */
export const linesPerEventMax = 20

/** Describes the changes to topics, configs and assignments in one batch. `image` is the state before it. */
export function adminChangeLines(records: readonly MetadataRecord[], image: ClusterImage): readonly ChangeLine[] {
  const lines = new BoundedLines()
  const created = new Map<Uuid, string>()
  const added = new Map<Uuid, { count: number; readonly replicationFactor: number }>()
  for (const { type, message } of records) {
    if (type === 'topic') created.set(message.topicId, message.name)
    if (type !== 'partition' || image.partition(message.topicId, message.partitionId) !== undefined) continue
    const partitions = added.get(message.topicId) ?? { count: 0, replicationFactor: message.replicas.length }
    partitions.count += 1
    added.set(message.topicId, partitions)
  }
  for (const [topicId, { count, replicationFactor }] of added) {
    const before = image.topics.byId(topicId)
    const topic = created.get(topicId) ?? before?.name ?? topicId
    const partitions = count + (before?.partitions.length ?? 0)
    const fields = { topic, topicId, partitions }
    if (before === undefined) {
      const shape = `${count} ${count === 1 ? 'partition' : 'partitions'} and replication factor ${replicationFactor}`
      lines.add('topic-created', () => ({ message: `Created topic ${topic} with topic ID ${topicId}, ${shape}`, fields }))
    } else {
      const message = `Created partitions for topic ${topic}: increased from ${before.partitions.length} to ${partitions}`
      lines.add('partitions-created', () => ({ message, fields }))
    }
  }
  for (const { type, message } of records) {
    if (type === 'removeTopic') {
      const { topicId } = message
      const topic = image.topics.byId(topicId)?.name ?? topicId
      lines.add('topic-deleted', () => ({ message: `Deleted topic ${topic} with topic ID ${topicId}`, fields: { topic, topicId } }))
    } else if (type === 'config' && isMirrorKey(message.name)) {
      const line = mirrorChangeLine(message, image)
      if (line !== null) lines.add(line.event, () => line)
    } else if (type === 'config' && message.name !== repairStateKey.name && !isControllerKey(message.name)) {
      lines.add('config-changed', () => configLine(message.resourceType, message.resourceName, message.name, message.value))
    } else if (type === 'partitionChange') addReassignment(lines, message, image)
  }
  return lines.finish()
}

type LineContent = Omit<ChangeLine, 'event'>

class BoundedLines {
  private readonly lines: ChangeLine[] = []
  private readonly counts = new Map<LogEvent, number>()

  add(event: LogEvent, content: () => LineContent): void {
    const count = (this.counts.get(event) ?? 0) + 1
    this.counts.set(event, count)
    if (count <= linesPerEventMax) this.lines.push({ event, ...content() })
  }

  finish(): readonly ChangeLine[] {
    for (const [event, count] of this.counts) {
      const omitted = count - linesPerEventMax
      if (omitted > 0) this.lines.push({ event, message: `Omitted ${omitted} more changes of this kind`, fields: { omitted } })
    }
    return this.lines
  }
}

function configLine(type: number, resourceName: string, name: string, value: string | null): LineContent {
  const resource = resourceText(type, resourceName)
  const change = `configuration ${nameText(name)} of ${resource}`
  return { message: value === null ? `Removed ${change}` : `Set ${change} to ${valueText(type, name, value)}`, fields: { resource } }
}

function addReassignment(lines: BoundedLines, change: PartitionChangeRecord, image: ClusterImage): void {
  if (change.replicas === null && change.addingReplicas === null && change.removingReplicas === null) return
  const before = image.partition(change.topicId, change.partitionId)
  if (before === undefined) return
  const after = {
    ...before,
    replicas: change.replicas ?? before.replicas,
    addingReplicas: change.addingReplicas ?? before.addingReplicas,
    removingReplicas: change.removingReplicas ?? before.removingReplicas,
  }
  const partition = partitionName(image.topics.byId(change.topicId)?.name ?? change.topicId, change.partitionId)
  const add = (event: LogEvent, verb: string, replicas: string): void =>
    lines.add(event, () => ({ message: `${verb} reassignment of ${partition}: replicas ${replicas}`, fields: { partition } }))
  const original = before.replicas.filter((it) => !before.addingReplicas.includes(it))
  const move = `from ${original.join()} to ${targetReplicas(after).join()}`
  if (isReassigning(after)) add('reassignment-started', 'Started', move)
  else if (isReassigning(before) && sameMembers(after.replicas, original))
    add('reassignment-cancelled', 'Cancelled', `stay ${after.replicas.join()}`)
  else add('reassignment-completed', 'Completed', move)
}

function sameMembers(a: readonly NodeId[], b: readonly NodeId[]): boolean {
  return a.length === b.length && a.every((it) => b.includes(it))
}
