import type { Clock } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { Offset, Uuid } from '../../base/units.ts'
import type { GroupView } from '../../groups/group-state-machine.ts'
import { isOfAnotherTopic } from '../../groups/offsets/topic-offsets.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import { groupFamilies as families } from '../../metrics/families/kafka-exporter.ts'
import { labels, type MetricWriter } from '../../metrics/writer.ts'
import type { EndOffsets } from './end-offsets.ts'

export interface GroupMetricsDeps {
  readonly clock: Clock
  readonly view: { readonly image: ClusterImage }
  readonly endOffsets: EndOffsets
}

interface TopicCommits {
  readonly topic: TopicImage
  readonly commits: readonly (readonly [partition: number, offset: Offset])[]
}

const classicStates = ['Stable', 'Empty', 'Dead', 'PreparingRebalance', 'CompletingRebalance'] as const
const consumerStates = ['Empty', 'Assigning', 'Reconciling', 'Stable', 'Dead'] as const
const lagFamilies = [families.lag, families.lagSum, families.lagSeconds]

/** Writes the counts, committed offsets and lag of the groups that this broker coordinates. */
export async function writeGroupMetrics(writer: MetricWriter, deps: GroupMetricsDeps, groups: readonly GroupView[]): Promise<void> {
  writeGroupCounts(writer, groups)
  if (lagFamilies.some((it) => writer.wants(it))) await deps.endOffsets.refresh(await consumedPartitions(deps, groups))
  const slices = new TimeSlices(deps.clock)
  for (const view of groups) {
    const { groupId, members } = view.group
    writer.add(families.members, members.size, labels({ consumergroup: groupId }))
    for (const commits of commitsOf(view, deps.view.image)) writeLag(writer, deps, groupId, commits)
    if (slices.isOver) await slices.next()
  }
}

function writeGroupCounts(writer: MetricWriter, groups: readonly GroupView[]): void {
  const counts = { classic: new Map<string, number>(), consumer: new Map<string, number>() }
  for (const { group } of groups) {
    if (group.type === 'classic' || group.type === 'consumer')
      counts[group.type].set(group.stateName, (counts[group.type].get(group.stateName) ?? 0) + 1)
  }
  const classic = [...counts.classic.values()].reduce((sum, it) => sum + it, 0)
  writer.add(families.groups, classic)
  writer.add(families.byProtocol, classic, labels({ protocol: 'classic' }))
  writer.add(families.byProtocol, groups.filter((it) => it.group.type === 'consumer').length, labels({ protocol: 'consumer' }))
  for (const state of classicStates) writer.add(families[state], counts.classic.get(state) ?? 0)
  for (const state of consumerStates)
    writer.add(families.consumerGroups, counts.consumer.get(state) ?? 0, labels({ state: state.toLowerCase() }))
}

async function consumedPartitions({ clock, view }: GroupMetricsDeps, groups: readonly GroupView[]): Promise<Map<Uuid, Set<number>>> {
  const slices = new TimeSlices(clock)
  const consumed = new Map<Uuid, Set<number>>()
  for (const group of groups) {
    for (const { topic, commits } of commitsOf(group, view.image)) {
      const partitions = consumed.get(topic.id) ?? new Set()
      for (const [partition] of commits) partitions.add(partition)
      consumed.set(topic.id, partitions)
    }
    if (slices.isOver) await slices.next()
  }
  return consumed
}

/** Leaves out the offsets of deleted topics, and negative offsets, which mean that the group has no position. */
function* commitsOf({ offsets }: GroupView, image: ClusterImage): Iterable<TopicCommits> {
  for (const [name, ofTopic] of offsets) {
    const topic = image.topics.byName(name)
    if (topic === undefined) continue
    const commits = [...ofTopic.entries()]
      .filter(([partition, it]) => it.offset >= 0 && partition < topic.partitions.length && !isOfAnotherTopic(it, topic.id))
      .map(([partition, { offset }]) => [partition, offset] as const)
    if (commits.length > 0) yield { topic, commits }
  }
}

function writeLag(
  writer: MetricWriter,
  { clock, endOffsets }: GroupMetricsDeps,
  consumergroup: string,
  { topic, commits }: TopicCommits,
): void {
  const now = clock.mono()
  let offsetSum = 0
  let lagSum = 0
  let ageMsMax = 0
  let isComplete = true
  for (const [partition, offset] of commits) {
    const pairs = labels({ consumergroup, topic: topic.name, partition })
    writer.add(families.currentOffset, offset, pairs)
    offsetSum += offset
    const history = endOffsets.historyOf(topic.id, partition)
    if (history?.latest === undefined) {
      isComplete = false
      continue
    }
    // The group may have committed since the end offset was read.
    const lag = Math.max(0, history.latest.offset - offset)
    writer.add(families.lag, lag, pairs)
    lagSum += lag
    ageMsMax = Math.max(ageMsMax, history.ageOf(offset, now))
  }
  const pairs = labels({ consumergroup, topic: topic.name })
  writer.add(families.currentOffsetSum, offsetSum, pairs)
  if (!isComplete) return
  writer.add(families.lagSum, lagSum, pairs)
  writer.add(families.lagSeconds, Math.round(ageMsMax) / 1000, pairs)
}
