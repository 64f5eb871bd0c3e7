// DescribeMirrors: this broker's view of the links, the topics' states and its own replicas.
import type { ClusterImage } from '../../metadata/image.ts'
import { blankMirror, linksOf, mirrorOf } from '../../metadata/mirrors.ts'
import type { Access } from '../../network/server/authorization/access.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { describeMirrorsRequest, describeMirrorsResponse, MirrorReplicaStatus } from '../../protocol/messages/mirrors.ts'
import type { Draft, Message } from '../../protocol/schema.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { FetchStatus } from './fetch/mirror-partition.ts'
import type { MirrorManager } from './mirror-manager.ts'
import { redirectOf } from '../../metadata/redirect.ts'
import { mirrorReplicaOf } from '../replicas/features/replica-features.ts'

const notFetched = { sourceLogStartOffset: -1, sourceHighWatermark: -1, lagMs: -1, intactAt: -1, skippedTo: 0, problem: '', detail: '' }

/** An ordinary topic is described only if the request names it. */
const ordinaryTopic = { ...blankMirror, state: '', version: -1 }

export function describeMirrors(
  request: Message<typeof describeMirrorsRequest>,
  access: Access,
  image: ClusterImage,
  hosted: Pick<HostedPartitions, 'get'>,
  manager: MirrorManager | null,
): Omit<Draft<typeof describeMirrorsResponse>, 'throttleTimeMs'> {
  const { rules } = apis.describeMirrors
  // A switch changes every topic of a link, so its operator and its coordinator must see them all.
  const seesAll = access.has(rules.operator) || access.has(rules.node)
  const isVisible = (topic: string): boolean => seesAll || access.has(rules.topic, topic)
  const topics = [...new Set(request.topics ?? image.topics.names())].flatMap((name) => {
    const topic = image.topics.byName(name)
    const mirror = mirrorOf(image, name)
    if (topic === undefined || (mirror === null && request.topics === null) || !isVisible(name)) return []
    const own = request.includeReplicas ? topic.partitions.flatMap((_, index) => hosted.get(topic.id, index) ?? []) : []
    const replicas = own.map((it) => describeReplica(it, manager?.fetchStatus(it) ?? notFetched, request.includeEpochs))
    return [{ ...(mirror ?? ordinaryTopic), name, topicId: topic.id, partitionCount: topic.partitions.length, replicas }]
  })
  const isShown = ({ topic, group }: { readonly topic: string; readonly group: string }): boolean =>
    (topic === '' || isVisible(topic)) && (group === '' || seesAll || access.has(rules.group, group))
  const links = linksOf(image).map((link) => {
    const status = manager?.coordinatorStatus(link.name) ?? null
    return {
      ...link,
      coordinator: status && { ...status, problems: status.problems.filter(isShown) },
    }
  })
  return { errorCode: ErrorCode.NONE, nextProducerId: image.nextProducerId, links, topics, redirect: redirectOf(image) }
}

function describeReplica(hosted: HostedPartition, fetched: FetchStatus, includeEpochs: boolean): MirrorReplicaStatus {
  const { partition, isLeader, log, replica } = hosted
  const { isReady, aborted } = mirrorReplicaOf(hosted) ?? { isReady: isLeader, aborted: [] }
  return {
    ...fetched,
    partition,
    isLeader,
    leaderEpoch: replica.leaderEpoch,
    logStartOffset: log.logStartOffset,
    logEndOffset: log.logEndOffset,
    highWatermark: replica.highWatermark,
    lastStableOffset: log.lastStableOffset(replica.highWatermark),
    isReady,
    aborted,
    epochs: includeEpochs ? [...log.epochs] : [],
  }
}
