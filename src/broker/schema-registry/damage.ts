// The `schemas-damaged` warnings of `health`. Each message is the same on all brokers, so that `health` shows it once.
import { quoted } from '../../base/log-text.ts'
import type { RegistryState } from '../../coordinators/schemas/registry-state.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'

const namesMax = 5

/** Null if the topic is only compacted, or does not exist. */
export function cleanupPolicyProblem({ view, settings }: Pick<BrokerContext, 'view' | 'settings'>): string | null {
  if (view.image.topics.byName(SCHEMAS_TOPIC) === undefined || !settings.of(SCHEMAS_TOPIC).log.cleanupDelete) return null
  const command = `odradek topic alter ${SCHEMAS_TOPIC} --config cleanup.policy=compact`
  return `Retention would delete the schemas in the topic ${SCHEMAS_TOPIC}. Run "${command}".`
}

/** Compaction never moves the start of a log. */
export function logStartProblem(logStartOffset: number): string | null {
  if (logStartOffset === 0) return null
  return (
    `The topic ${SCHEMAS_TOPIC} has lost its records before offset ${logStartOffset} to retention or a deletion of records. ` +
    'Consumers cannot decode records whose schemas were among them.'
  )
}

export function contentProblems(state: RegistryState): string[] {
  const skipped = [...state.dropped.values()].filter((it) => it.isWholeRecord).map((it) => it.owner)
  const incomplete = state.withMissingReferences().map((it) => `subject ${quoted(it.subject)}`)
  const problems: string[] = []
  if (skipped.length > 0)
    problems.push(
      `The registry cannot read the records of ${listed(skipped)} in the topic ${SCHEMAS_TOPIC}. See schema-record-skipped in the log.`,
    )
  if (incomplete.length > 0)
    problems.push(
      `The topic ${SCHEMAS_TOPIC} has lost versions that are referenced by ${listed(incomplete)}. Import them again with their ids.`,
    )
  return problems
}

export function damageFindings(problems: readonly (string | null)[]): NodeFinding[] {
  const partitions = [`${SCHEMAS_TOPIC}-0`]
  return problems
    .filter((it) => it !== null)
    .map((message) => ({ kind: 'schemas-damaged', message, nodes: [], partitions, isWarning: true }))
}

function listed(names: readonly string[]): string {
  const distinct = [...new Set(names)].sort()
  return distinct.slice(0, namesMax).join(', ') + (distinct.length > namesMax ? ` and ${distinct.length - namesMax} more` : '')
}
