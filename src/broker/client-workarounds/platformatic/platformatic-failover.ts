import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Millis, NodeId, Offset, Uuid } from '../../../base/units.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { mirrorOf } from '../../../metadata/mirrors.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import {
  type ConnectionContext,
  mapResponse,
  type RequestContext,
  type RequestOf,
  type ResponseDraftOf,
} from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import type { InterruptibleContext } from '../../api/fetch/fetch.ts'
import { withoutRecords } from '../../api/fetch/fetch-read.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { PlatformaticRecognition } from './recognition.ts'
import { fetchWithoutHints, produceWithoutHints } from './without-hints.ts'

/** Twice the client's request timeout, after which it retries a fetch at a vanished host. */
const aliasDurationMs: Millis = 60_000

/** A connection that fetches. */
interface Reader {
  /** The brokers that the client may be fetching from too. Its other topics are unknown here, so the leaders of all topics count. */
  readonly leaders: Set<NodeId>
  /** Its previous fetch got the empty response. */
  wasEmptied: boolean
}

/**
 * Keeps a stream of @platformatic/kafka alive when leaders move. The client retries a failed fetch unchanged at the same node id, and ends
 * the stream after three retries, or at once if Metadata omits that id. It groups its partitions by leader again only after a success.
 *
 * - Metadata lists a fenced broker with this broker's address, so that the retry reaches a live broker.
 * - A fetch at the wrong broker succeeds without partitions. That changes none of the client's offsets.
 * - FENCED_LEADER_EPOCH makes the client refresh its metadata. Version 1 does that for no other error, not even a refused connection.
 * - A waiting fetch ends when a leader is fenced. The client gives up on that broker after 3 s, and must get the error first.
 */
class PlatformaticFailover implements ClientWorkaround {
  private readonly nodeId: NodeId
  private readonly clock: Clock
  private readonly view: WorkaroundContext['view']
  private readonly recognition = new PlatformaticRecognition()
  private readonly readers = new WeakMap<ConnectionContext, Reader>()
  private readonly waits = new Map<() => void, Reader>()
  private readonly aliases = new Map<NodeId, { readonly brokerEpoch: number; readonly expiresAt: Millis }>()
  private sourceTopics: { readonly appliedOffset: Offset; readonly byId: ReadonlyMap<Uuid | undefined, TopicImage> } | null = null
  private leaders: { readonly appliedOffset: Offset; readonly ids: ReadonlySet<NodeId> } | null = null
  private redirects = 0

  constructor({ config, ports, view }: WorkaroundContext) {
    this.nodeId = config.nodeId
    this.clock = ports.clock
    this.view = view
  }

  wrap(handlers: BrokerHandlers): Partial<BrokerHandlers> {
    return {
      apiVersions: (request, context) => {
        this.recognition.onApiVersions(request, context)
        return handlers.apiVersions(request, context)
      },
      metadata: (request, context) => {
        const response = handlers.metadata(request, context)
        // A consumer always names its topics. Admin calls that visit every broker name none.
        if (!this.recognition.matchesMetadata(context) || (request.topics ?? []).length === 0) return response
        return mapResponse(response, (it: ResponseDraftOf<'metadata'>) => this.withAliases(it))
      },
      produce: (request, context) => {
        const response = handlers.produce(request, context)
        return this.recognition.matchesProduce(context) ? mapResponse(response, produceWithoutHints) : response
      },
      fetch: (request, context) => {
        if (!this.recognition.matchesFetch(request, context)) return handlers.fetch(request, context)
        const reader = this.readerOf(context.connection)
        const interruptible: InterruptibleContext = { ...context, onWait: (endWait) => this.onWait(reader, endWait) }
        return this.maybeRedirect(reader, request, context) ?? mapResponse(handlers.fetch(request, interruptible), fetchWithoutHints)
      },
    }
  }

  start(): void {
    this.view.subscribe(() => {
      for (const [endWait, reader] of this.waits) if (this.lostLeadersOf(reader).length > 0) endWait()
    })
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.platformaticRedirects, this.redirects)
  }

  private withAliases(response: ResponseDraftOf<'metadata'>): ResponseDraftOf<'metadata'> {
    const brokers = [...(response.brokers ?? [])]
    const own = brokers.find((it) => it.nodeId === this.nodeId)
    if (own === undefined) return response
    const now = this.clock.mono()
    for (const { id, epoch, fenced } of this.view.image.brokers.all()) {
      if (!fenced || this.aliases.get(id)?.brokerEpoch !== epoch) this.aliases.delete(id)
      if (!fenced || brokers.some((it) => it.nodeId === id)) continue
      const alias = this.aliases.get(id) ?? { brokerEpoch: epoch, expiresAt: now + aliasDurationMs }
      this.aliases.set(id, alias)
      if (now < alias.expiresAt) brokers.push({ ...own, nodeId: id })
    }
    return { ...response, brokers }
  }

  private readerOf(connection: ConnectionContext): Reader {
    const reader = this.readers.get(connection) ?? { leaders: new Set(), wasEmptied: false }
    this.readers.set(connection, reader)
    const { image, appliedOffset } = this.view
    if (this.leaders?.appliedOffset !== appliedOffset) this.leaders = { appliedOffset, ids: liveLeadersOf(image) }
    for (const id of this.leaders.ids) reader.leaders.add(id)
    return reader
  }

  private isLive(broker: NodeId): boolean {
    return this.view.image.brokers.byId(broker)?.fenced === false
  }

  private lostLeadersOf({ leaders }: Reader): readonly NodeId[] {
    return [...leaders].filter((id) => !this.isLive(id))
  }

  private onWait(reader: Reader, endWait: () => void): () => void {
    this.waits.set(endWait, reader)
    if (this.lostLeadersOf(reader).length > 0) endWait()
    return () => this.waits.delete(endWait)
  }

  /** Misdirected fetches alternate between the empty response and the error, whose retry delay prevents a busy loop. */
  private maybeRedirect(reader: Reader, request: RequestOf<'fetch'>, context: RequestContext): ResponseDraftOf<'fetch'> | undefined {
    const isMisdirected = this.isMisdirected(request)
    const wasEmptied = isMisdirected && !reader.wasEmptied
    reader.wasEmptied = wasEmptied
    const lostLeaders = this.lostLeadersOf(reader)
    for (const id of lostLeaders) reader.leaders.delete(id)
    // Version 2 uses fetch sessions, and refreshes its metadata when it loses a connection.
    const hasLostBroker = request.sessionId === 0 && lostLeaders.length > 0
    if (!(isMisdirected || hasLostBroker) || !this.mayReadAll(request, context)) return undefined
    this.redirects += 1
    return { errorCode: ErrorCode.NONE, sessionId: 0, responses: wasEmptied ? [] : fencedPartitions(request) }
  }

  /** The Fetch handler must report unknown and denied topics. */
  private mayReadAll({ topics }: RequestOf<'fetch'>, context: RequestContext): boolean {
    return topics.every(({ topicId }) => {
      const topic = this.view.image.topics.byId(topicId) ?? this.mirrorOfSourceTopic(topicId)
      return topic !== undefined && accessOf(context).has(apis.fetch.rules.topic, topic.name)
    })
  }

  /** After a switch of sites, the retry still has the other site's topic id. One request scans the topics at most once. */
  private mirrorOfSourceTopic(id: Uuid): TopicImage | undefined {
    const { image, appliedOffset } = this.view
    if (this.sourceTopics?.appliedOffset !== appliedOffset)
      this.sourceTopics = {
        appliedOffset,
        byId: new Map(Array.from(image.topics.all(), (it) => [mirrorOf(image, it.name)?.sourceTopicId, it])),
      }
    return this.sourceTopics.byId.get(id)
  }

  private isMisdirected({ topics, rackId }: RequestOf<'fetch'>): boolean {
    return topics.some(({ topicId, partitions }) =>
      partitions.some(({ partition }) => {
        const state = this.view.image.topics.byId(topicId)?.partitions[partition]
        if (state === undefined) return this.mirrorOfSourceTopic(topicId) !== undefined
        if (state.leader === this.nodeId) return false
        // A consumer with a rack may read from a follower.
        return rackId === '' || !state.replicas.includes(this.nodeId)
      }),
    )
  }
}

/** The unfenced brokers that lead a partition of an application's topic. */
function liveLeadersOf({ brokers, topics }: ClusterImage): ReadonlySet<NodeId> {
  const unseen = new Set([...brokers.all()].filter((it) => !it.fenced).map((it) => it.id))
  const leaders = new Set<NodeId>()
  for (const { name, partitions } of topics.all()) {
    if (unseen.size === 0) break
    if (isInternalTopic(name)) continue
    for (const it of partitions) if (it !== undefined && unseen.delete(it.leader)) leaders.add(it.leader)
  }
  return leaders
}

function fencedPartitions(request: RequestOf<'fetch'>): NonNullable<ResponseDraftOf<'fetch'>['responses']> {
  return request.topics.map(({ topicId, partitions }) => ({
    topicId,
    partitions: partitions.map((it) => withoutRecords(it.partition, ErrorCode.FENCED_LEADER_EPOCH)),
  }))
}

export function platformaticFailover(context: WorkaroundContext): ClientWorkaround {
  return new PlatformaticFailover(context)
}
