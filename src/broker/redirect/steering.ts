import type { Ports } from '../../base/ports.ts'
import { type Millis, NO_NODE, NO_UUID } from '../../base/units.ts'
import { accessOf } from '../../network/server/authorization/access.ts'
import { denialOf } from '../../network/server/authorization/denials.ts'
import type { ConnectionContext, Handlers, RequestContext, RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { isInternalTopic, OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { Redirect, Routes } from '../../protocol/messages/redirects.ts'
import { absentEntry, operationsOmitted } from '../api/metadata/topic-entries.ts'
import { mayBeKafkajs } from '../api/kafkajs-recognition.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'

type RoutedTopic = Routes['topics'][number]
type TopicEntry = ResponseDraftOf<'metadata'>['topics'][number]

/** The destination confirms its routes every second. */
const routesAgeMsMax: Millis = 6_000
/** Leaves the client time to ask for metadata on the same connection. */
const disconnectDelayMs: Millis = 250
const firstFindCoordinatorWithKeys = 4
const unknownNodeIdBit = 2 ** 29
/** By FindCoordinator's key type. */
const coordinatorKinds = [
  { topic: OFFSETS_TOPIC, rule: apis.findCoordinator.rules.group },
  { topic: TRANSACTIONS_TOPIC, rule: apis.findCoordinator.rules.transactionalId },
]

/**
 * Describes the destination to clients, within the rights that this cluster's ACLs give them. The destination sends its routes, because this
 * cluster has no credentials for it. Without current routes, responses name only the stored brokers, and the client asks one of those.
 */
export class Steering {
  routesId = ''
  redirect: Redirect
  readonly handlers: Handlers = {
    metadata: (request, context) => this.metadata(request, context),
    findCoordinator: (request, context) => this.findCoordinator(request, context),
    describeCluster: (_request, context) => this.describeCluster(context),
  }
  private readonly ports: Pick<Ports, 'clock' | 'entropy'>
  private readonly view: MetadataView
  private readonly closing = new WeakSet<ConnectionContext>()
  /** The connections that have received the destination's brokers. */
  private readonly informed = new WeakSet<ConnectionContext>()
  private listeners: Routes['listeners'] = []
  private topics: ReadonlyMap<string, RoutedTopic> = new Map()
  private confirmedAt: Millis = -Infinity

  constructor(ports: Pick<Ports, 'clock' | 'entropy'>, view: MetadataView, redirect: Redirect) {
    this.ports = ports
    this.view = view
    this.redirect = redirect
  }

  onRoutes(id: string, routes: Routes | null): void {
    if (routes !== null) {
      this.routesId = id
      this.listeners = routes.listeners
      this.topics = new Map(routes.topics.map((it) => [it.name, it]))
    }
    if (id !== '' && id === this.routesId) this.confirmedAt = this.ports.clock.mono()
  }

  /** Java clients keep the connection of a node id whose address has changed, and most clients prefer an open one for Metadata. */
  disconnectSoon({ connection }: RequestContext): void {
    if (this.closing.has(connection)) return
    this.closing.add(connection)
    const timer = this.ports.clock.after(disconnectDelayMs, () => connection.disconnect())
    connection.onClose(() => timer.cancel())
  }

  private get hasRoutes(): boolean {
    return this.ports.clock.mono() - this.confirmedAt < routesAgeMsMax
  }

  private clusterOf({ connection }: RequestContext) {
    const listener = (this.hasRoutes ? this.listeners : this.redirect.listeners).find((it) => it.name === connection.listenerName)
    const brokers = (listener?.brokers ?? []).map((it) => ({ ...it, rack: it.rack || null }))
    const controllerId = brokers[this.ports.entropy.uint32() % brokers.length]?.nodeId ?? NO_NODE
    return { errorCode: ErrorCode.NONE, clusterId: this.redirect.clusterId, controllerId, brokers }
  }

  private describeCluster(context: RequestContext): ResponseDraftOf<'describeCluster'> {
    const cluster = this.clusterOf(context)
    return { ...cluster, errorMessage: null, brokers: cluster.brokers.map(({ nodeId, ...it }) => ({ ...it, brokerId: nodeId })) }
  }

  private metadata(request: RequestOf<'metadata'>, context: RequestContext): ResponseDraftOf<'metadata'> {
    const cluster = this.clusterOf(context)
    const access = accessOf(context)
    const rule = apis.metadata.rules.topic
    const wanted = context.apiVersion === 0 && request.topics?.length === 0 ? null : request.topics
    const live = new Set(cluster.brokers.map((it) => it.nodeId))
    const entries: TopicEntry[] = []
    if (wanted === null) {
      for (const name of this.hasRoutes ? this.topics.keys() : this.view.image.topics.names())
        if (access.has(rule, name)) entries.push(this.topicEntry(name, live))
    }
    let namesById: ReadonlyMap<string, string> | undefined
    for (const { name: given, topicId } of new Map(wanted?.map((it) => [it.name || it.topicId, it])).values()) {
      const name = given || (namesById ??= new Map(Array.from(this.topics.values(), (it) => [it.topicId, it.name]))).get(topicId)
      if (name === undefined) entries.push(absentEntry(given, topicId, ErrorCode.UNKNOWN_TOPIC_ID))
      else if (access.authorize(rule, name)) entries.push(this.topicEntry(name, live))
      else entries.push(absentEntry(given, topicId, ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    }
    this.informed.add(context.connection)
    if (wanted === null || !this.hasRoutes || entries.some(isUnresolved)) this.disconnectSoon(context)
    // kafkajs discards a response with any error, including its brokers. It asks those brokers about a topic that is missing.
    return { ...cluster, topics: mayBeKafkajs('metadata', context) ? entries.filter((it) => !isUnresolved(it)) : entries }
  }

  private topicEntry(name: string, live: ReadonlySet<number>): TopicEntry {
    const routed = this.hasRoutes ? this.topics.get(name) : undefined
    const unknownRoute = { leaderId: NO_NODE, leaderEpoch: -1, replicaNodes: [], isrNodes: [] }
    // A group's leader that saw no partitions would assign none, and Kafka Streams would stop.
    const routes = routed?.partitions ?? this.view.image.topics.byName(name)?.partitions.map(() => unknownRoute)
    if (routes === undefined) return absentEntry(name, NO_UUID, ErrorCode.LEADER_NOT_AVAILABLE)
    const partitions = routes.map((route, partitionIndex) => ({
      ...route,
      partitionIndex,
      offlineReplicas: route.replicaNodes.filter((id) => !live.has(id)),
      ...(live.has(route.leaderId) ? { errorCode: ErrorCode.NONE } : { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: NO_NODE }),
    }))
    const topicId = routed?.topicId ?? NO_UUID
    return {
      errorCode: ErrorCode.NONE,
      name,
      topicId,
      isInternal: isInternalTopic(name),
      partitions,
      topicAuthorizedOperations: operationsOmitted,
    }
  }

  private findCoordinator(request: RequestOf<'findCoordinator'>, context: RequestContext): ResponseDraftOf<'findCoordinator'> {
    const { connection, apiVersion } = context
    const kind = coordinatorKinds[request.keyType]
    const { brokers } = this.clusterOf(context)
    const nowhere = { nodeId: NO_NODE, host: '', port: -1 }
    // kafkajs ignores the address, and looks the id up in its metadata. Only an unknown id makes it refresh that.
    const needsUnknownId = mayBeKafkajs('findCoordinator', context) && !this.informed.has(connection)
    const find = (key: string) => {
      if (kind === undefined) return { ...nowhere, errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'Unknown coordinator type.' }
      if (!accessOf(context).authorize(kind.rule, key)) return { ...nowhere, ...denialOf[kind.rule.resource] }
      const routes = this.hasRoutes ? this.topics.get(kind.topic)?.partitions : undefined
      const leaderId = routes?.[partitionOfKey(key, routes.length)]?.leaderId
      const leader = brokers.find((it) => it.nodeId === leaderId)
      if (leader === undefined) this.disconnectSoon(context)
      const named = leader ?? (needsUnknownId ? brokers[0] : undefined)
      if (named === undefined) return { ...nowhere, errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null }
      const nodeId = needsUnknownId ? named.nodeId ^ unknownNodeIdBit : named.nodeId
      return { nodeId, host: named.host, port: named.port, errorCode: ErrorCode.NONE, errorMessage: null }
    }
    if (apiVersion < firstFindCoordinatorWithKeys) return find(request.key)
    return { coordinators: request.coordinatorKeys.map((key) => ({ key, ...find(key) })) }
  }
}

/** Whether the client has to ask the destination about this topic. */
function isUnresolved({ errorCode, partitions }: TopicEntry): boolean {
  const isUnknown = errorCode === ErrorCode.LEADER_NOT_AVAILABLE || errorCode === ErrorCode.UNKNOWN_TOPIC_ID
  return isUnknown || partitions.some((it) => it.leaderId === NO_NODE)
}
