import { matchesTopic, mayMirrorTopic } from '../../metadata/mirror-patterns.ts'
import type { MirrorLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { timerTopicsAmong } from '../../network/client/timer-topics.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { companionTopics } from '../../protocol/queues/layout.ts'
import { layoutOf, withDeadLetterTopics } from '../queues/queue.ts'
import { describeMirrors } from './describe-mirrors.ts'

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

/** The dead-letter and timer topics of the queues among these topics, by this cluster's settings. */
export async function queuePartsOf(client: AdminClient, names: readonly string[]): Promise<Set<string>> {
  const queues = await withDeadLetterTopics(client, names)
  const candidates = queues.map((it) => timerTopicOf(it.name))
  const timerTopics = new Set(await timerTopicsAmong(client, candidates))
  return new Set(queues.flatMap((it) => companionTopics(layoutOf(it, (topic) => timerTopics.has(topic)))))
}

/** A switch of single topics also takes the dead-letter and timer topics of their queues, if the link mirrors them. */
export async function withWholeQueues(client: AdminClient, link: string, names: readonly string[] = []): Promise<readonly string[]> {
  const parts = await queuePartsOf(client, names)
  if (parts.size === 0) return names
  const mirrored = (await describeMirrors(client)).topics.filter((it) => it.link === link && it.state !== 'fenced' && parts.has(it.name))
  return [...new Set([...names, ...mirrored.map((it) => it.name)])]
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
