import { matchesTopic, mayMirrorTopic } from '../../metadata/mirror-patterns.ts'
import type { MirrorLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'

/** The source's topics that the patterns match, and its schemas if this cluster has a registry and they are not in `takenByOtherLinks`. */
export async function selectedTopics<Topic extends { readonly name: string }>(
  client: AdminClient,
  link: Pick<MirrorLink, 'topics' | 'excludedTopics'>,
  topics: readonly Topic[],
  takenByOtherLinks: readonly { readonly name: string }[],
): Promise<Topic[]> {
  const implied = topics.find(({ name }) => mayMirrorTopic(link, name) && !matchesTopic(link, name))
  const isIncluded = implied !== undefined && !takenByOtherLinks.some((it) => it.name === implied.name) && (await hasSchemaRegistry(client))
  return topics.filter((it) => (it === implied ? isIncluded : matchesTopic(link, it.name)))
}

async function hasSchemaRegistry(client: AdminClient): Promise<boolean> {
  try {
    const { errorCode } = await client.toAny(apis.callSchemaRegistry, { method: 'GET', path: '/schemas/types', body: Buffer.alloc(0) })
    return errorCode !== ErrorCode.RESOURCE_NOT_FOUND
  } catch (error) {
    if (hasCode(error, 'UNSUPPORTED_VERSION')) return false
    throw error
  }
}
