// Subjects and their contexts. Confluent's registry counts ids in each context, and names a subject of the context eu ":.eu:orders-value".
import { deadLetterHeaderPrefix } from '../../protocol/dead-letter-headers.ts'
import { jobHeaders, timerTopicSuffix } from '../../protocol/queues/job-timers.ts'
import { isValidTopicName } from '../../protocol/topic-names.ts'
import type { FieldName } from '../records/decoded-record.ts'
import type { RawHeader } from '../records/topic-record.ts'

const originalTopicKey = Buffer.from(`${deadLetterHeaderPrefix}topic`)
const timerKeys = [jobHeaders.delay, jobHeaders.due].map((it) => Buffer.from(it))

/** The subject's prefix, such as ":.eu:". It is empty for the default context, also if the subject names that as ":.:". */
export function contextOf(subject: string): string {
  return /^:\.[^:]+:/.exec(subject)?.[0] ?? ''
}

export function withoutContext(subject: string): string {
  return subject.replace(/^:\.[^:]*:/, '')
}

/** A reference without a context means that of the schema which has it (QualifiedSubject.qualifySubjectWithParent). */
export function inContextOf(parent: string, subject: string): string {
  const context = contextOf(parent)
  return context === '' || contextOf(subject) !== '' ? subject : context + withoutContext(subject)
}

/** The references of a schema of the subject `parent`, as a request must name them. */
export function qualifiedReferences<T extends { readonly subject: string }>(parent: string, references: readonly T[]): T[] {
  return references.map((it) => ({ ...it, subject: inContextOf(parent, it.subject) }))
}

/** The subject under which a field was encoded by default. Dead letters and delayed jobs were encoded for another topic than their own. */
export function writerSubject(topic: string, name: FieldName, headers: readonly RawHeader[]): string {
  // A record that has died twice has the header twice.
  const named = headers.find((it) => it.key.equals(originalTopicKey))?.value?.toString()
  const original = named !== undefined && isValidTopicName(named) ? named : topic
  const isDelayed = original.endsWith(timerTopicSuffix) && headers.some((it) => timerKeys.some((key) => it.key.equals(key)))
  return `${isDelayed ? original.slice(0, -timerTopicSuffix.length) : original}-${name}`
}
