// The findings about tiered storage. A failing store is only a warning, because it delays no local traffic and loses nothing. Pure.
import type { Millis } from '../../base/units.ts'
import { abbreviated } from '../abbreviated.ts'
import type { ClusterState } from './cluster-state.ts'
import type { Problem, ProblemKind } from './problem.ts'

/** The threshold of the alert KafkaRemoteUploadLag. */
const lagWarningMs: Millis = 300_000
const causesPerTopicMax = 3

export interface TieringSummary {
  readonly topics: number
  readonly uploadLagBytes: number
  readonly uploadLagMs: Millis
}

/** Null without tiered topics. */
export function summarizeTiering({ brokers }: ClusterState): TieringSummary | null {
  const all = brokers.flatMap((it) => it.tieredTopics ?? [])
  if (all.length === 0) return null
  return {
    topics: new Set(all.map((it) => it.name)).size,
    uploadLagBytes: all.reduce((sum, it) => sum + it.uploadLagBytes, 0),
    uploadLagMs: longestLagMs(all),
  }
}

/** One problem for each topic in `partitions` whose remote records are damaged, missing or in doubt. */
export function tieringProblems({ brokers, partitions }: ClusterState): Problem[] {
  const visible = new Set(partitions.map((it) => it.topic))
  const unsafe = brokers
    .flatMap(({ id, tieredTopics = [] }) => tieredTopics.map((it) => ({ id, ...it })))
    .filter((it) => it.isUnsafe && visible.has(it.name))
  return [...Map.groupBy(unsafe, (it) => it.name)].map(([topic, reports]) => {
    const causes = new Set(reports.map((it) => it.problem.replace(/\.?$/, '.')))
    const message = `Tiered storage of ${topic}: ${[...causes].slice(0, causesPerTopicMax).join(' ')}`
    return { kind: 'remote-storage-unsafe', message, nodes: [...new Set(reports.map((it) => it.id))], partitions: [] }
  })
}

/** Names only the topics in `partitions`, which the user may describe. */
export function tieringWarnings({ brokers, partitions }: ClusterState): Problem[] {
  const visible = new Set(partitions.map((it) => it.topic))
  const warnings: Problem[] = []
  for (const { id, tieredTopics = [] } of brokers) {
    const warn = (kind: ProblemKind, message: string) => warnings.push({ kind, message, nodes: [id], partitions: [] })
    const topics = tieredTopics.filter((it) => visible.has(it.name))
    const failing = topics.filter((it) => it.problem !== '' && !it.isUnsafe)
    if (failing[0] !== undefined) {
      const cause = failing[0].problem.replace(/\.$/, '')
      warn('remote-storage-failing', `Tiered storage fails on broker ${id} for ${namesOf(failing)}: ${cause}. Run "odradek doctor".`)
    }
    const behind = topics.filter((it) => it.uploadLagMs > lagWarningMs)
    if (behind.length > 0) {
      const lag = `up to ${Math.round(longestLagMs(behind) / 60_000)} min behind`
      warn('remote-upload-lag', `Broker ${id} is ${lag} with the uploads of ${namesOf(behind)}. The segments stay on the local disks.`)
    }
  }
  return warnings
}

function longestLagMs(topics: readonly { readonly uploadLagMs: Millis }[]): Millis {
  return topics.reduce((max, it) => Math.max(max, it.uploadLagMs), 0)
}

function namesOf(topics: readonly { readonly name: string }[]): string {
  return abbreviated([...new Set(topics.map((it) => it.name))])
}
