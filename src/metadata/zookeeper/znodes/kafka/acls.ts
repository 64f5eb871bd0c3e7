import { parentOf } from '../../../../base/parent-path.ts'
import type { Uuid } from '../../../../base/units.ts'
import type { AclEntry } from '../../../external-change.ts'
import { METADATA_VERSION_LATEST } from '../../../metadata-version.ts'
import { newRecord } from '../../../new-record.ts'
import type { MetadataRecord } from '../../../record-types.ts'
import { objectOf, parseObject, stringIn, ZnodeError } from '../json.ts'
import { paths } from '../paths.ts'
import { LITERAL, operationNames, permissionNames, PREFIXED, resourceNames } from '../security.ts'
import { lastPartOf, type ZnodeTree } from '../znode-tree.ts'

/**
 * Reads the ACLs (ResourceZNode, AclEntry). Each gets the id that KRaft requires, and the ids are the same on every node. An unreadable
 * entry throws, because skipping it could allow what it denies. @throws ZnodeError
 */
export function* aclRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  let count = 0
  for (const path of aclZnodePaths(tree)) {
    for (const acl of aclsAt(path, tree.get(path) ?? '')) {
      count += 1
      yield newRecord('accessControlEntry', METADATA_VERSION_LATEST, { id: entryId(count), ...acl })
    }
  }
}

/** Whether the znode is the parent of the resources of one type. */
export function isAclTypePath(path: string): boolean {
  const parent = parentOf(path)
  return parent === paths.literalAcls || parent === paths.prefixedAcls
}

export function* aclZnodePaths(tree: ZnodeTree): Iterable<string> {
  for (const root of [paths.literalAcls, paths.prefixedAcls])
    for (const type of tree.namesBelow(root)) for (const name of tree.namesBelow(`${root}/${type}`)) yield `${root}/${type}/${name}`
}

/** The entries of one resource's znode. @throws ZnodeError */
export function aclsAt(path: string, text: string): readonly AclEntry[] {
  const typePath = parentOf(path)
  const resourceType = idOf(typePath, resourceNames, lastPartOf(typePath))
  const { acls } = parseObject(path, text)
  if (!Array.isArray(acls)) throw new ZnodeError(path, "'acls' must be a list")
  return acls.map((it: unknown) => {
    const acl = objectOf(path, it)
    const named = (names: ReadonlyMap<number, string>, key: string): number => idOf(path, names, stringIn(path, acl, key))
    return {
      resourceType,
      resourceName: lastPartOf(path),
      patternType: parentOf(typePath) === paths.literalAcls ? LITERAL : PREFIXED,
      principal: stringIn(path, acl, 'principal'),
      host: stringIn(path, acl, 'host'),
      operation: named(operationNames, 'operation'),
      permissionType: named(permissionNames, 'permissionType'),
    }
  })
}

/** Kafka treats these names as case-insensitive. */
function idOf(path: string, names: ReadonlyMap<number, string>, text: string): number {
  const found = [...names].find(([, name]) => name.toLowerCase() === text.toLowerCase())
  if (found === undefined) throw new ZnodeError(path, `'${text}' is not known`)
  return found[0]
}

const idPrefix = 'migrated'

function entryId(count: number): Uuid {
  const bytes = Buffer.alloc(16)
  bytes.write(idPrefix, 'latin1')
  bytes.writeBigUInt64BE(BigInt(count), idPrefix.length)
  return bytes.toString('base64url')
}
