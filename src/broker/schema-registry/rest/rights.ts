// Kafka's ACLs have no resource type for subjects, so a subject uses those of its topic.
import type { SchemaVersion } from '../../../coordinators/schemas/records.ts'
import type { RegistryState } from '../../../coordinators/schemas/registry-state.ts'
import { SCHEMAS_TOPIC } from '../../../protocol/internal-topics.ts'
import { RestError } from '../rest-error.ts'
import type { Call } from './call.ts'

type SubjectOperation = 'DESCRIBE' | 'WRITE' | 'DELETE' | 'ALTER_CONFIGS'

function topicOf(subject: string): string {
  return subject.replace(/(?<=.)-(?:key|value)$/, '')
}

/** DESCRIBE on `_schemas` does not reveal its records, so it must not reveal the schemas either. */
function onAllSubjects(operation: SubjectOperation): SubjectOperation | 'READ' {
  return operation === 'DESCRIBE' ? 'READ' : operation
}

/** A null subject stands for the whole registry. */
export function hasRight({ may }: Call, operation: SubjectOperation, subject: string | null): boolean {
  return (subject !== null && may(operation, 'Topic', topicOf(subject))) || may(onAllSubjects(operation), 'Topic', SCHEMAS_TOPIC)
}

export function requireRight(call: Call, operation: SubjectOperation, subject: string | null): void {
  if (hasRight(call, operation, subject)) return
  const own = subject === null ? '' : `${operation} on the topic '${topicOf(subject)}', or `
  throw new RestError('denied', `The user needs ${own}${onAllSubjects(operation)} on the topic '${SCHEMAS_TOPIC}'.`)
}

/** A user who may read a schema may also read its references, because the schema is useless without them. */
export function mayReadAny(call: Call, state: RegistryState, versions: readonly SchemaVersion[]): boolean {
  const reached = new Set(versions)
  for (const version of reached) {
    if (hasRight(call, 'DESCRIBE', version.subject)) return true
    for (const referrer of state.referrersOf(version)) reached.add(referrer)
  }
  return false
}

/** The refusal does not show whether the version exists. */
export function requireReadable(call: Call, state: RegistryState, name: Pick<SchemaVersion, 'subject' | 'version'>): void {
  const found = state.version(name)
  if (found === undefined || !mayReadAny(call, state, [found])) requireRight(call, 'DESCRIBE', name.subject)
}
