// Builds the content of a topic object.
import { topicText } from '../../../config/layers.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import type { TopicObject } from '../../../log/remote/topic-object.ts'
import { withoutControllerKeys } from '../../../metadata/controller-keys.ts'

/** Stored even if the topic inherits them, because the defaults of another cluster could delete or reject restored records. */
const inheritedKeys = [
  'retention.ms',
  'retention.bytes',
  'local.retention.ms',
  'local.retention.bytes',
  'segment.bytes',
  'max.message.bytes',
]

export function configsToStore(topic: ConfigLayer, broker: ConfigLayer): TopicObject['configs'] {
  const own = [...withoutControllerKeys(topic).keys()].filter((name) => !name.endsWith('.throttled.replicas'))
  return [...new Set([...own, ...inheritedKeys])].sort().map((name) => ({ name, value: topicText(topic, broker, name) ?? '' }))
}
