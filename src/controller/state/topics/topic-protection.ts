// Refuses the changes that destroy the state in an internal topic: a deletion, another cleanup policy, and more partitions, which map the
// stored keys to other coordinators. Kafka allows all three.
import type { ConfigLayer } from '../../../config/primitives.ts'
import { topicProtectionKey } from '../../../config/tables/internal-topics.ts'
import { topicSynonyms } from '../../../config/topic-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { isWritable, mirrorOf } from '../../../metadata/mirrors.ts'
import { schemaIdsOf } from '../../../metadata/schema-ids.ts'
import type { NodeFinding } from '../../../protocol/health-fields.ts'
import { SCHEMAS_TOPIC, type StateTopic, stateTopics } from '../../../protocol/internal-topics.ts'
import { type Outcome, refused } from '../outcome.ts'
import { clusterSetting, type ClusterSettingSources, type ControllerState, type RecordBatch } from '../state.ts'

function protectedTopic(state: ClusterSettingSources, name: string): StateTopic | undefined {
  const topic = stateTopics.get(name)
  if (topic === undefined || clusterSetting(state, topicProtectionKey) === false) return undefined
  return name !== SCHEMAS_TOPIC || isRegistryTopicInUse(state.image) ? topic : undefined
}

/**
 * Only the built-in registry counts ids in the metadata, so a dedicated controller needs no setting to recognize it. A mirror or an
 * unfinished restore is a copy: it follows its source, and is repaired by deleting it.
 */
function isRegistryTopicInUse(image: ClusterImage): boolean {
  const exists = image.topics.byName(SCHEMAS_TOPIC) !== undefined
  return exists && schemaIdsOf(image).highestId > 0 && isWritable(mirrorOf(image, SCHEMAS_TOPIC))
}

/** Refuses a deletion or more partitions. Null if the topic is not protected. */
export function protectionRefusal(state: ClusterSettingSources, name: string): Outcome | null {
  const topic = protectedTopic(state, name)
  return topic === undefined ? null : refusal(name, topic, 'cannot be deleted or get more partitions')
}

/** Compares effective values. A wrong value may stay, so that it blocks no other change. `before` is null for a new topic. */
export function protectedConfigRefusal(
  state: ControllerState,
  name: string,
  before: ConfigLayer | null,
  after: ConfigLayer,
): Outcome | null {
  const topic = protectedTopic(state, name)
  if (topic === undefined) return null
  const broken = topic.requiredConfigs.find(([key, required]) => {
    const value = effectiveValue(state, key, after)
    return value !== required && (before === null || value !== effectiveValue(state, key, before))
  })
  return broken === undefined ? null : refusal(name, topic, `needs ${broken.join('=')}`)
}

/** The required configs that a topic would inherit from the brokers, because `overrides` lacks them. */
export function missingRequiredConfigs(state: ControllerState, name: string, overrides: ConfigLayer): StateTopic['requiredConfigs'] {
  return protectedTopic(state, name)?.requiredConfigs.filter(([key]) => !overrides.has(key)) ?? []
}

/** Call this before broker defaults change. A protected topic that inherits one of them gets the required value as its own. */
export function pinRequiredConfigs(state: ControllerState, changedBrokerKeys: readonly string[], out: RecordBatch): void {
  const { topics, configs } = state.image
  for (const topic of stateTopics.keys()) {
    if (topics.byName(topic) === undefined) continue
    for (const [name, value] of missingRequiredConfigs(state, topic, configs.ofTopic(topic))) {
      const isChanged = topicSynonyms.get(name)?.some((it) => changedBrokerKeys.includes(it.name)) === true
      if (isChanged) out.add('config', { resourceType: ResourceType.TOPIC, resourceName: topic, name, value })
    }
  }
}

/** A warning of `health` while the protection is off. */
export function protectionFindings(state: ClusterSettingSources): readonly NodeFinding[] {
  if (clusterSetting(state, topicProtectionKey) !== false) return []
  const message = `Internal topics are not protected, so one request can delete the offsets of all groups. Run ${setCommand(true)}.`
  return [{ kind: 'internal-topics-unprotected', message, nodes: [], partitions: [], isWarning: true }]
}

function effectiveValue({ image, rules }: ControllerState, key: string, overrides: ConfigLayer): string {
  const entries = rules.topicValue(key, overrides, image.configs.clusterDefaults()).split(',')
  return [...new Set(entries)].sort().join()
}

function refusal(name: string, { content }: StateTopic, rule: string): Outcome {
  return refused(
    'POLICY_VIOLATION',
    `Internal topic ${name} stores ${content}, so it ${rule}. To lift this protection, run ${setCommand(false)}.`,
  )
}

function setCommand(isEnabled: boolean): string {
  return `"odradek config set --cluster ${topicProtectionKey.name}=${isEnabled}"`
}
