// The warnings about tiered storage. They leave the cluster healthy, because a failing store delays no local traffic. Pure.
import type { Millis } from '../../base/units.ts'
import { abbreviated } from '../abbreviated.ts'
import type { ClusterState } from './cluster-state.ts'
import type { Problem, ProblemKind } from './evaluate.ts'

/** The threshold of the alert KafkaRemoteUploadLag. */
const lagWarningMs: Millis = 300_000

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

/** Names only the topics in `partitions`, which the user may describe. */
export function tieringWarnings({ brokers, partitions }: ClusterState): Problem[] {
  const visible = new Set(partitions.map((it) => it.topic))
  const warnings: Problem[] = []
  for (const { id, tieredTopics = [] } of brokers) {
    const warn = (kind: ProblemKind, message: string) => warnings.push({ kind, message, nodes: [id], partitions: [] })
    const topics = tieredTopics.filter((it) => visible.has(it.name))
    const failing = topics.filter((it) => it.problem !== '')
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
  return abbreviated(topics.map((it) => it.name))
}
