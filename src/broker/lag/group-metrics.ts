import { lagBetween } from '../../base/consumer-lag.ts'
import type { ProgressReport } from '../../protocol/group-progress.ts'
import type { Clock } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { Uuid } from '../../base/units.ts'
import type { GroupView } from '../../coordinators/groups/group-state-machine.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { groupFamilies as families } from '../../base/metrics/families/kafka-exporter.ts'
import { shareGroupFamilies } from '../../base/metrics/families/share-groups.ts'
import type { MetricFamily } from '../../base/metrics/family.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { EndOffsets } from './end-offsets.ts'
import { type ShareLag, writeShareLag } from './share-lag.ts'
import { progressOf, type TopicProgress } from './group-topics.ts'
import type { ProgressMonitor } from './progress-monitor.ts'

export interface GroupMetricsDeps {
  readonly clock: Clock
  readonly view: { readonly image: ClusterImage }
  readonly endOffsets: EndOffsets
  readonly startOffsets: EndOffsets
  readonly shareLag: ShareLag
  readonly progress: ProgressMonitor
}

const classicStates = ['Stable', 'Empty', 'Dead', 'PreparingRebalance', 'CompletingRebalance'] as const
const consumerStates = ['Empty', 'Assigning', 'Reconciling', 'Stable', 'Dead']
/** The label values are spelled as in Kafka's GroupCoordinatorMetrics. */
const statesByProtocol = [
  { protocol: 'consumer', family: families.consumerGroups, states: consumerStates },
  { protocol: 'share', family: shareGroupFamilies.shareGroups, states: ['Empty', 'Stable', 'Dead'] },
  { protocol: 'streams', family: shareGroupFamilies.streamsGroups, states: [...consumerStates, 'NotReady'] },
]
const shareLagFamilies = [shareGroupFamilies.lag, shareGroupFamilies.lagSum, shareGroupFamilies.startOffsetSum]
const lagFamilies = [families.lag, families.lagSum, families.uncommittedLag, families.lagSeconds, ...shareLagFamilies]

/** Writes the counts, committed offsets and lag of the groups that this broker coordinates. */
export async function writeGroupMetrics(writer: MetricWriter, deps: GroupMetricsDeps, groups: readonly GroupView[]): Promise<void> {
  writeGroupCounts(writer, groups)
  const wantsAny = (wanted: readonly MetricFamily[]): boolean => wanted.some((it) => writer.wants(it))
  const shareGroups = wantsAny(shareLagFamilies) ? groups.flatMap(({ group }) => (group.type === 'share' ? [group] : [])) : []
  const [summaries, reports] = await Promise.all([
    deps.shareLag.readSummaries(shareGroups),
    deps.progress.report(wantsAny([families.readableLag, families.stalledPartitions]) ? groups : []),
    wantsAny(lagFamilies) && refreshOffsets(deps, groups),
  ])
  const slices = new TimeSlices(deps.clock)
  for (const view of groups) {
    const { group } = view
    if (group.type === 'share') {
      writer.add(shareGroupFamilies.members, group.members.size, labels({ group: group.groupId }))
      writeShareLag(writer, group, summaries, (topicId, partition) => deps.endOffsets.samplesOf(topicId, partition)?.latest?.offset)
    } else {
      writer.add(families.members, group.members.size, labels({ consumergroup: group.groupId }))
      const report = reports.get(group.groupId)
      const reported = Map.groupBy(report?.partitions ?? [], (it) => it.topic)
      for (const progress of progressOf(view, deps.view.image)) {
        writeLag(writer, deps, group.groupId, progress)
        // Without this series, KafkaConsumerGroupStuck falls back to the sums, which count dead jobs as lag.
        if (report?.isQueuePart)
          writer.add(families.stalledPartitions, 0, labels({ consumergroup: group.groupId, topic: progress.topic.name }))
        else writeProgress(writer, group.groupId, progress, reported.get(progress.topic.name) ?? [])
      }
    }
    if (slices.isOver) await slices.next()
  }
}

function writeGroupCounts(writer: MetricWriter, groups: readonly GroupView[]): void {
  const counts = new Map<string, number>()
  for (const { group } of groups)
    for (const key of [group.type, `${group.type} ${group.stateName}`]) counts.set(key, (counts.get(key) ?? 0) + 1)
  writer.add(families.groups, counts.get('classic') ?? 0)
  for (const protocol of ['classic', ...statesByProtocol.map((it) => it.protocol)])
    writer.add(families.byProtocol, counts.get(protocol) ?? 0, labels({ protocol }))
  for (const state of classicStates) writer.add(families[state], counts.get(`classic ${state}`) ?? 0)
  for (const { protocol, family, states } of statesByProtocol)
    for (const state of states) writer.add(family, counts.get(`${protocol} ${state}`) ?? 0, labels({ state }))
}

async function refreshOffsets({ clock, view, endOffsets, startOffsets }: GroupMetricsDeps, groups: readonly GroupView[]): Promise<void> {
  const slices = new TimeSlices(clock)
  const [ends, starts] = [new Map<Uuid, Set<number>>(), new Map<Uuid, Set<number>>()]
  const add = (wanted: Map<Uuid, Set<number>>, topicId: Uuid, indexes: Iterable<number>): void => {
    const partitions = wanted.get(topicId) ?? new Set()
    for (const index of indexes) partitions.add(index)
    wanted.set(topicId, partitions)
  }
  for (const it of groups) {
    for (const { topic, commits, uncommitted } of progressOf(it, view.image)) {
      add(ends, topic.id, [...commits.map(([partition]) => partition), ...uncommitted])
      add(starts, topic.id, uncommitted)
    }
    if (it.group.type === 'share')
      for (const [topicId, { partitions }] of it.group.statePartitions.initialized) add(ends, topicId, partitions)
    if (slices.isOver) await slices.next()
  }
  await Promise.all([endOffsets.refresh(ends), startOffsets.refresh(starts)])
}

function writeProgress(writer: MetricWriter, consumergroup: string, covered: TopicProgress, known: ProgressReport['partitions']): void {
  for (const { topic, partition, records, nextOffset } of known)
    writer.add(families.readableLag, nextOffset < 0 ? 0 : records, labels({ consumergroup, topic, partition }))
  const stalled = known.filter((it) => it.state === 'blocked' || it.state === 'stopped').length
  if (stalled > 0 || known.length === covered.commits.length + covered.uncommitted.length)
    writer.add(families.stalledPartitions, stalled, labels({ consumergroup, topic: covered.topic.name }))
}

function writeLag(
  writer: MetricWriter,
  { clock, endOffsets, startOffsets }: GroupMetricsDeps,
  consumergroup: string,
  { topic, commits, uncommitted }: TopicProgress,
): void {
  const now = clock.mono()
  let offsetSum = 0
  let lagSum = 0
  let uncommittedLag = 0
  let ageMsMax = 0
  let isComplete = true
  for (const [partition, committed] of [...commits, ...uncommitted.map((it) => [it, null] as const)]) {
    const pairs = labels({ consumergroup, topic: topic.name, partition })
    if (committed !== null) writer.add(families.currentOffset, committed, pairs)
    offsetSum += committed ?? 0
    // A broker without Describe on the topic cannot ask for the log start. The lag from offset 0 is still an upper bound.
    const offset = committed ?? startOffsets.samplesOf(topic.id, partition)?.latest?.offset ?? 0
    const samples = endOffsets.samplesOf(topic.id, partition)
    if (samples?.latest === undefined) {
      isComplete = false
      continue
    }
    const lag = lagBetween(offset, samples.latest.offset)
    writer.add(families.lag, lag, pairs)
    lagSum += lag
    if (committed === null) uncommittedLag += lag
    ageMsMax = Math.max(ageMsMax, samples.ageOf(offset, now))
  }
  const pairs = labels({ consumergroup, topic: topic.name })
  writer.add(families.currentOffsetSum, offsetSum, pairs)
  if (!isComplete) return
  writer.add(families.lagSum, lagSum, pairs)
  writer.add(families.uncommittedLag, uncommittedLag, pairs)
  writer.add(families.lagSeconds, Math.round(ageMsMax) / 1000, pairs)
}
