// Chooses the old cluster, and one folder for each topic name. Pure.
import type { Uuid } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { abbreviated } from '../abbreviated.ts'
import type { BucketTopic } from './bucket.ts'

export interface Selection {
  /** Default: all. */
  readonly topics?: readonly string[] | undefined
  /** Needed if the bucket holds several other clusters. */
  readonly clusterId?: string | undefined
  readonly id?: Uuid | undefined
}

interface Destination {
  readonly clusterId: string | null
  readonly topicIds: ReadonlyMap<string | null, Uuid>
  readonly restores: ReadonlyMap<string, { readonly sourceTopicId: Uuid }>
}

export function selectTopics(all: readonly BucketTopic[], destination: Destination, { topics: names = [], id }: Selection) {
  // The new cluster may upload to the same bucket, even under the old cluster's id.
  const lost = all.filter((it) => destination.topicIds.get(it.name) !== (it.object?.topicId ?? it.id))
  const clusterId = selectCluster(lost, destination)
  const byName = Map.groupBy(
    lost.filter((it) => it.clusterId === clusterId),
    (it) => it.name,
  )
  const notFound = (subject: string) =>
    new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `The bucket has no ${subject} to restore. It has ${abbreviated([...byName.keys()])}.`)
  if (id !== undefined && names.length !== 1) throw new AdminError('INVALID_ARGUMENT', '--id needs the name of one topic.')
  const topics = [...new Set(names.length > 0 ? names : byName.keys())].sort().map((name) => {
    const same = (byName.get(name) ?? []).toSorted((a, b) => writtenAt(b) - writtenAt(a))
    const begun = same.find((it) => it.sourceId === destination.restores.get(name)?.sourceTopicId)
    const topic = id === undefined ? (begun ?? same[0]) : same.find((it) => it.id === id)
    if (topic === undefined) throw notFound(`topic ${name}${id === undefined ? '' : ` with the id ${id}`}`)
    return { topic, otherIds: same.filter((it) => it !== topic).map((it) => it.id) }
  })
  return { clusterId, topics }
}

function selectCluster(topics: readonly BucketTopic[], destination: Destination): string {
  const clusters = [...Map.groupBy(topics, (it) => it.clusterId)]
  const foreign = clusters.filter(([id]) => id !== destination.clusterId)
  if (foreign.length > 1) {
    const choices = clusters.map(([id, own]) => {
      const changedAt = new Date(own.reduce((max, it) => Math.max(max, writtenAt(it)), 0)).toJSON()
      return `${id} (${abbreviated(own.map((it) => it.name))}; changed ${changedAt})`
    })
    throw new AdminError('INVALID_ARGUMENT', `The bucket holds several clusters. Select one with --cluster-id: ${choices.join(', ')}.`)
  }
  const [id] = foreign[0] ?? clusters[0] ?? []
  if (id !== undefined) return id
  const remedy = "Check that the URL is the old cluster's odradek.remote.storage.url."
  throw new AdminError('RESOURCE_NOT_FOUND', `The bucket has no topics that this cluster lacks. ${remedy}`)
}

function writtenAt({ object }: BucketTopic): number {
  return object?.writtenAt ?? 0
}
