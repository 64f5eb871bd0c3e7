import type { MetadataRecord } from '../../metadata/record-types.ts'

/** The metadata records that Kafka enforces and this release does not. Remove an entry when its feature is implemented. */
const unenforced = [
  ['accessControlEntry', 'access control entries', 'all clients may perform all operations'],
  ['userScramCredential', 'SCRAM credentials', 'clients are not authenticated'],
  ['clientQuota', 'quotas', 'clients are not throttled'],
] as const

/** Returns one line for each kind of protection that the Kafka cluster uses and that would not be enforced here. */
export function unenforcedIn(records: readonly MetadataRecord[]): readonly string[] {
  return unenforced.flatMap(([type, what, then]) => {
    const count = records.filter((it) => it.type === type).length
    return count === 0 ? [] : [`${count} ${what}: ${then}`]
  })
}
