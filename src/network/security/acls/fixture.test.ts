import { AclOperation, AclResource, type Resource } from '../../../protocol/access-rules.ts'
import { userPrincipal } from '../principal.ts'
import { type Acl, PatternType, PermissionType } from './acl.ts'
import { Authorizer, type Requester } from './authorizer.ts'

export const alice: Requester = { principal: userPrincipal('alice'), clientHost: '10.0.0.1' }
export const admin: Requester = { principal: userPrincipal('admin'), clientHost: '10.0.0.1' }

let created = 0

/** An ALLOW for alice from any host. A name that ends with `*` after at least one character is a prefix. */
export function allow(operation: keyof typeof AclOperation, resource: Resource, name: string, changes: Partial<Acl> = {}): Acl {
  const isPrefix = name.length > 1 && name.endsWith('*')
  created += 1
  return {
    id: `${String(created).padStart(21, 'A')}A`,
    resourceType: AclResource[resource],
    resourceName: isPrefix ? name.slice(0, -1) : name,
    patternType: isPrefix ? PatternType.PREFIXED : PatternType.LITERAL,
    principal: 'User:alice',
    host: '*',
    operation: AclOperation[operation],
    permissionType: PermissionType.ALLOW,
    ...changes,
  }
}

export function deny(operation: keyof typeof AclOperation, resource: Resource, name: string, changes: Partial<Acl> = {}): Acl {
  return allow(operation, resource, name, { permissionType: PermissionType.DENY, ...changes })
}

/** A loaded authorizer whose super user is admin. */
export function authorizerWith(acls: readonly Acl[], allowsIfNoAcl = false): Authorizer {
  const authorizer = new Authorizer({ superUsers: new Set([admin.principal.text]), allowsIfNoAcl })
  for (const acl of acls) authorizer.add(acl)
  authorizer.isLoaded = true
  return authorizer
}
