// Brokers write a timer topic's records to its queue's topic with their own rights. Without this check, rights on group T or on topic
// T.timers would be enough to have records appended to any topic T.
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { enablesTimers } from '../../../protocol/access-rules.ts'
import { apis } from '../../../protocol/apis.ts'
import { timersKey, timersPendingKey, timerTopicSuffix } from '../../../protocol/queues/job-timers.ts'
import type { Access } from './access.ts'
import { type Denial, denialOf } from './denials.ts'

export type NewConfigs = readonly { readonly name: string; readonly value: string | null }[]

/** Null unless the configs give timers to a topic that the sender may not change. */
export function timersDenial(access: Access, image: ClusterImage, { type, name }: ConfigResource, configs: NewConfigs): Denial | null {
  const isGroup = type === ResourceType.GROUP
  if (!isGroup && !(type === ResourceType.TOPIC && name.endsWith(timerTopicSuffix))) return null
  const [key, queue] = isGroup ? [timersPendingKey, name] : [timersKey, name.slice(0, -timerTopicSuffix.length)]
  const stored = image.configs.of(type, name).get(key)
  // Every value of the topic's key marks it.
  if (!isGroup && stored !== undefined) return null
  if (!configs.some((it) => it.name === key && it.value !== null && it.value !== stored)) return null
  const { cluster, topic, restore } = apis.createTopics.rules
  if (image.topics.byName(queue) === undefined && (access.has(cluster) || access.has(topic, queue))) return null
  if (access.has(restore) || access.has(apis.produce.rules.topic, queue) || access.authorize(enablesTimers, queue)) return null
  return { ...denialOf.Topic, errorMessage: `Setting ${key} needs Write or AlterConfigs on the queue's topic.` }
}
