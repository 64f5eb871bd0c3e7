import { mirrorFamilies } from '../../base/metrics/families/mirrors.ts'
import { labels, type MetricWriter } from '../../base/metrics/writer.ts'
import type { LinkCoordinatorStatus } from '../../protocol/messages/mirrors.ts'
import type { LinkFetcher } from './fetch/link-fetcher.ts'
import type { MirrorPartition } from './fetch/mirror-partition.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'

/** Writes the metrics of one link. `coordinator` is undefined if another broker coordinates it. */
export function collectLink(writer: MetricWriter, fetcher: LinkFetcher, coordinator: LinkCoordinatorStatus | undefined): void {
  const link = fetcher.link.name
  const leaders = fetcher.partitions.filter((it) => it.hosted.isLeader)
  const stateOf = (it: MirrorPartition): string => mirrorStateOf(it.hosted)?.state ?? ''
  writer.add(mirrorFamilies.bytes, fetcher.throttle.totalBytes, labels({ link }))
  writer.add(mirrorFamilies.missedOffsets, fetcher.reporter.missedOffsets, labels({ link }))
  for (const [state, all] of Map.groupBy(leaders, stateOf)) writer.add(mirrorFamilies.partitions, all.length, labels({ link, state }))

  const problems = [
    ...leaders.map((it) => mirrorStateOf(it.hosted)?.problem || it.status().problem),
    ...(coordinator?.problems.map((it) => it.problem) ?? []),
  ]
  for (const [problem, all] of Map.groupBy(problems, (it) => it))
    if (problem !== '') writer.add(mirrorFamilies.problems, all.length, labels({ link, problem }))
  if (coordinator !== undefined && coordinator.offsetsAgeMs >= 0)
    writer.add(mirrorFamilies.groupOffsetsAge, coordinator.offsetsAgeMs / 1000, labels({ link }))

  const mirrors = leaders.filter((it) => stateOf(it) !== 'stopped' && stateOf(it) !== 'fenced')
  for (const [topic, all] of Map.groupBy(mirrors, (it) => it.hosted.topic)) {
    const pairs = labels({ link, topic })
    writer.add(
      mirrorFamilies.lagRecords,
      all.reduce((sum, it) => sum + it.lagRecords, 0),
      pairs,
    )
    writer.add(mirrorFamilies.lagSeconds, all.reduce((max, it) => Math.max(max, it.lagMsAtLeast), 0) / 1000, pairs)
  }
}
