import { addressOf } from '../../../base/address.ts'
import type { Borrowed } from '../../../base/borrowed.ts'
import { type Epoch, type Millis, NO_UUID, type Offset, partitionName, type TopicPartition, type Uuid } from '../../../base/units.ts'
import type { AdminClient, Endpoint } from '../../../network/client/admin-client.ts'
import { check, onlyResult } from '../../../network/client/admin-error.ts'
import { requestError } from '../../../network/client/connection-errors.ts'
import { earliestTimestamp, latestTimestamp } from '../../../network/client/offsets.ts'
import { Peer, PeerError } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import type { FetchRequestDraft, FetchResponse } from '../../../protocol/messages/fetch.ts'

/** Long enough for a full response over a slow network. A dead leader is detected earlier, through the metadata. */
const requestOptions = { timeoutMs: 30_000 }
const dialTimeoutMs: Millis = 4_000
const responseBytesMax = 128 * 1024 * 1024
/** Fetch has `lastFetchedEpoch` from this version on, and topic names up to it. */
const epochsAndNamesVersion = 12
const consumerId = -1
const timestamps = { latest: latestTimestamp, earliest: earliestTimestamp }

export interface SourcePartition extends TopicPartition {
  readonly currentLeaderEpoch: Epoch
}

/** Returns the result for one partition of a request. @throws AdminError */
type Results<T> = (partition: TopicPartition) => T

/** A consumer's connection to one source broker. Callers use local topic ids in every Fetch version. Methods reject with AdminError. */
export class SourceConnection {
  readonly address: string
  private readonly peer: Peer
  private readonly sourceTopics = new Map<Uuid, { readonly topic: string; readonly topicId: Uuid }>()
  private readonly localIdByName = new Map<string, Uuid>()
  private readonly localIdById = new Map<Uuid, Uuid>()

  constructor({ ports, options }: AdminClient, { host, port }: Endpoint) {
    this.address = addressOf({ host, port })
    this.peer = new Peer(ports, { host, port, clientId: options.clientId ?? '', dialTimeoutMs, responseBytesMax })
  }

  addTopic(topic: string, localId: Uuid, sourceId: Uuid): void {
    this.sourceTopics.set(localId, { topic, topicId: sourceId })
    this.localIdByName.set(topic, localId)
    this.localIdById.set(sourceId, localId)
  }

  close(): void {
    this.peer.close()
  }

  /** False before Kafka 2.7, where a consumer must compare the logs with `epochEnds`. */
  detectsDivergence(): Promise<boolean> {
    return this.explained(this.peer.withVersion(apis.fetch, requestOptions, (version) => Promise.resolve(version >= epochsAndNamesVersion)))
  }

  /** The records are valid until `take` returns. */
  fetch<T>(request: FetchRequestDraft, take: (response: Borrowed<FetchResponse>) => T): Promise<T> {
    const send = (highest: number): Promise<T> => {
      const version = this.localIdById.has(NO_UUID) ? Math.min(highest, epochsAndNamesVersion) : highest
      return this.peer.requestInPlace(apis.fetch, version, this.toSource(request, version), requestOptions, (it) =>
        take(this.toLocal(it, version)),
      )
    }
    return this.explained(this.peer.withVersion(apis.fetch, requestOptions, send))
  }

  async offsets(partitions: readonly SourcePartition[], which: keyof typeof timestamps): Promise<Results<{ readonly offset: Offset }>> {
    const topics = Array.from(
      Map.groupBy(partitions, (it) => it.topic),
      ([name, all]) => ({
        name,
        partitions: all.map((it) => ({
          partitionIndex: it.partition,
          currentLeaderEpoch: it.currentLeaderEpoch,
          timestamp: timestamps[which],
        })),
      }),
    )
    const response = await this.explained(
      this.peer.requestNegotiated(apis.listOffsets, { replicaId: consumerId, isolationLevel: 0, topics }, requestOptions),
    )
    const results = response.topics.flatMap((topic) =>
      topic.partitions.map((it) => ({ ...it, topic: topic.name, partition: it.partitionIndex })),
    )
    return indexed(results, "list the source's offsets")
  }

  async epochEnds(
    partitions: readonly (SourcePartition & { readonly leaderEpoch: Epoch })[],
  ): Promise<Results<{ readonly leaderEpoch: Epoch; readonly endOffset: Offset }>> {
    const topics = Array.from(
      Map.groupBy(partitions, (it) => it.topic),
      ([topic, all]) => ({ topic, partitions: all }),
    )
    const response = await this.explained(
      this.peer.requestNegotiated(apis.offsetForLeaderEpoch, { replicaId: consumerId, topics }, requestOptions),
    )
    const results = response.topics.flatMap(({ topic, partitions: all }) => all.map((it) => ({ ...it, topic })))
    return indexed(results, "read the source's leader epochs")
  }

  private toSource(request: FetchRequestDraft, version: number): FetchRequestDraft {
    const topics = request.topics.map(({ topicId = NO_UUID, partitions }) => ({
      ...this.sourceTopics.get(topicId),
      partitions: version >= epochsAndNamesVersion ? partitions : partitions.map((it) => ({ ...it, lastFetchedEpoch: -1 })),
    }))
    const forgottenTopicsData = (request.forgottenTopicsData ?? []).map((it) => ({
      ...it,
      ...this.sourceTopics.get(it.topicId ?? NO_UUID),
    }))
    return { ...request, topics, forgottenTopicsData }
  }

  private toLocal(response: Borrowed<FetchResponse>, version: number): Borrowed<FetchResponse> {
    const responses = response.responses.map((it) => {
      const localId = version > epochsAndNamesVersion ? this.localIdById.get(it.topicId) : this.localIdByName.get(it.topic)
      return { ...it, topicId: localId ?? NO_UUID }
    })
    return { ...response, responses }
  }

  private explained<T>(request: Promise<T>): Promise<T> {
    return request.catch((error: unknown) => {
      throw error instanceof PeerError ? requestError(error, this.peer) : error
    })
  }
}

function indexed<T extends TopicPartition & { readonly errorCode: number }>(results: readonly T[], action: string): Results<T> {
  const byName = Map.groupBy(results, (it) => partitionName(it.topic, it.partition))
  return ({ topic, partition }) => {
    const result = onlyResult(byName.get(partitionName(topic, partition)) ?? [], action)
    check(result.errorCode, action)
    return result
  }
}
