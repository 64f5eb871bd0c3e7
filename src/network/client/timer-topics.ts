import { timersKey } from '../../protocol/queues/job-timers.ts'
import { isValidTopicName } from '../../protocol/topic-names.ts'
import type { AdminClient } from './admin-client.ts'
import { describeConfigs, ownSource } from './configs.ts'

/** Those of the topics that hold delayed jobs. The name alone does not show that. Rejects if the user may not describe one of them. */
export async function timerTopicsAmong(client: AdminClient, names: readonly string[]): Promise<string[]> {
  const resources = names.filter(isValidTopicName).map((name) => ({ type: 'topic', name }) as const)
  const topics = await describeConfigs(client, resources, { keys: [timersKey], ignoreMissing: true, ignoreForbidden: true })
  return topics.filter((topic) => topic.configs.some((it) => it.source === ownSource(topic))).map((it) => it.name)
}
