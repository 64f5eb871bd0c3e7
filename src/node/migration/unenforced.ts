import type { MetadataRecord } from '../../metadata/record-types.ts'

/** Returns one line for each protection in the metadata that the migrated node would not enforce. */
export function unenforcedIn(records: readonly MetadataRecord[], hasAuthorizer: boolean): readonly string[] {
  const acls = records.filter((it) => it.type === 'accessControlEntry').length
  if (acls === 0 || hasAuthorizer) return []
  return [`${acls} access control entries: all clients may perform all operations, because authorizer.class.name is not set`]
}
