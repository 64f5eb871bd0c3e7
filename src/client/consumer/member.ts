import { backoffMs } from '../../base/backoff.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import type { Timer } from '../../base/ports.ts'
import type { Millis, Timestamp, Uuid } from '../../base/units.ts'
import { check, hasCode, isRetriableError, hasReason } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, errorName, isRetriable } from '../../protocol/errors.ts'
import { brokerTimeField } from '../../protocol/queues/queue-fields.ts'
import { ruleFor } from '../error-actions.ts'
import type { Reporter } from '../events.ts'
import { ClassicProtocol } from './classic/classic-protocol.ts'
import { type FetchedPartitions, IdleGroup } from './idle-group.ts'
import { Retries } from './retries.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'
import { isStandInId } from '../../network/client/stand-in-ids.ts'

export interface PartitionId {
  readonly topicId: Uuid
  readonly partition: number
}

export interface Subscription {
  readonly type: 'consumer' | 'share'
  readonly groupId: string
  /** A pattern changes the list in place. */
  readonly topics: readonly string[]
  readonly instanceId?: string | undefined
  readonly assignor?: 'range' | undefined
  /** Default: `'consumer'`, until the coordinator refuses it. */
  readonly protocol?: 'consumer' | 'classic' | undefined
  /** Selects the classic protocol, because only that lets a member choose. */
  readonly sessionTimeoutMs?: Millis | undefined
  /** The coordinator holds a classic join, so each consumer needs its own connection for it. */
  readonly joinConnection?: string
}

export interface MemberHooks {
  /** The partitions that are still being processed or committed. */
  readonly held: () => readonly PartitionId[]
  /** The partitions that are being read from their leaders. Without it, the member never counts as idle. */
  readonly fetched?: FetchedPartitions | undefined
  readonly onTarget: () => void
  /** Another member may already have the partitions. */
  readonly onLost: () => void
  readonly onBrokerTime?: ((now: Timestamp | null) => void) | undefined
}

/** The coordinator removes a member that takes longer to release a partition. */
export const rebalanceTimeoutMs: Millis = 300_000
/** The default session timeout, which a classic member requests. KIP-848 does not reveal the group's own. */
const sessionTimeoutMsDefault: Millis = 45_000
/** Only a heartbeat reveals a new assignment, so the broker's interval (5 s) would delay each step of a rebalance. */
const heartbeatBackoff = { firstMs: 25, maxMs: 1_000 }
const shareHeartbeatBackoff = { ...heartbeatBackoff, maxMs: 5_000 }
/** In an idle group. The share leaves most of a short session for an outage or a blocked event loop. */
const idlePause = { maxMs: 3_000, sessionShare: 1 / 6 }
const leavePauseMs: Millis = 50
const joinEpoch = 0
const leaveEpoch = -1
/** The coordinator keeps the assignment for the instance until the session times out. */
const staticLeaveEpoch = -2
export const shareGroupNeeds = { version: 1, feature: 'share groups (Kafka 4.2)' }
const protocols = {
  consumer: { needs: { version: 1, feature: 'the consumer group protocol of KIP-848 (Kafka 4.0)' }, level: 'group.version=1' },
  share: { needs: shareGroupNeeds, level: 'share.version=1' },
}

/**
 * A member of a consumer group or a share group: joining (epoch 0) → member → joining (fenced, session expired, or another cluster). Either state → left.
 * Every heartbeat carries the whole state, so a lost response or a new coordinator needs no special case.
 * With the classic protocol, `ClassicProtocol` sends the requests, and the epoch is the generation. A member never changes back from it.
 */
export class Member {
  readonly groupId: string
  memberId: string
  memberEpoch = joinEpoch
  private assigned: readonly PartitionId[] | null = null
  private classic: ClassicProtocol | null = null
  private readonly view: ClusterView
  private readonly reporter: Reporter
  private readonly subscription: Subscription
  private readonly hooks: MemberHooks
  private readonly retries: Retries
  private readonly wakeup: Wakeup
  private readonly idleGroup: IdleGroup | undefined
  /** The longest pause that the current step allows; 0 unless it has renewed the session. */
  private idlePauseMs: Millis = 0
  private sessionTimer: Timer | null = null
  /** When the last successful heartbeat was sent. */
  private heartbeatAt: Millis = 0
  private quietHeartbeats = 0
  private isDue = false
  private isLeaving = false

  constructor(view: ClusterView, reporter: Reporter, subscription: Subscription, hooks: MemberHooks) {
    const { clock } = view.client.ports
    this.view = view
    this.reporter = reporter
    this.subscription = subscription
    this.groupId = subscription.groupId
    this.hooks = hooks
    this.memberId = view.client.randomUuid()
    this.retries = new Retries(clock, reporter)
    this.wakeup = new Wakeup(clock)
    this.idleGroup = hooks.fetched && new IdleGroup(view, this.groupId, hooks.fetched)
    if (subscription.protocol === 'classic' || subscription.sessionTimeoutMs !== undefined) this.becomeClassic()
  }

  /** The partitions that the coordinator lets this member have. Null while joining. */
  get target(): readonly PartitionId[] | null {
    if (this.isIdle) return []
    return this.classic === null ? this.assigned : this.classic.target
  }

  /** A member cannot join before its pattern matches a topic. */
  private get isIdle(): boolean {
    return this.subscription.topics.length === 0 && this.memberEpoch === joinEpoch
  }

  /** Never rejects. */
  async run(): Promise<void> {
    while (!this.isLeaving) {
      this.isDue = false
      this.idlePauseMs = 0
      const pauseMs = await this.step().catch((error: unknown) => (this.isLeaving ? 0 : this.retries.onFailure(error)))
      const mayWait = pauseMs > 0 && this.idlePauseMs > pauseMs
      if (mayWait && this.idleGroup?.onHeartbeat(this.memberEpoch) === true) await this.pauseWhileIdle(this.idleGroup)
      else await this.wakeup.until(() => this.isDue, pauseMs)
    }
  }

  heartbeatNow(): void {
    this.isDue = true
    this.quietHeartbeats = 0
    this.wakeup.notify()
  }

  /** The other cluster can count the same epochs, so only a new id invalidates the requests in flight. */
  onClusterChanged(): void {
    this.memberId = this.view.client.randomUuid()
    if (this.classic !== null) this.becomeClassic()
    this.becomeJoining()
    this.heartbeatNow()
  }

  /** Never rejects. If the coordinator stays unreachable, the session expires. */
  async leave(timeoutMs: Millis): Promise<void> {
    this.isLeaving = true
    this.classic?.close()
    this.sessionTimer?.cancel()
    this.heartbeatNow()
    let isOver = false
    const send = async (): Promise<void> => {
      while (!isOver) {
        const errorCode = await (this.classic?.leave() ?? this.sendLeave()).catch(codeOfFailure)
        if (isRetriable(errorCode)) await this.wakeup.until(() => false, leavePauseMs)
        else isOver = true
      }
      this.wakeup.notify()
    }
    void send()
    await this.wakeup.until(() => isOver, timeoutMs)
    isOver = true
  }

  /** A coordinator that has lost this member's partitions may be dead, so the member then looks it up at once. */
  private async pauseWhileIdle(group: IdleGroup): Promise<void> {
    const unsubscribe = this.view.subscribe(() => this.wakeup.notify())
    await this.wakeup.until(() => this.isDue || !group.fetchesFromCoordinator, this.idlePauseMs)
    unsubscribe()
    if (!this.isDue && !group.fetchesFromCoordinator) this.view.forgetCoordinator(this.groupId)
  }

  private async sendLeave(): Promise<number> {
    const memberEpoch = this.subscription.instanceId === undefined ? leaveEpoch : staticLeaveEpoch
    return (await this.send({ groupId: this.groupId, memberId: this.memberId, memberEpoch })).errorCode
  }

  /** Returns the pause before the next one. */
  private async step(): Promise<Millis> {
    if (this.isIdle) return heartbeatBackoff.maxMs
    if (this.classic !== null) return this.classic.step()
    try {
      return await this.heartbeat()
    } catch (error) {
      const { type, protocol } = this.subscription
      // This member itself holds the instance id if its join's response was lost. For another holder, the leave has no effect.
      if (hasCode(error, 'UNRELEASED_INSTANCE_ID')) await this.sendLeave()
      if (type === 'share' || protocol !== undefined || this.isLeaving || !needsClassic(error)) throw error
      this.becomeClassic()
      this.onRemoved('the coordinator now needs the classic protocol')
      return 0
    }
  }

  private becomeClassic(): void {
    const { groupId, instanceId = null, topics, joinConnection = 'join', sessionTimeoutMs = sessionTimeoutMsDefault } = this.subscription
    this.classic?.close()
    this.classic = new ClassicProtocol(
      { groupId, groupInstanceId: instanceId, sessionTimeoutMs, rebalanceTimeoutMs, assignor: this.subscription.assignor },
      {
        view: this.view,
        reporter: this.reporter,
        topics,
        joinConnection,
        isHolding: () => this.hooks.held().length > 0,
        onAccepted: ({ memberId, generationId }, sentAt) => {
          this.memberId = memberId
          this.memberEpoch = generationId
          this.renewSession(sentAt, sessionTimeoutMs)
          this.hooks.onTarget()
        },
        onReleased: () => this.sessionTimer?.cancel(),
        onRemoved: () => this.onRemoved('the coordinator removed it'),
      },
    )
  }

  private renewSession(sentAt: Millis, sessionMs: Millis, intervalMsMax: Millis = Infinity): void {
    const { clock } = this.view.client.ports
    this.retries.onSuccess()
    this.heartbeatAt = sentAt
    this.idlePauseMs = Math.min(idlePause.maxMs, sessionMs * idlePause.sessionShare, intervalMsMax)
    this.sessionTimer?.cancel()
    this.sessionTimer = clock.after(Math.max(0, sentAt + sessionMs - clock.mono()), () => this.onRemoved('its session timed out'))
  }

  private async heartbeat(): Promise<Millis> {
    const { groupId, memberId, memberEpoch } = this
    const { clock } = this.view.client.ports
    const { needs, level } = protocols[this.subscription.type]
    if (this.subscription.topics.some((it) => isStandInId(this.view.topic(it)?.id ?? ''))) {
      const detail = `${needs.feature} cannot work without topic ids; upgrade the cluster, and then create a new client`
      check(ErrorCode.UNSUPPORTED_VERSION, `join group ${groupId}`, detail)
    }
    // The target counts as owned, because one of its partitions may start before the response arrives.
    const owned = memberEpoch === joinEpoch ? [] : [...this.hooks.held(), ...(this.target ?? [])]
    const topicPartitions = [...Map.groupBy(owned, (it) => it.topicId)].map(([topicId, own]) => {
      return { topicId, partitions: [...new Set(own.map((it) => it.partition))] }
    })
    const body = { groupId, memberId, memberEpoch, rebalanceTimeoutMs, subscribedTopicNames: this.subscription.topics, topicPartitions }
    const sentAt = clock.mono()
    const response = await this.send(body)
    if (this.isLeaving || this.memberId !== memberId || this.memberEpoch !== memberEpoch) return 0
    if (memberEpoch !== joinEpoch && ruleFor(errorName(response.errorCode)).action === 'rejoin') {
      this.onRemoved('the coordinator removed it')
      return 0
    }
    const isOff = response.errorCode === ErrorCode.UNSUPPORTED_VERSION
    const detail = isOff ? `the cluster has not enabled ${needs.feature}; it needs ${level}` : response.errorMessage
    check(response.errorCode, `${memberEpoch === joinEpoch ? 'join' : 'stay in'} group ${groupId}`, detail, response)
    this.renewSession(sentAt, Math.max(sessionTimeoutMsDefault, 3 * response.heartbeatIntervalMs), response.heartbeatIntervalMs)
    this.memberEpoch = response.memberEpoch
    this.hooks.onBrokerTime?.(brokerTimeField.read(response)?.now ?? null)
    const assigned = response.assignment?.topicPartitions
    const target = assigned?.flatMap(({ topicId, partitions }) => partitions.map((partition) => ({ topicId, partition })))
    if (response.memberEpoch !== memberEpoch || (target !== undefined && target.length !== this.target?.length)) this.quietHeartbeats = 0
    this.assigned = target ?? this.target ?? []
    this.hooks.onTarget()
    return this.nextPauseMs(response.heartbeatIntervalMs)
  }

  /** A worker ignores its assignment, so it ends up at the broker's interval. */
  private nextPauseMs(intervalMs: Millis): Millis {
    const backoff = this.subscription.type === 'share' ? shareHeartbeatBackoff : heartbeatBackoff
    return Math.min(intervalMs || Infinity, backoffMs(backoff, this.quietHeartbeats++))
  }

  /** A share group's heartbeat has a subset of the fields, and the same response. */
  private send(body: { readonly groupId: string; readonly memberId: string; readonly memberEpoch: number }) {
    const { view, groupId } = this
    const { needs } = protocols[this.subscription.type]
    return this.subscription.type === 'share'
      ? view.toCoordinator(groupId, clientApis.shareGroupHeartbeat, body, { needs })
      : view.toCoordinator(
          groupId,
          clientApis.consumerGroupHeartbeat,
          { ...body, instanceId: this.subscription.instanceId ?? null, serverAssignor: this.subscription.assignor ?? null },
          { needs },
        )
  }

  /** A handler that always outlasts the session never commits, and has no other symptom. */
  private onRemoved(cause: string): void {
    const hasLostPartitions = this.hooks.held().length > 0
    this.becomeJoining()
    if (!hasLostPartitions) return
    const seconds = Math.round((this.view.client.ports.clock.mono() - this.heartbeatAt) / 1_000)
    const text =
      `The consumer is rejoining group ${this.groupId} because ${cause}. Its last successful heartbeat was ${seconds} s ago. ` +
      'Uncommitted records will be handled again. If a handler blocks the event loop for that long, move its work to a worker thread.'
    this.reporter.onError(new OdradekError('MEMBERSHIP_LOST', text))
  }

  private becomeJoining(): void {
    this.sessionTimer?.cancel()
    this.memberEpoch = joinEpoch
    this.assigned = null
    this.classic?.onLost()
    this.hooks.onBrokerTime?.(null)
    this.hooks.onLost()
  }
}

/** The cluster lacks KIP-848, or cannot convert a classic group. */
function needsClassic(error: unknown): boolean {
  if (!(error instanceof OdradekError)) return false
  return error.code === 'UNSUPPORTED_VERSION' || hasReason(error, 'classic-group')
}

function codeOfFailure(error: unknown): number {
  return isRetriableError(error) ? ErrorCode.NETWORK_EXCEPTION : ErrorCode.UNKNOWN_SERVER_ERROR
}
