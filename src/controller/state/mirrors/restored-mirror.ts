import type { Epoch } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { isMirrorable, mayMirrorTopic } from '../../../metadata/mirror-patterns.ts'
import {
  gapsMax,
  isRestoring,
  isSwitched,
  linkOf,
  mirrorConfigs,
  parseMirror,
  promotionEpochGap,
  restoreLink,
  type TopicMirror,
  topicMirrorKey,
} from '../../../metadata/mirrors.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { type Outcome, refused } from '../outcome.ts'
import type { ControllerRequest } from '../commands.ts'
import type { ControllerState } from '../state.ts'
import { tieredMirrorProblem } from '../tiering/tiering-rules.ts'
import { firstVersion, sourceEpochMax } from './mirror-writer.ts'
import { followsQueue } from '../../../metadata/queue-parts.ts'
import { enter, withoutTruncation } from './transitions.ts'

type NewTopic = ControllerRequest<'createTopics'>['topics'][number]

/** Leaves room in the config value for the gaps. */
const storedBytesMax = 4000

/** The mirror configs and the lowest leader epoch of a new topic. Only a restored topic brings a state, which it had when it was deleted. */
export function restoredMirror(
  state: ControllerState,
  topic: NewTopic,
  partitions: readonly { readonly leaderEpoch?: Epoch }[],
  { isTiered }: { readonly isTiered: boolean },
): { readonly configs: readonly [string, string][]; readonly firstEpoch: Epoch } | Outcome {
  const text = topic.configs.find((it) => it.name === topicMirrorKey)?.value ?? null
  if (text === null) return { configs: [], firstEpoch: 0 }
  const stored = parseMirror(text)
  const mayHaveState = stored.link === restoreLink ? !isInternalTopic(topic.name) : isMirrorable(topic.name)
  if (!mayHaveState || !isWithinLimits(stored)) return refused('INVALID_CONFIG', 'The mirror state of the restored topic is invalid.')
  const highestEpoch = partitions.reduce((max, it) => Math.max(max, it.leaderEpoch ?? 0), 0)
  const mirror = restoredState(state.image, topic, stored, highestEpoch)
  const problem = isTiered ? tieredMirrorProblem(mirror) : null
  if (problem !== null) return refused('INVALID_CONFIG', problem)
  return { configs: mirrorConfigs({ ...mirror, version: firstVersion(state) }), firstEpoch: Math.max(0, mirror.promotionEpoch) }
}

/** The state comes from a client. */
function isWithinLimits(mirror: TopicMirror): boolean {
  const { gaps, promotionEpoch, sourceTopicId } = mirror
  return (
    Buffer.byteLength(JSON.stringify({ ...mirror, truncateTo: [], gaps: [] })) <= storedBytesMax &&
    /^[\w-]{22}$/.test(sourceTopicId) &&
    gaps.length <= gapsMax &&
    promotionEpoch <= sourceEpochMax
  )
}

/** A mirror returns paused. Without its link it returns stopped, so that its logs are sealed before the first write. */
function restoredState(image: ClusterImage, topic: NewTopic, stored: TopicMirror, highestEpoch: Epoch): TopicMirror {
  if (isSwitched(stored) || isRestoring(stored)) return enter(stored, stored.state, { fencedBy: stored.fencedBy })
  if (stored.state === 'truncating') return withoutTruncation(stored)
  const link = linkOf(image, stored.link)
  const isPartOfQueue = followsQueue(new Map(topic.configs.map((it) => [it.name, it.value ?? ''])))
  if (link?.sourceClusterId === stored.sourceClusterId && mayMirrorTopic(link, topic.name, { isPartOfQueue }))
    return enter(stored, 'paused')
  return enter(stored, 'stopped', { promotionEpoch: highestEpoch + promotionEpochGap })
}
