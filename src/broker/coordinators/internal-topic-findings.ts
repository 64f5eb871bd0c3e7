// The warnings of `health` about the coordinators' topics. They cover the changes that no controller has refused: those made while the
// protection was off, under Kafka or an earlier release, or in server.properties.
import { topicValue } from '../../config/layers.ts'
import { firstEpochOf } from '../../metadata/deleted-epochs.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { isInternalTopic, stateTopics } from '../../protocol/internal-topics.ts'
import { isRestoredFrom } from '../../protocol/restored-topic-id.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { DeletedLogs } from '../log-dirs/deleted-logs.ts'

export function* internalTopicFindings(
  { view: { image }, settings }: Pick<BrokerContext, 'view' | 'settings'>,
  deletedLogs: Pick<DeletedLogs, 'keeps'>,
): Iterable<NodeFinding> {
  for (const [name, { content, requiredConfigs }] of stateTopics) {
    if (!isInternalTopic(name)) continue
    const topic = image.topics.byName(name)
    // The next client creates the topic again, often within a second. The kept logs show the deletion for as long as it can be undone.
    const wasDeleted = topic === undefined ? firstEpochOf(image, name) > 0 : deletedLogs.keeps(name) && !isRestoredFrom(topic.id, name)
    if (wasDeleted)
      yield warning(
        'internal-topic-deleted',
        `Internal topic ${name} was deleted, with ${content}. Run "odradek topic restore" now to see whether it can be restored.`,
      )
    if (topic === undefined) continue
    const wrong = requiredConfigs.filter(
      ([key, value]) => String(topicValue(image.configs.ofTopic(name), settings.ofBroker(), key)) !== value,
    )
    if (wrong.length === 0) continue
    const command = `odradek config set --topic ${name} ${wrong.map((it) => it.join('=')).join(' ')}`
    yield warning(
      'internal-topic-misconfigured',
      `Internal topic ${name} has a cleanup setting that endangers ${content}. Run "${command}".`,
    )
  }
}

function warning(kind: string, message: string): NodeFinding {
  return { kind, message, nodes: [], partitions: [], isWarning: true }
}
