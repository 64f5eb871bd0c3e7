import type { ClusterImage } from '../../metadata/image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { type AclBinding, matchesFilter } from '../security/acls/acl-filter.ts'
import type { Handler } from './handlers.ts'

/** DescribeAcls (29), versions 1–3, on brokers and controllers. The response groups the node's own copy of the ACLs by resource pattern. */
export function describeAclsHandler(image: () => ClusterImage, hasAuthorizer: boolean): Handler<'describeAcls'> {
  return (filter) => {
    if (!hasAuthorizer)
      return { errorCode: ErrorCode.SECURITY_DISABLED, errorMessage: 'No Authorizer is configured on the broker', resources: [] }
    // As in Kafka, only the code for UNKNOWN itself is an error. A code from a newer client matches nothing.
    if ([filter.resourceTypeFilter, filter.patternTypeFilter, filter.operation, filter.permissionType].includes(0))
      return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'DescribeAclsRequest contains UNKNOWN elements', resources: [] }
    const byPattern = new Map<string, AclBinding[]>()
    for (const acl of image().security.accessControlEntries()) {
      if (matchesFilter(filter, acl)) byPattern.getOrInsert(`${acl.resourceType}:${acl.patternType}:${acl.resourceName}`, []).push(acl)
    }
    const resources = [...byPattern.values()].flatMap((acls) =>
      acls.slice(0, 1).map(({ resourceType, resourceName, patternType }) => ({ resourceType, resourceName, patternType, acls })),
    )
    return { errorCode: ErrorCode.NONE, errorMessage: '', resources }
  }
}
