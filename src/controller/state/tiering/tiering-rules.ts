// Validates the tiered storage keys of a topic. Where Kafka's LogConfig has the same rule, the message has its key words.
import { enablesTiering, remoteFolderKey } from '../../../config/effective-topic-config.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { isRestoring, isSwitched, mirrorOf, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { RegisteredFeature } from '../../../metadata/session-times.ts'
import { remoteFolderOf, tieringFeature } from '../../../metadata/tiered-topics.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { ControllerState } from '../state.ts'

type ValueOf = (name: string) => string

const keysThatNeedStore = ['remote.storage.enable', 'local.retention.ms', 'local.retention.bytes', 'odradek.remote.upload.max.delay.ms']
const sameAsTotal = -2

export function supportsTiering({ features }: { readonly features: readonly RegisteredFeature[] }): boolean {
  return features.some((it) => it.name === tieringFeature.name)
}

/** Checks a topic's new overrides. `before` is empty for a new topic. Returns null, or the message for INVALID_CONFIG. */
export function tieringProblem({ image, rules }: ControllerState, topic: string, before: ConfigLayer, after: ConfigLayer): string | null {
  const valuesOf = (configs: ConfigLayer) => (name: string) => rules.topicValue(name, configs, image.configs.clusterDefaults())
  const valueOf = valuesOf(after)
  const needsStore = keysThatNeedStore.find((name) => after.has(name) && valueOf(name) !== valuesOf(before)(name) && !isOff(name, valueOf))
  const unsupported = needsStore === undefined ? null : supportProblem(image, needsStore)
  if (unsupported !== null) return unsupported
  if (!enablesTiering(after)) return enablesTiering(before) && remoteFolderOf(image, topic) !== null ? disablingProblem(valueOf) : null
  const problem = settingsProblem(valueOf)
  if (!enablesTiering(before)) return topicProblem(image, topic) ?? problem
  // A conflict that a changed cluster default has caused must not block other changes, such as the throttles of a reassignment.
  return problem === settingsProblem(valuesOf(before)) ? null : problem
}

function isOff(name: string, valueOf: ValueOf): boolean {
  return name.startsWith('local.') ? Number(valueOf(name)) === sameAsTotal : ['false', '-1'].includes(valueOf(name))
}

function supportProblem(image: ClusterImage, key: string): string | null {
  const node = [...image.brokers.all(), ...image.controllers.all()].find((it) => !supportsTiering(it))
  if (node === undefined) return null
  const disabled = 'Tiered Storage functionality is disabled in the broker'
  if (key.startsWith('local.')) return `${disabled}: use ${key.replace('local.', '')} in place of ${key}.`
  return (
    `${disabled}. Topic cannot be configured with remote log storage. Node ${node.id} has no store, or runs Kafka. ` +
    'Set remote.log.storage.system.enable=true and odradek.remote.storage.url on every broker.'
  )
}

function disablingProblem(valueOf: ValueOf): string | null {
  if (valueOf('remote.log.delete.on.disable') === 'true') return null
  return (
    'It is invalid to disable remote storage without deleting remote data. To keep the data readable and stop uploads, set ' +
    '`remote.storage.enable=true,remote.log.copy.disable=true`. To delete it, set `remote.storage.enable=false,remote.log.delete.on.disable=true`.'
  )
}

export function tieredMirrorProblem(mirror: TopicMirror | null): string | null {
  if (mirror === null || isSwitched(mirror) || isRestoring(mirror)) return null
  return 'Remote log storage cannot be enabled for a mirror topic. Promote the topic or fail over first.'
}

function topicProblem(image: ClusterImage, topic: string): string | null {
  if (isInternalTopic(topic)) return `Remote log storage cannot be enabled for the internal topic ${topic}.`
  const problem = tieredMirrorProblem(mirrorOf(image, topic))
  if (problem !== null) return problem
  if (!image.configs.ofTopic(topic).has(remoteFolderKey) || remoteFolderOf(image, topic) !== null) return null
  // A replica that never saw tiering turned off would keep a log start within the deleted data.
  const replicas = image.topics.byName(topic)?.partitions.flatMap((it) => it?.replicas ?? [])
  const absent = replicas?.find((id) => !image.brokers.isActive(id))
  return absent === undefined ? null : `Remote log storage cannot be enabled again while broker ${absent}, which has a replica, is offline.`
}

function settingsProblem(valueOf: ValueOf): string | null {
  if (valueOf('cleanup.policy').includes('compact'))
    return 'Remote log storage only supports topics with cleanup.policy=delete or an empty cleanup.policy, not compacted topics.'
  return retentionProblem(valueOf, 'bytes') ?? retentionProblem(valueOf, 'ms')
}

function retentionProblem(valueOf: ValueOf, unit: 'ms' | 'bytes'): string | null {
  const [totalKey, localKey, lagKey] = [`retention.${unit}`, `local.retention.${unit}`, `remote.copy.lag.${unit}`] as const
  const invalid = (key: string, reason: string): string => `Invalid value ${valueOf(key)} for configuration ${key}: ${reason}`
  const total = Number(valueOf(totalKey))
  const local = Number(valueOf(localKey)) === sameAsTotal ? total : Number(valueOf(localKey))
  if (total >= 0 && local === -1) return invalid(localKey, `Value must not be -1 as ${totalKey} value is set as ${total}.`)
  if (total >= 0 && local > total) return invalid(localKey, `Value must not be more than ${totalKey} property value: ${total}`)
  if (local >= 0 && Number(valueOf(lagKey)) > local) return invalid(lagKey, `Value must not exceed ${localKey} (effective value: ${local})`)
  if (local !== total && valueOf('remote.log.copy.disable') === 'true')
    return `When \`remote.log.copy.disable\` is set to true, \`${localKey}\` must be -2 or equal to \`${totalKey}\`, because new segments stay local.`
  return null
}
