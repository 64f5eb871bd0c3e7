import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import type { ContainedErrors } from '../../../base/containment.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import { type Millis, NO_NODE, type NodeId } from '../../../base/units.ts'
import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { ConnectionContext, Handler, RequestContext, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { withoutRecords } from '../../api/fetch/fetch-read.ts'
import { clientHostOf } from '../../api/groups/group-command.ts'
import { BrokerChannel, type BrokerRequests } from '../../channels/broker-channel.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import { recentSwitchOffset } from '../../replicas/features/recent-switch.ts'
import type { ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { resemblesKafkajsFetch } from '../../api/kafkajs-recognition.ts'
import { type CoordinatorMove, findMovedMembers, hasCommitted, type MovedMember } from './moved-members.ts'
import { siteMembers } from './site-members.ts'

export interface KafkajsRejoinDeps {
  readonly clock: Clock
  readonly log: Pick<Log, 'write'>
  readonly containedErrors: ContainedErrors
  /** Whether the broker is registered and not fenced. */
  isLive(broker: NodeId): boolean
  /** Resolves with null if the lookup must be repeated. */
  findMembers(move: CoordinatorMove, groupIds?: readonly string[]): Promise<readonly MovedMember[] | null>
}

interface RecentMove extends CoordinatorMove {
  readonly expiresAt: Millis
  /** Started by the first fetch of kafkajs. Resolves when fetches stop waiting for the lookup. */
  lookup: Promise<void> | null
  /** The members that had not joined the new coordinator at the latest lookup, by `clientKeyOf`. */
  members: Map<string, readonly MovedMember[]>
  readonly notifiedConnections: WeakSet<object>
}

/** A broker that has recently lost a partition of `__consumer_offsets`. Members may still be calling it. */
interface FormerCoordinator {
  readonly partition: number
  readonly broker: NodeId
  readonly expiresAt: Millis
  /** The coordinator of the latest move that was recorded for it. */
  successor: NodeId
}

type FetchTopics = RequestOf<'fetch'>['topics']

type Partition = Pick<MovedMember, 'topic' | 'partition'>

interface LatestFetch {
  readonly topics: FetchTopics
  /** A consumer keeps its connection after a rebalance has taken its partitions. */
  readonly expiresAt: Millis
}

/** Longer than a fetch from a vanished host blocks kafkajs (30 s). After that the consumer has restarted by itself. */
const moveRetentionMs: Millis = 45_000
const fetchDelayMaxMs: Millis = 250
const lookupBackoff: Backoff = { firstMs: 25, maxMs: 2_000 }

/** Needed by kafkajs 2.2.4. */
export function kafkajsRejoin(context: WorkaroundContext): ClientWorkaround {
  const { ports, view } = context
  const channel = new BrokerChannel(context, 'kafkajsRejoin')
  const rejoin = new KafkajsRejoin({
    ...ports,
    isLive: (broker) => view.image.brokers.byId(broker)?.fenced === false,
    findMembers: (move, groupIds) => findMovedMembers(channel, move, groupIds),
  })
  const update = (): void => rejoin.onMetadata(view.image.topics.byName(OFFSETS_TOPIC)?.partitions ?? [])
  return {
    wrap: ({ fetch }) => ({ fetch: rejoin.guard(rejoinAfterSwitch(context, channel, rejoin, fetch)) }),
    start() {
      update()
      view.subscribe(update)
    },
    stop() {
      rejoin.stop()
      channel.close()
    },
    collectMetrics: (writer) => rejoin.collectMetrics(writer),
  }
}

/**
 * Makes kafkajs consumers find their group's new coordinator. kafkajs looks up a coordinator only when it joins, and it
 * rejoins when a fetch fails with NOT_LEADER_OR_FOLLOWER. After a coordinator stops, one fetch of each member therefore gets that error.
 * A rejoin discards the consumer's uncommitted positions, so a healthy consumer must not get it.
 *
 *  1. The old coordinator has stopped. A running one returns NOT_COORDINATOR, which makes kafkajs rejoin.
 *  2. The new coordinator has just confirmed that the member has not joined there.
 *  3. Every connection that matches the member belongs to such a member. Consumers of several groups can share a client id.
 *  4. A connection gets at most one error per move.
 *  5. Only the fetch of a member's first partition fails, so that several brokers do not make it rejoin at once.
 *  6. A broker without kafkajs consumers sends no requests.
 */
export class KafkajsRejoin {
  private readonly deps: KafkajsRejoinDeps
  /** The latest leader of each partition of `__consumer_offsets`. It stays while the partition is offline. */
  private readonly coordinators = new Map<number, NodeId>()
  private formerCoordinators: readonly FormerCoordinator[] = []
  /** The latest fetch of each open connection, by `clientKeyOf`. */
  private readonly fetches = new Map<string, Map<ConnectionContext, LatestFetch>>()
  private readonly moves = new Set<RecentMove>()
  private failedFetches = 0

  constructor(deps: KafkajsRejoinDeps) {
    this.deps = deps
  }

  /** Takes the current partitions of `__consumer_offsets`. */
  onMetadata(offsetsPartitions: readonly ({ readonly leader: NodeId } | undefined)[]): void {
    this.expireMoves()
    const now = this.deps.clock.mono()
    const expiresAt = now + moveRetentionMs
    const formers = this.formerCoordinators.filter((it) => now < it.expiresAt)
    for (const [partition, state] of offsetsPartitions.entries()) {
      const leader = state?.leader ?? NO_NODE
      if (leader === NO_NODE) continue
      const broker = this.coordinators.get(partition) ?? leader
      if (broker !== leader) formers.push({ partition, broker, expiresAt, successor: NO_NODE })
      this.coordinators.set(partition, leader)
    }
    this.formerCoordinators = formers.filter((it) => it.broker !== this.coordinators.get(it.partition))
    const moved = new Map<NodeId, Set<number>>()
    for (const former of this.formerCoordinators) {
      const coordinator = this.coordinators.get(former.partition) ?? NO_NODE
      if (former.successor === coordinator || this.deps.isLive(former.broker)) continue
      former.successor = coordinator
      moved.set(coordinator, (moved.get(coordinator) ?? new Set<number>()).add(former.partition))
    }
    for (const [coordinator, partitions] of moved) {
      const move = { coordinator, partitions: [...partitions], partitionCount: offsetsPartitions.length }
      this.moves.add({ ...move, expiresAt, lookup: null, members: new Map(), notifiedConnections: new WeakSet() })
    }
  }

  guard(fetch: Handler<'fetch'>): Handler<'fetch'> {
    return (request, context) => {
      if (!resemblesKafkajsFetch(request, context)) return fetch(request, context)
      this.remember(request.topics, context)
      if (this.moves.size === 0) return fetch(request, context)
      this.expireMoves()
      return this.maybeFail(request.topics, context).then((response) => response ?? fetch(request, context))
    }
  }

  /** The connections with the request's address and client id that have recently fetched one of the partitions. */
  connectionsFetching(partitions: readonly Partition[], context: RequestContext): readonly ConnectionContext[] {
    const now = this.deps.clock.mono()
    return [...(this.fetches.get(clientKeyOfRequest(context)) ?? [])]
      .filter(([, { topics, expiresAt }]) => now < expiresAt && partitions.some((it) => hasPartition(topics, it)))
      .map(([connection]) => connection)
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.kafkajsRejoins, this.failedFetches)
  }

  stop(): void {
    this.moves.clear()
  }

  private expireMoves(): void {
    for (const move of this.moves) if (move.expiresAt <= this.deps.clock.mono()) this.moves.delete(move)
  }

  private startLookup(move: RecentMove): Promise<void> {
    const { clock, containedErrors } = this.deps
    const done = this.lookUp(move).catch((error: unknown) =>
      containedErrors.report('task', `Looking up the groups that moved to broker ${move.coordinator} failed`, error),
    )
    return Promise.race([done, sleep(clock, fetchDelayMaxMs)])
  }

  private async lookUp(move: RecentMove): Promise<void> {
    for (let retries = 0; this.moves.has(move); retries += 1) {
      const partitions = move.partitions.filter((it) => this.coordinators.get(it) === move.coordinator)
      if (partitions.length === 0) return
      const members = await this.deps.findMembers({ ...move, partitions })
      if (members !== null) {
        move.members = new Map(Map.groupBy(members, clientKeyOf))
        return
      }
      await sleep(this.deps.clock, backoffMs(lookupBackoff, retries))
      this.expireMoves()
    }
  }

  private remember(topics: FetchTopics, context: RequestContext): void {
    const { connection } = context
    const key = clientKeyOfRequest(context)
    const fetches = this.fetches.get(key) ?? new Map<ConnectionContext, LatestFetch>()
    const isNew = !fetches.has(connection)
    this.fetches.set(key, fetches.set(connection, { topics, expiresAt: this.deps.clock.mono() + moveRetentionMs }))
    if (!isNew) return
    connection.onClose(() => {
      fetches.delete(connection)
      if (fetches.size === 0) this.fetches.delete(key)
    })
  }

  /** The moves that have left this fetch's consumer with a stopped coordinator. Empty if the fetch may be that of another consumer. */
  private movesOf(topics: FetchTopics, context: RequestContext): readonly RecentMove[] {
    const key = clientKeyOfRequest(context)
    const membersOf = (move: RecentMove) => (move.members.get(key) ?? []).filter((it) => hasPartition(topics, it))
    const moves = [...this.moves].filter((move) => !move.notifiedConnections.has(context.connection) && membersOf(move).length > 0)
    if (moves.length === 0) return moves
    const members = moves.flatMap(membersOf)
    const candidates = this.connectionsFetching(members, context).filter((it) => !moves.some((move) => move.notifiedConnections.has(it)))
    return candidates.length <= members.length ? moves : []
  }

  /** Drops the client's members that have joined since the lookup, or whose coordinator has changed again. False if the lookup fails. */
  private async refresh(move: RecentMove, key: string): Promise<boolean> {
    const groupIds = [...new Set(move.members.get(key)?.map((it) => it.groupId))]
    const isCurrent = (groupId: string): boolean => this.coordinators.get(partitionOfKey(groupId, move.partitionCount)) === move.coordinator
    const current = groupIds.filter(isCurrent)
    const members = current.length === 0 ? [] : await this.deps.findMembers(move, current)
    if (members === null) return false
    move.members.set(
      key,
      members.filter((it) => clientKeyOf(it) === key),
    )
    return true
  }

  private async maybeFail(topics: FetchTopics, context: RequestContext): Promise<ResponseDraftOf<'fetch'> | null> {
    const { connection, clientId } = context
    await Promise.all([...this.moves].map((move) => (move.lookup ??= this.startLookup(move))))
    const refreshed = await Promise.all(this.movesOf(topics, context).map((move) => this.refresh(move, clientKeyOfRequest(context))))
    const moves = refreshed.includes(true) ? this.movesOf(topics, context) : []
    if (moves.length === 0) return null
    for (const move of moves) move.notifiedConnections.add(connection)
    this.failedFetches += 1
    const message = `Failing one fetch of client ${JSON.stringify(clientId)} at ${connection.clientHost}, so that it finds its new group coordinator`
    this.deps.log.write('debug', 'kafkajs-rejoin', message)
    return rejoinResponse(topics)
  }
}

/**
 * After a switch, kafkajs can fetch from its old position before a heartbeat makes it rejoin. If it is still processing those records
 * when it rejoins, it commits their offsets. A connection whose first fetch starts above a switch offset is therefore
 * made to rejoin first, unless its consumer is already a member here (decision 0142).
 */
function rejoinAfterSwitch(
  { hosted, ports, view }: WorkaroundContext,
  brokers: BrokerRequests,
  rejoin: KafkajsRejoin,
  fetch: Handler<'fetch'>,
): Handler<'fetch'> {
  const checked = new WeakSet<object>()
  const listMembers = siteMembers(view, ports.clock, brokers)
  const mustRejoin = async (ahead: Partition, context: RequestContext): Promise<boolean> => {
    const members = await listMembers()
    const owners = members.filter(
      (member) =>
        clientKeyOf(member) === clientKeyOfRequest(context) &&
        member.partitions.some((it) => it.topic === ahead.topic && it.partition === ahead.partition),
    )
    if (owners.length === 0) return true
    if (rejoin.connectionsFetching([ahead], context).length <= owners.length) return false
    // The fetch may be that of an owner. A rebalance makes a group skip records only in a partition without a committed offset.
    const partitionsOf = (groupId: string) => members.filter((it) => it.groupId === groupId).flatMap((it) => it.partitions)
    return !(await Promise.all(owners.map((it) => hasCommitted(brokers, it, partitionsOf(it.groupId))))).includes(false)
  }
  return (request, context) => {
    if (!resemblesKafkajsFetch(request, context) || checked.has(context.connection)) return fetch(request, context)
    checked.add(context.connection)
    const ahead = request.topics
      .flatMap(({ topic, partitions }) => partitions.map(({ partition, fetchOffset }) => ({ topic, partition, fetchOffset })))
      .find(({ topic, partition, fetchOffset }) => {
        const replica = hosted.byName(topic, partition)
        return replica !== undefined && fetchOffset > (recentSwitchOffset(replica, ports.clock.wall()) ?? Infinity)
      })
    if (ahead === undefined) return fetch(request, context)
    // A member may have sent this fetch before it joined. An empty response, as for a throttled fetch, makes it send its current position.
    return mustRejoin(ahead, context).then((isNeeded) => (isNeeded ? rejoinResponse(request.topics) : { responses: [] }))
  }
}

function rejoinResponse(topics: FetchTopics): ResponseDraftOf<'fetch'> {
  const responses = topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => withoutRecords(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)),
  }))
  return { responses }
}

function hasPartition(topics: FetchTopics, { topic, partition }: Partition): boolean {
  return topics.some((it) => it.topic === topic && it.partitions.some((fetched) => fetched.partition === partition))
}

function clientKeyOf({ clientHost, clientId }: Pick<MovedMember, 'clientHost' | 'clientId'>): string {
  return `${clientHost} ${clientId}`
}

function clientKeyOfRequest({ connection, clientId }: RequestContext): string {
  return clientKeyOf({ clientHost: clientHostOf(connection.clientHost), clientId })
}
