// The findings of a promotion's check, which the command and the link coordinator must interpret alike.
import { javaHashCode } from '../base/java-hash.ts'
import { type Millis, partitionName } from '../base/units.ts'
import type { findingFields, promotionFields } from '../protocol/messages/mirrors.ts'
import type { StructOf } from '../protocol/schema.ts'
import { gapsMax, type TopicMirror } from './mirrors.ts'

/** A `blocker` prevents the promotion, a `loss` needs the operator's consent, and a `wait` should end by itself. */
export const severities = ['blocker', 'loss', 'wait', 'note'] as const
export type Finding = StructOf<typeof findingFields>
export type PromotionSettings = StructOf<typeof promotionFields>

export const noPromotion: PromotionSettings = { redirects: false, acceptedLosses: '', pauseMsMax: 0 }
export const noCoordinator = finding('wait', 'no-coordinator', '', 'No broker coordinates the link at present.')

const basePauseMs: Millis = 10_000
const pauseMsPerPartition: Millis = 2

export function promotionSettings({ redirects, acceptedLosses, pauseMsMax }: PromotionSettings): PromotionSettings {
  return { redirects, acceptedLosses, pauseMsMax }
}

/** The time for which a promotion may stop writes before it is cancelled. */
export function pauseLimitMs({ pauseMsMax }: PromotionSettings, topics: readonly { readonly partitionCount: number }[]): Millis {
  return pauseMsMax > 0 ? pauseMsMax : topics.reduce((sum, it) => sum + it.partitionCount * pauseMsPerPartition, basePauseMs)
}

export function finding(severity: (typeof severities)[number], kind: string, subject: string, detail: string): Finding {
  return { severity, kind, subject, detail }
}

/** A gap is not a loss of the promotion, because the source no longer has those records either. */
export function gapFindings(topic: string, { gaps }: Pick<TopicMirror, 'gaps'>): Finding[] {
  const listed = gaps.map(({ partition, from, to }) =>
    finding('note', 'gap', partitionName(topic, partition), `The source deleted offsets ${from} to ${to - 1} before they were copied.`),
  )
  const detail =
    `Only the latest ${gapsMax} gaps are stored. The brokers logged earlier ones as mirror-offsets-skipped. ` +
    'A partition that ends before such a gap reuses its offsets, so reset positions that are stored outside groups.'
  return gaps.length < gapsMax ? listed : [...listed, finding('note', 'earlier-gaps', topic, detail)]
}

export function withSeverity(findings: readonly Finding[], severity: (typeof severities)[number]): Finding[] {
  return findings.filter((it) => it.severity === severity)
}

/** Identifies a set of losses of any size within one config value. Empty if there is none. */
export function lossDigest(findings: readonly Finding[]): string {
  const keys = [...new Set(withSeverity(findings, 'loss').map((it) => `${it.kind} ${it.subject}`))].sort()
  return keys.length === 0 ? '' : `${keys.length}:${javaHashCode(keys.join('\n'))}`
}

export function findingText({ kind, subject, detail }: Finding): string {
  return subject === '' ? detail : `${subject} (${kind}): ${detail}`
}
