import type { ServerConfig } from '../../config/server-config.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'

/** Returns one line for each protection in the metadata that a node with this configuration would not enforce. */
export function unenforcedIn(records: readonly MetadataRecord[], config: ServerConfig): readonly string[] {
  const acls = records.filter((it) => it.type === 'accessControlEntry').length
  if (acls === 0 || Boolean(config.staticConfig.get('authorizer.class.name')?.trim())) return []
  return [`${acls} access control entries: all clients may perform all operations, because authorizer.class.name is not set`]
}
