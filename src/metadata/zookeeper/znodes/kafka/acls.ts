import type { Uuid } from '../../../../base/units.ts'
import { METADATA_VERSION_LATEST } from '../../../metadata-version.ts'
import { newRecord } from '../../../new-record.ts'
import type { MetadataRecord } from '../../../record-types.ts'
import { objectOf, parseObject, stringIn, ZnodeError } from '../json.ts'
import { paths } from '../paths.ts'
import { LITERAL, operationNames, permissionNames, PREFIXED, resourceNames } from '../security.ts'
import type { ZnodeTree } from '../znode-tree.ts'

/**
 * Reads the ACLs (ResourceZNode, AclEntry). Each gets the id that KRaft requires, and the ids are the same on every node. An unreadable
 * entry throws, because skipping it could allow what it denies. @throws ZnodeError
 */
export function* aclRecords(tree: ZnodeTree): Iterable<MetadataRecord> {
  let count = 0
  for (const { path, resourceType, resourceName, patternType } of resourcesIn(tree)) {
    const acls = parseObject(path, tree.get(path) ?? '')['acls']
    if (!Array.isArray(acls)) throw new ZnodeError(path, "'acls' must be a list")
    for (const it of acls) {
      const acl = objectOf(path, it)
      const named = (names: ReadonlyMap<number, string>, key: string): number => idOf(path, names, stringIn(path, acl, key))
      count += 1
      yield newRecord('accessControlEntry', METADATA_VERSION_LATEST, {
        id: entryId(count),
        resourceType,
        resourceName,
        patternType,
        principal: stringIn(path, acl, 'principal'),
        host: stringIn(path, acl, 'host'),
        operation: named(operationNames, 'operation'),
        permissionType: named(permissionNames, 'permissionType'),
      })
    }
  }
}

function* resourcesIn(tree: ZnodeTree) {
  for (const [root, patternType] of [
    [paths.literalAcls, LITERAL],
    [paths.prefixedAcls, PREFIXED],
  ] as const) {
    for (const type of tree.namesBelow(root)) {
      const resourceType = idOf(`${root}/${type}`, resourceNames, type)
      for (const resourceName of tree.namesBelow(`${root}/${type}`))
        yield { path: `${root}/${type}/${resourceName}`, resourceType, resourceName, patternType }
    }
  }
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
