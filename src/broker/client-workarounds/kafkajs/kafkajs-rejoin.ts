import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import type { ContainedErrors } from '../../../base/containment.ts'
import type { Clock, Log } from '../../../base/ports.ts'
import { sleep } from '../../../base/time-slices.ts'
import { type Millis, NO_NODE, type NodeId } from '../../../base/units.ts'
import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { Handler, RequestContext, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { withoutRecords } from '../../api/fetch/fetch-read.ts'
import { clientHostOf } from '../../api/groups/group-command.ts'
import { BrokerChannel } from '../../channels/broker-channel.ts'
import { recentSwitchOffset } from '../../replicas/recent-switch.ts'
import type { ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { kafkajsVersions } from './kafkajs-connections.ts'
import { type CoordinatorMove, findMovedMembers, type MovedMember } from './moved-members.ts'

export interface KafkajsRejoinDeps {
  readonly clock: Clock
  readonly log: Pick<Log, 'write'>
  readonly containedErrors: ContainedErrors
  /** Resolves with null if the lookup must be repeated. */
  findMembers(move: CoordinatorMove): Promise<readonly MovedMember[] | null>
}

interface RecentMove extends CoordinatorMove {
  readonly expiresAt: Millis
  /** Started by the first fetch of kafkajs. Resolves when fetches stop waiting for the lookup. */
  lookup: Promise<void> | null
  memberKeys: ReadonlySet<string>
  readonly notifiedConnections: WeakSet<object>
}

/** Longer than a fetch from a vanished host blocks kafkajs (30 s). After that the consumer has restarted by itself. */
const moveRetentionMs: Millis = 45_000
const fetchDelayMaxMs: Millis = 250
const lookupBackoff: Backoff = { firstMs: 25, maxMs: 2_000 }

/** Needed by kafkajs 2.2.4. */
export function kafkajsRejoin(context: WorkaroundContext): ClientWorkaround {
  const { ports, config, view } = context
  const channel = new BrokerChannel(context, `broker-${config.nodeId}-kafkajs-rejoin`)
  const rejoin = new KafkajsRejoin({ ...ports, findMembers: (move) => findMovedMembers(channel, move) })
  const update = (): void => rejoin.onMetadata(view.image.topics.byName(OFFSETS_TOPIC)?.partitions ?? [])
  return {
    wrap: ({ fetch }) => ({ fetch: rejoin.guard(rejoinAfterSwitch(context, fetch)) }),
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
 * Makes kafkajs consumers find their group's new coordinator (decision 0076). kafkajs looks up a coordinator only when it joins, and it
 * rejoins when a fetch fails with NOT_LEADER_OR_FOLLOWER. After a coordinator moves, one fetch of each member therefore gets that error.
 *
 *  1. A connection gets at most one error per move.
 *  2. Only the fetch of a member's first partition fails, so that several brokers do not make it rejoin at once.
 *  3. A broker without kafkajs consumers sends no requests.
 */
export class KafkajsRejoin {
  private readonly deps: KafkajsRejoinDeps
  /** The latest leader of each partition of `__consumer_offsets`. It stays while the partition is offline. */
  private readonly coordinators = new Map<number, NodeId>()
  private readonly moves = new Set<RecentMove>()
  private failedFetches = 0

  constructor(deps: KafkajsRejoinDeps) {
    this.deps = deps
  }

  /** Takes the current partitions of `__consumer_offsets`. */
  onMetadata(offsetsPartitions: readonly ({ readonly leader: NodeId } | undefined)[]): void {
    this.expireMoves()
    const moved = new Map<NodeId, readonly number[]>()
    for (const [index, partition] of offsetsPartitions.entries()) {
      const leader = partition?.leader ?? NO_NODE
      if (leader === NO_NODE) continue
      if (leader !== (this.coordinators.get(index) ?? leader)) moved.set(leader, [...(moved.get(leader) ?? []), index])
      this.coordinators.set(index, leader)
    }
    for (const [coordinator, partitions] of moved) {
      const move = { coordinator, partitions, partitionCount: offsetsPartitions.length }
      const expiresAt = this.deps.clock.mono() + moveRetentionMs
      this.moves.add({ ...move, expiresAt, lookup: null, memberKeys: new Set(), notifiedConnections: new WeakSet() })
    }
  }

  guard(fetch: Handler<'fetch'>): Handler<'fetch'> {
    return (request, context) => {
      if (this.moves.size === 0 || !resemblesKafkajs(request, context)) return fetch(request, context)
      this.expireMoves()
      const lookups = [...this.moves].map((move) => (move.lookup ??= this.startLookup(move)))
      return Promise.all(lookups).then(() => this.maybeFail(request, context) ?? fetch(request, context))
    }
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
        move.memberKeys = new Set(members.map(keyOf))
        return
      }
      await sleep(this.deps.clock, backoffMs(lookupBackoff, retries))
      this.expireMoves()
    }
  }

  private maybeFail({ topics }: RequestOf<'fetch'>, { connection, clientId }: RequestContext): ResponseDraftOf<'fetch'> | null {
    const clientHost = clientHostOf(connection.clientHost)
    const isMemberOf = ({ memberKeys }: RecentMove): boolean =>
      memberKeys.size > 0 &&
      topics.some(({ topic, partitions }) =>
        partitions.some(({ partition }) => memberKeys.has(keyOf({ clientHost, clientId, topic, partition }))),
      )
    const moves = [...this.moves].filter((move) => !move.notifiedConnections.has(connection) && isMemberOf(move))
    if (moves.length === 0) return null
    for (const move of moves) move.notifiedConnections.add(connection)
    this.failedFetches += 1
    const message = `Failing one fetch of client ${JSON.stringify(clientId)} at ${connection.clientHost}, so that it finds its new group coordinator`
    this.deps.log.write('debug', 'kafkajs-rejoin', message)
    return rejoinResponse(topics)
  }
}

/**
 * After a failover, kafkajs can fetch from its old position before a heartbeat makes it rejoin. If it is still processing those records
 * when it rejoins, it commits their offsets. A connection whose first fetch starts above a switch offset is therefore
 * made to rejoin first (decision 0142).
 */
function rejoinAfterSwitch({ hosted, ports }: WorkaroundContext, fetch: Handler<'fetch'>): Handler<'fetch'> {
  const checked = new WeakSet<object>()
  return (request, context) => {
    if (!resemblesKafkajs(request, context) || checked.has(context.connection)) return fetch(request, context)
    checked.add(context.connection)
    const isAhead = request.topics.some(({ topic, partitions }) =>
      partitions.some(({ partition, fetchOffset }) => {
        const replica = hosted.byName(topic, partition)
        return replica !== undefined && fetchOffset > (recentSwitchOffset(replica, ports.clock.wall()) ?? Infinity)
      }),
    )
    return isAhead ? rejoinResponse(request.topics) : fetch(request, context)
  }
}

function rejoinResponse(topics: RequestOf<'fetch'>['topics']): ResponseDraftOf<'fetch'> {
  const responses = topics.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => withoutRecords(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)),
  }))
  return { responses }
}

/** kafkajs does not send its name. It uses neither fetch sessions nor leader epochs. */
function resemblesKafkajs({ replicaId, sessionEpoch, topics }: RequestOf<'fetch'>, { apiVersion }: RequestContext): boolean {
  return apiVersion === kafkajsVersions.fetch && replicaId < 0 && sessionEpoch === -1 && topics[0]?.partitions[0]?.currentLeaderEpoch === -1
}

function keyOf({ clientHost, clientId, topic, partition }: MovedMember): string {
  return `${clientHost} ${topic} ${partition} ${clientId}`
}
