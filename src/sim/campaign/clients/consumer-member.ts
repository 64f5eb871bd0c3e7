import type { Millis } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ConsumerGroupHeartbeatResponse } from '../../../protocol/messages/consumer-group-heartbeat.ts'
import { isCoordinatorError } from '../../groups/clients/coordinator-errors.ts'
import type { Membership, MembershipHost, MemberIdentity } from './group-member.ts'

const heartbeatTimeoutMs: Millis = 1_500
const rebalanceTimeoutMs: Millis = 5_000
const leaveEpoch = -1
/** A group without offsets expires once it is empty. A real client then fails with GROUP_ID_NOT_FOUND, and its application restarts. */
const rejoinErrors: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.GROUP_ID_NOT_FOUND,
])

/** A consumer-protocol member (KIP-848). It revokes partitions before it acknowledges an assignment, then starts on the new ones. */
export class ConsumerMembership implements Membership {
  isStable = false
  private readonly host: MembershipHost
  private readonly memberId: string
  private epoch = 0
  /** The last assignment from the coordinator. */
  private target: ReadonlySet<number> | null = null
  /** The next heartbeat must report the owned partitions. */
  private mustReportOwned = true

  constructor(host: MembershipHost) {
    this.host = host
    this.memberId = host.prng.uuid()
  }

  get identity(): MemberIdentity {
    return { memberId: this.memberId, epoch: this.epoch === 0 ? -1 : this.epoch }
  }

  async step(): Promise<void> {
    const { host } = this
    const isJoining = this.epoch === 0
    const response = await host.link.call(apis.consumerGroupHeartbeat, this.request(isJoining), { timeoutMs: heartbeatTimeoutMs })
    if (response === null) {
      this.isStable = false
      // The coordinator may not have received the owned partitions.
      this.mustReportOwned = true
      return host.retryPause()
    }
    if (response.errorCode !== ErrorCode.NONE) return this.onError(response.errorCode)
    this.mustReportOwned = false
    await this.onResponse(response)
  }

  private request(isJoining: boolean) {
    const { host, memberId, epoch } = this
    const topicId = host.topicId()
    const owned = [...host.owned]
    const topicPartitions = owned.length === 0 || topicId === null ? [] : [{ topicId, partitions: owned }]
    const full = { rebalanceTimeoutMs, subscribedTopicNames: [host.topic], topicPartitions }
    if (isJoining) return { groupId: host.groupId, memberId, memberEpoch: epoch, ...full, topicPartitions: [] }
    return this.mustReportOwned
      ? { groupId: host.groupId, memberId, memberEpoch: epoch, ...full }
      : { groupId: host.groupId, memberId, memberEpoch: epoch }
  }

  private async onResponse({ memberEpoch, assignment }: ConsumerGroupHeartbeatResponse): Promise<void> {
    const { host } = this
    if (assignment !== null) {
      const topicId = host.topicId()
      this.target = new Set(assignment.topicPartitions.filter((it) => it.topicId === topicId).flatMap((it) => it.partitions))
    }
    if (this.target === null) return void (this.epoch = memberEpoch)
    const kept = new Set([...host.owned].filter((it) => this.target?.has(it)))
    if (kept.size < host.owned.size) {
      // Commit before taking the new epoch, because the records were read in the old one.
      await host.own(kept, true)
      this.mustReportOwned = true
    }
    this.epoch = memberEpoch
    if (this.target.size > host.owned.size) {
      await host.own(this.target, false)
      this.mustReportOwned = true
    }
    this.isStable = !this.mustReportOwned
  }

  private async onError(errorCode: number): Promise<void> {
    const { host } = this
    this.isStable = false
    if (isCoordinatorError(errorCode)) {
      host.link.forget()
      this.mustReportOwned = true
    } else if (rejoinErrors.has(errorCode)) {
      await host.own(new Set(), false)
      this.epoch = 0
      this.target = null
      this.mustReportOwned = true
    }
    await host.retryPause()
  }

  async leave(): Promise<void> {
    const { host, memberId } = this
    this.isStable = false
    await host.own(new Set(), false)
    await host.link.call(
      apis.consumerGroupHeartbeat,
      { groupId: host.groupId, memberId, memberEpoch: leaveEpoch },
      { timeoutMs: heartbeatTimeoutMs },
    )
  }

  describe(): string {
    return `${this.memberId} in epoch ${this.epoch}${this.isStable ? '' : ', reconciling'}, assigned [${[...(this.target ?? [])].join(' ')}]`
  }
}
