import { NO_UUID } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { type PartitionKey, partitionKey } from '../shadow.ts'
import { isCoordinatorError } from './coordinator-errors.ts'
import type { Link, Response } from './link.ts'
import { type Member, type MemberDeps, type MemberIdentity, restartMinMs } from './member.ts'
import { OffsetsClient } from './offsets-client.ts'

type State = 'down' | 'in' | 'leaving'

const nothing: ReadonlySet<PartitionKey> = new Set()
const heartbeatVersion = 1
const joinEpoch = 0
const leaveEpoch = -1
const leaveStaticEpoch = -2
/** The maximum time a consumer takes to revoke or start partitions. */
const revokeMaxMs = 250

export interface ConsumerClientOptions {
  readonly groupId: string
  readonly instanceId: string | null
  readonly topics: readonly string[]
  /** If set, it replaces the subscription by name. */
  readonly regex: string | null
  readonly assignor: string | null
}

/** A KIP-848 consumer. Its heartbeats report its owned partitions, and it stops consuming a partition before it reports the revocation. */
export class ConsumerClient implements Member {
  readonly groupId: string
  readonly instanceId: string | null
  readonly topics: readonly string[]
  readonly link: Link
  readonly protocol = 'consumer'
  memberId = ''
  epoch = 0
  state: State = 'down'
  /** Keyed by topic id. */
  private owned: ReadonlySet<PartitionKey> = nothing
  private target: ReadonlySet<PartitionKey> = nothing
  private isReconciling = false
  /** Whether the next heartbeat is a full request instead of only the changes. */
  private sendsFullRequest = true
  /** The owned partitions last reported to the coordinator. */
  private reported: ReadonlySet<PartitionKey> | null = null
  private isInFlight = false
  private lastError: number = ErrorCode.NONE
  private heartbeatOrder = 0
  private intervalMs: number
  private readonly options: ConsumerClientOptions
  private readonly offsets: OffsetsClient
  private readonly deps: MemberDeps

  constructor(link: Link, options: ConsumerClientOptions, deps: MemberDeps) {
    this.link = link
    this.groupId = options.groupId
    this.instanceId = options.instanceId
    this.topics = options.topics
    this.options = options
    this.deps = deps
    this.intervalMs = deps.options.heartbeatIntervalMs
    this.offsets = new OffsetsClient(this.groupId, link, deps)
    this.offsets.identifiesFetches = true
  }

  get name(): string {
    return this.link.actor.name
  }

  get isActive(): boolean {
    return this.state === 'in'
  }

  describe(): string {
    const owned = [...this.ownedByName()].join(' ')
    return `${this.name} ${this.instanceId ?? ''} ${this.memberId} ${this.state} at epoch ${this.epoch}, owns [${owned}]`
  }

  /** Partitions of deleted topics keep their names. */
  ownedByName(): ReadonlySet<PartitionKey> {
    return new Set([...this.owned].map((key) => this.named(key)))
  }

  private named(key: PartitionKey): PartitionKey {
    return this.deps.topics.byName(key)
  }

  start(): void {
    this.link.actor.restart()
    this.reset()
    this.memberId = this.deps.scheduler.random.uuid()
    this.state = 'in'
    this.deps.scheduler.trace(`${this.name} joins ${this.groupId} as ${this.memberId}`)
    this.commitSometimes()
    this.heartbeat()
  }

  crash(): void {
    this.link.actor.crash()
    this.reset()
    this.state = 'down'
  }

  private reset(): void {
    this.own(nothing)
    this.begin()
    this.link.forget()
  }

  /** Resets to a new member with the same id. */
  private begin(): void {
    this.own(nothing)
    this.target = nothing
    this.isReconciling = false
    this.epoch = joinEpoch
    this.sendsFullRequest = true
    this.reported = null
    this.isInFlight = false
    this.heartbeatOrder += 1
  }

  private own(partitions: ReadonlySet<PartitionKey>): void {
    this.owned = partitions
    this.deps.ownership.set(this.groupId, this.memberId, partitions)
  }

  leave(isTemporary = this.deps.scheduler.random.chance(0.7)): void {
    if (!this.isActive) return
    this.begin()
    this.state = 'leaving'
    const memberEpoch = isTemporary && this.instanceId !== null ? leaveStaticEpoch : leaveEpoch
    this.deps.scheduler.trace(`${this.name} leaves with epoch ${memberEpoch}`)
    const request = { groupId: this.groupId, memberId: this.memberId, memberEpoch, instanceId: this.instanceId }
    this.link.call({ api: 'consumerGroupHeartbeat', version: heartbeatVersion, request }, () => this.crash())
  }

  // --- heartbeats ---

  private later(delay: number): void {
    this.heartbeatOrder += 1
    const order = this.heartbeatOrder
    this.link.after(delay, () => {
      if (order === this.heartbeatOrder && this.isActive) this.heartbeat()
    })
  }

  private heartbeat(): void {
    if (this.isInFlight) return
    this.isInFlight = true
    this.heartbeatOrder += 1
    const order = this.heartbeatOrder
    const reporting = this.owned
    const request = this.request()
    this.link.call({ api: 'consumerGroupHeartbeat', version: heartbeatVersion, request }, (received) => {
      if (order !== this.heartbeatOrder || !this.isActive) return
      this.isInFlight = false
      if (received === null) {
        this.sendsFullRequest = true
        return this.later(0)
      }
      const { response } = received
      if (response.errorCode !== ErrorCode.NONE) return this.onError(response.errorCode)
      this.lastError = ErrorCode.NONE
      this.sendsFullRequest = false
      this.reported = reporting
      this.onHeartbeat(response)
    })
  }

  private request() {
    const common = { groupId: this.groupId, memberId: this.memberId, memberEpoch: this.epoch, instanceId: this.instanceId }
    const reportsOwned = this.sendsFullRequest || this.reported !== this.owned
    const topicPartitions = reportsOwned ? topicPartitionsOf(this.owned) : null
    if (!this.sendsFullRequest) return { ...common, topicPartitions }
    const { regex, assignor } = this.options
    return {
      ...common,
      topicPartitions,
      rebalanceTimeoutMs: this.deps.options.rebalanceTimeoutMs,
      subscribedTopicNames: regex === null ? [...this.topics] : [],
      subscribedTopicRegex: regex,
      serverAssignor: assignor,
    }
  }

  private onHeartbeat(response: Response<'consumerGroupHeartbeat'>): void {
    if (response.memberEpoch !== this.epoch) this.deps.onEpochReceived(this.groupId, response.memberEpoch)
    this.epoch = response.memberEpoch
    this.intervalMs = response.heartbeatIntervalMs
    if (response.assignment !== null) this.target = keysOf(response.assignment.topicPartitions)
    this.later(this.intervalMs)
    this.reconcile()
  }

  private onError(errorCode: number): void {
    if (isCoordinatorError(errorCode)) {
      this.link.forget()
      this.sendsFullRequest = true
      return this.later(this.deps.scheduler.between(30, 120))
    }
    if (errorCode !== this.lastError) this.deps.scheduler.trace(`${this.name} gets error ${errorCode} at epoch ${this.epoch}`)
    this.lastError = errorCode
    if (errorCode === ErrorCode.FENCED_INSTANCE_ID) return this.restart()
    // The member is fenced or unknown, or its instance id is not released yet, so it rejoins
    this.begin()
    this.later(this.deps.scheduler.between(50, 300))
  }

  private restart(): void {
    this.crash()
    this.link.actor.restart()
    this.memberId = this.deps.scheduler.random.uuid()
    this.state = 'in'
    this.commitSometimes()
    this.later(restartMinMs)
  }

  // --- reconciliation ---

  private reconcile(): void {
    if (this.isReconciling || isSame(this.owned, this.target)) return
    const { target } = this
    const { scheduler } = this.deps
    this.isReconciling = true
    const order = { memberId: this.memberId, epoch: this.epoch }
    const revoked = [...this.owned].filter((key) => !target.has(key))
    if (revoked.length > 0 && scheduler.random.chance(0.5)) this.commit()
    this.link.after(scheduler.random.fraction() * revokeMaxMs, () => {
      if (!this.isReconciling || order.memberId !== this.memberId) return
      this.isReconciling = false
      const added = [...target].filter((key) => !this.owned.has(key))
      this.deps.scheduler.trace(
        `${this.name} at epoch ${this.epoch} revokes [${revoked.map((key) => this.named(key)).join(' ')}], adds [${added.map((key) => this.named(key)).join(' ')}]`,
      )
      this.own(target)
      this.deps.onTaken(this, added)
      if (added.length > 0) this.fetch(added)
      if (!this.isInFlight) this.later(0)
    })
  }

  private identity(): MemberIdentity {
    return { memberId: this.memberId, epoch: this.epoch, instanceId: this.instanceId }
  }

  private fetch(added: readonly PartitionKey[]): void {
    const { memberId } = this
    const wanted = (): boolean => this.isActive && this.memberId === memberId && added.every((key) => this.owned.has(key))
    this.offsets.fetch(added, this.identity(), wanted, (errorCode) => {
      if (errorCode === ErrorCode.STALE_MEMBER_EPOCH && wanted()) this.link.backoff(() => this.fetch(added))
    })
  }

  private commitSometimes(): void {
    const { options, scheduler } = this.deps
    this.link.after(scheduler.between(0.5, 1.5) * options.commitEveryMs, () => {
      if (!this.isActive) return
      if (!this.deps.isQuiet) this.commit()
      this.commitSometimes()
    })
  }

  private commit(): void {
    if (this.epoch <= 0) return
    const { random } = this.deps.scheduler
    const { topics } = this.deps
    const chosen = [...this.owned].filter((key) => topics.byId(topics.byName(key)) === key && random.chance(0.5))
    if (chosen.length > 0) this.offsets.commit(chosen, this.identity(), () => {})
  }
}

function isSame(one: ReadonlySet<PartitionKey>, other: ReadonlySet<PartitionKey>): boolean {
  return one.size === other.size && [...one].every((key) => other.has(key))
}

function topicPartitionsOf(keys: ReadonlySet<PartitionKey>): { readonly topicId: string; readonly partitions: number[] }[] {
  const topics = new Map<string, number[]>()
  for (const key of keys) {
    const at = key.lastIndexOf(':')
    const id = key.slice(0, at)
    topics.set(id, [...(topics.get(id) ?? []), Number(key.slice(at + 1))])
  }
  return [...topics].map(([topicId, partitions]) => ({ topicId, partitions }))
}

function keysOf(topics: readonly { readonly topicId: string; readonly partitions: readonly number[] }[]): ReadonlySet<PartitionKey> {
  const keys = new Set<PartitionKey>()
  for (const { topicId, partitions } of topics)
    if (topicId !== NO_UUID) for (const partition of partitions) keys.add(partitionKey(topicId, partition))
  return keys
}
