import { sleep } from '../../../../base/time-slices.ts'
import type { Millis, Offset, Uuid } from '../../../../base/units.ts'
import type { AcknowledgementBatch } from '../../../../coordinators/share/partition/types.ts'
import { Peer, PeerError } from '../../../../network/client/peer.ts'
import { apis } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { batchHeaders } from '../../../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../../../protocol/records/records.ts'
import { GroupLink } from '../../clients/group-link.ts'
import { applicationPlace, type DelayContext } from './application.ts'

export interface PlainDelivery {
  readonly value: string
  readonly offset: Offset
  readonly deliveryCount: number
}

/** Returns an AcknowledgeType, or null to let the lock expire. */
type Handler = (delivery: PlainDelivery) => number | null

const clientId = 'plain consumer'
const timeoutMs: Millis = 2_000
const retryMs: Millis = 200
const gapType = 0

/** Consumes partition 0 of a queue without any of Odradek's private fields, as Java's share consumer does. */
export class PlainConsumer {
  private readonly context: DelayContext
  private readonly member: { readonly groupId: string; readonly memberId: string }
  private readonly handler: Handler
  private topicId: Uuid | null = null

  constructor(context: DelayContext, queue: string, handler: Handler) {
    this.context = context
    this.member = { groupId: queue, memberId: context.prng.uuid() }
    this.handler = handler
  }

  async run(signal: AbortSignal): Promise<void> {
    await Promise.all([this.sendHeartbeats(signal), this.runSessions(signal)])
  }

  private async sendHeartbeats(signal: AbortSignal): Promise<void> {
    const { member } = this
    const { world } = this.context
    const link = new GroupLink(world, member.groupId, clientId, applicationPlace, 0)
    for (let memberEpoch = 0; !signal.aborted; await sleep(world.clock, this.topicId === null ? retryMs : timeoutMs)) {
      const response = await link.call(
        apis.shareGroupHeartbeat,
        { ...member, memberEpoch, subscribedTopicNames: [member.groupId] },
        { timeoutMs },
      )
      memberEpoch = response?.errorCode === ErrorCode.NONE ? response.memberEpoch : 0
      if (memberEpoch === 0) link.forget()
      this.topicId ??= response?.assignment?.topicPartitions[0]?.topicId ?? null
    }
    link.close()
  }

  private async runSessions(signal: AbortSignal): Promise<void> {
    const { world } = this.context
    for (; !signal.aborted; await sleep(world.clock, retryMs)) {
      const isUp = [...world.nodes.values()].some((it) => it.incarnation?.started === true)
      const leader = isUp ? world.leaderOf(this.member.groupId, 0) : -1
      if (this.topicId === null || leader < 0) continue
      const peer = new Peer(world.clientPorts(applicationPlace), { ...world.endpoint(leader), clientId })
      try {
        await this.runSession(peer, this.topicId, signal)
      } catch (error) {
        if (!(error instanceof PeerError)) throw error
      } finally {
        peer.close()
      }
    }
  }

  private async runSession(peer: Peer, topicId: Uuid, signal: AbortSignal): Promise<void> {
    const limits = { maxWaitMs: 500, minBytes: 1, maxRecords: 50, batchSize: 50, forgottenTopicsData: [] }
    const pending: AcknowledgementBatch[] = []
    for (let shareSessionEpoch = 0; !signal.aborted; shareSessionEpoch += 1) {
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: pending.splice(0) }] }]
      const response = await peer.request(apis.shareFetch, 2, { ...this.member, ...limits, shareSessionEpoch, topics }, { timeoutMs })
      const { errorCode = response.errorCode, records = null, acquiredRecords = [] } = response.responses[0]?.partitions[0] ?? {}
      if (errorCode !== ErrorCode.NONE) return
      const values = valuesOf(records ?? Buffer.alloc(0))
      for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords) {
        for (let offset = firstOffset; offset <= lastOffset; offset += 1) {
          const value = values.get(offset)
          const type = value === undefined ? gapType : this.handler({ value, offset, deliveryCount })
          if (type !== null) pending.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] })
        }
      }
    }
  }
}

function valuesOf(bytes: Buffer): Map<Offset, string> {
  const records = [...batchHeaders(bytes)].flatMap(({ at, header }) => (header.isControl ? [] : decodeRecords(bytes, at)))
  return new Map(records.map((it) => [it.offset, String(it.value)]))
}
