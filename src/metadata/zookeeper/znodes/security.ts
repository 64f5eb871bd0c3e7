import type { Uuid } from '../../../base/units.ts'
import type { ClusterImage } from '../../image.ts'
import { METADATA_VERSION_LATEST } from '../../metadata-version.ts'
import { newRecord } from '../../new-record.ts'
import type { MetadataRecord } from '../../record-types.ts'
import type { AccessControlEntryRecord } from '../../records/security.ts'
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
export const DENY = 2
export const LITERAL = 3
export const PREFIXED = 4

/** Whether the name is a valid path component without encoding. Kafka does not encode resource names. */
function isPlainPart(name: string): boolean {
  // oxlint-disable-next-line no-control-regex -- what ZooKeeper refuses in a path
  return name !== '' && name !== '.' && name !== '..' && !/[/\u0000-\u001f\u007f-\u009f\ud800-\uf8ff\ufff0-\uffff]/.test(name)
}

/** A larger mirror is left out, so that it cannot exceed the default `jute.maxbuffer` and fail the write. About 5,000 ACLs fit. */
const mirrorBytesMax = 512 * 1024
const mirrorRoots: ReadonlyMap<number, string> = new Map([
  [LITERAL, paths.literalAcls],
  [PREFIXED, paths.prefixedAcls],
])

/** Plans the znodes of the ACLs with these ids, and the mirrors of their resources. Other ACLs are not encoded again. */
export function planAcls(plan: ZnodePlan, tree: ZnodeTree, image: ClusterImage, ids: ReadonlySet<Uuid>): void {
  const changed: AccessControlEntryRecord[] = []
  for (const id of ids) {
    const path = `${paths.acls}/${id}`
    const before = tree.has(path) ? recordIn('accessControlEntry', path, tree.get(path) ?? '') : undefined
    if (before?.type === 'accessControlEntry') changed.push(before.message)
    const after = image.security.accessControlEntry(id)
    if (after === undefined) plan.remove(path)
    else {
      plan.put(path, recordText(newRecord('accessControlEntry', METADATA_VERSION_LATEST, after)))
      changed.push(after)
    }
  }
  planMirrors(plan, image, changed)
}

function planMirrors(plan: ZnodePlan, image: ClusterImage, changed: readonly AccessControlEntryRecord[]): void {
  for (const root of mirrorRoots.values()) for (const type of resourceNames.values()) plan.put(`${root}/${type}`, '')
  const names = new Set(changed.map((it) => it.resourceName))
  const aclsByPath = new Map(changed.map((it) => [mirrorPath(it), new Set<string>()]))
  for (const entry of image.security.accessControlEntries()) {
    const acl = names.has(entry.resourceName) ? aclOf(entry) : null
    if (acl !== null) aclsByPath.get(mirrorPath(entry))?.add(JSON.stringify(acl))
  }
  for (const [path, acls] of aclsByPath) {
    if (path === null) continue
    const text = `{"version":1,"acls":[${[...acls].join(',')}]}`
    if (acls.size === 0 || Buffer.byteLength(text) > mirrorBytesMax) plan.remove(path)
    else plan.put(path, text)
  }
}

/** Returns null if Kafka's layout has no path for the resource. */
function mirrorPath({ resourceType, resourceName, patternType }: AccessControlEntryRecord): string | null {
  const [root, type] = [mirrorRoots.get(patternType), resourceNames.get(resourceType)]
  return root === undefined || type === undefined || !isPlainPart(resourceName) ? null : `${root}/${type}/${resourceName}`
}

export function planTokens(plan: ZnodePlan, image: ClusterImage): void {
  plan.replaceBelow(paths.tokens, tokenZnodes(image))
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
