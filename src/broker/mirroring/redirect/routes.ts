// This cluster's addresses and leaders, as a source gives them to its clients.
import { NO_NODE } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { mirrorOf } from '../../../metadata/mirrors.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { Redirect, Routes } from '../../../protocol/messages/redirects.ts'
import type { MetadataView } from '../../metadata/metadata-view.ts'

export type ListenerPair = Omit<Redirect['listeners'][number], 'brokers'>

export function withBrokers(pairs: readonly ListenerPair[], brokers: Iterable<BrokerImage>): Redirect['listeners'] {
  const sorted = [...brokers].sort((a, b) => a.id - b.id)
  return pairs.map(({ name, target }) => ({
    name,
    target,
    brokers: sorted.flatMap(({ id, endpoints, rack }) =>
      endpoints.filter((it) => it.name === target).map(({ host, port }) => ({ nodeId: id, host, port, rack: rack ?? '' })),
    ),
  }))
}

/** The source cannot apply this cluster's ACLs. With an authorizer, it therefore learns only of the topics that it has itself. */
export function routesOf({ image, acls }: MetadataView, { link, listeners }: Redirect): Routes {
  const isShared = (name: string): boolean =>
    acls === null || name === OFFSETS_TOPIC || name === TRANSACTIONS_TOPIC || mirrorOf(image, name)?.link === link
  return {
    listeners: withBrokers(
      listeners,
      [...image.brokers.all()].filter((it) => !it.fenced),
    ),
    topics: [...image.topics.all()]
      .filter((it) => isShared(it.name))
      .map(({ name, id, partitions }) => ({
        name,
        topicId: id,
        partitions: Array.from(partitions, (it) => ({
          leaderId: it?.leader ?? NO_NODE,
          leaderEpoch: it?.leaderEpoch ?? -1,
          replicaNodes: it?.replicas ?? [],
          isrNodes: it?.isr ?? [],
        })),
      })),
  }
}
