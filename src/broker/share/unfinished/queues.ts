// A queue is a topic and a share group of the same name, where the group has a dead-letter topic.
import { deadLetterTopicOf } from '../../../config/dead-letter-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'

/** Null if there is no queue of that name. */
export function deadLetterTopicOfQueue({ configs, topics }: ClusterImage, name: string): string | null {
  return topics.byName(name) === undefined ? null : deadLetterTopicOf(configs.of(ResourceType.GROUP, name))
}

export function* queuesOf(image: ClusterImage): Iterable<{ readonly name: string; readonly deadLetterTopic: string }> {
  for (const { type, name } of image.configs.all()) {
    const deadLetterTopic = type === ResourceType.GROUP ? deadLetterTopicOfQueue(image, name) : null
    if (deadLetterTopic !== null) yield { name, deadLetterTopic }
  }
}
