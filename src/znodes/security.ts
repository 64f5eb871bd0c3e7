import type { ClusterImage } from '../metadata/image.ts'
import { METADATA_VERSION_LATEST } from '../metadata/metadata-version.ts'
import { newRecord } from '../metadata/new-record.ts'
import type { MetadataRecord } from '../metadata/record-types.ts'
import type { AccessControlEntryRecord } from '../metadata/records/security.ts'
import { recordIn, recordText } from './json.ts'
import { partOf, paths } from './paths.ts'
import type { Znode, ZnodePlan, ZnodeTree } from './znode-tree.ts'

/**
 * ACLs have ids in KRaft, so they are stored in and read from `/odradek/acls/<id>`. The same multi mirrors them for other tools in Kafka's
 * format (ResourceZNode, AclEntry), under `/kafka-acl/<type>/<name>` and `/kafka-acl-extended/prefixed/<type>/<name>`. Delegation tokens
 * are only under `/odradek`, because Kafka's format omits the requester.
 */
export const resourceNames: ReadonlyMap<number, string> = new Map([
  [2, 'Topic'],
  [3, 'Group'],
  [4, 'Cluster'],
  [5, 'TransactionalId'],
  [6, 'DelegationToken'],
  [7, 'User'],
])
/** org.apache.kafka.common.acl.AclOperation, spelled as by SecurityUtils.operationName. Omits operations that Kafka 3.9 does not have. */
export const operationNames: ReadonlyMap<number, string> = new Map([
  [2, 'All'],
  [3, 'Read'],
  [4, 'Write'],
  [5, 'Create'],
  [6, 'Delete'],
  [7, 'Alter'],
  [8, 'Describe'],
  [9, 'ClusterAction'],
  [10, 'DescribeConfigs'],
  [11, 'AlterConfigs'],
  [12, 'IdempotentWrite'],
  [13, 'CreateTokens'],
  [14, 'DescribeTokens'],
])
export const permissionNames: ReadonlyMap<number, string> = new Map([
  [2, 'Deny'],
  [3, 'Allow'],
])
export const LITERAL = 3
export const PREFIXED = 4

/** Whether the name is a valid path component without encoding. Kafka does not encode resource names. */
function isPlainPart(name: string): boolean {
  // oxlint-disable-next-line no-control-regex -- what ZooKeeper refuses in a path
  return name !== '' && name !== '.' && name !== '..' && !/[/\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/.test(name)
}

export function planSecurity(plan: ZnodePlan, image: ClusterImage): void {
  const entries = [...image.security.accessControlEntries()]
  plan.replaceBelow(
    paths.acls,
    entries.map((it) => [`${paths.acls}/${it.id}`, recordText(newRecord('accessControlEntry', METADATA_VERSION_LATEST, it))]),
  )
  planView(
    plan,
    paths.literalAcls,
    entries.filter((it) => it.patternType === LITERAL),
  )
  planView(
    plan,
    paths.prefixedAcls,
    entries.filter((it) => it.patternType === PREFIXED),
  )
  plan.replaceBelow(paths.tokens, tokenZnodes(image))
}

function planView(plan: ZnodePlan, root: string, entries: readonly AccessControlEntryRecord[]): void {
  const byPath = new Map<string, Map<string, object>>()
  for (const entry of entries) {
    const type = resourceNames.get(entry.resourceType)
    const acl = aclOf(entry)
    if (type === undefined || acl === null || !isPlainPart(entry.resourceName)) continue
    const path = `${root}/${type}/${entry.resourceName}`
    const acls = byPath.get(path) ?? new Map<string, object>()
    byPath.set(path, acls.set(JSON.stringify(acl), acl))
  }
  plan.replaceBelow(
    root,
    [...resourceNames.values()].map((type) => [`${root}/${type}`, '']),
  )
  for (const [path, acls] of byPath) plan.put(path, JSON.stringify({ version: 1, acls: [...acls.values()] }))
}

/** Returns null if Kafka 3.9 cannot express the entry. */
function aclOf(entry: AccessControlEntryRecord): object | null {
  const permissionType = permissionNames.get(entry.permissionType)
  const operation = operationNames.get(entry.operation)
  if (permissionType === undefined || operation === undefined) return null
  return { principal: entry.principal, permissionType, operation, host: entry.host }
}

function* tokenZnodes(image: ClusterImage): Iterable<Znode> {
  for (const record of image.security.toRecords(METADATA_VERSION_LATEST)) {
    if (record.type === 'delegationToken') yield [`${paths.tokens}/${partOf(record.message.tokenId)}`, recordText(record)]
  }
}

/** @throws ZnodeError */
export function* securityRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  for (const part of tree.namesBelow(paths.acls)) {
    const path = `${paths.acls}/${part}`
    yield recordIn('accessControlEntry', path, tree.get(path) ?? '')
  }
  for (const part of tree.namesBelow(paths.tokens)) {
    const path = `${paths.tokens}/${part}`
    yield recordIn('delegationToken', path, tree.get(path) ?? '')
  }
}
