import type { ApiCommandOf, GroupApi, GroupRequest, TopicRights } from '../../../coordinators/groups/commands.ts'
import { apis } from '../../../protocol/apis.ts'
import { canonicalAddress } from '../../../protocol/inet-address.ts'
import type { Access } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'

/** Wraps a request in a command for the group coordinator. */
export function groupCommand<K extends GroupApi>(api: K, request: GroupRequest<K>, context: RequestContext): ApiCommandOf<K> {
  const { apiVersion: version, clientId, access } = context
  const rights = access === undefined ? {} : { topicRights: topicRightsOf(access) }
  return { api, request, context: { version, clientId, clientHost: clientHostOf(context.connection.clientHost), ...rights } }
}

function topicRightsOf(access: Access): TopicRights {
  return { aclVersion: access.aclVersion, mayDescribe: (topic) => access.has(apis.consumerGroupHeartbeat.rules.topic, topic) }
}

/** Formats an address like Java's InetAddress without a host name: `/10.0.0.1`, or `/` and all eight hexadecimal groups. */
export function clientHostOf(address: string): string {
  return `/${canonicalAddress(address)}`
}

/** GroupCoordinatorService.isGroupIdNotEmpty. The empty group id is valid only for offsets, for old clients that do not use groups. */
export function isGroupId(groupId: string): boolean {
  return groupId !== ''
}
