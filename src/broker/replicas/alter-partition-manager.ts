import { LastingFailure } from '../../base/lasting-failure.ts'
import type { Clock, Log } from '../../base/ports.ts'
import type { Millis, NodeId, Uuid } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { minIsrField } from '../../protocol/min-isr-field.ts'
import type { AlterPartitionResponse } from '../../protocol/messages/alter-partition.ts'
import { revokeEligibilityField } from '../../protocol/revoke-eligibility.ts'
import type { IsrResponse, PartitionEffect } from '../replication/partition-replica.ts'
import { type ControllerChannel, NoControllerError } from '../channels/controller-channel.ts'
import type { HostedPartition } from './hosted-partition.ts'

type Proposal = Extract<PartitionEffect, { type: 'proposeIsr' }>

/** After this timeout, the outcome of an AlterPartition request is unknown. */
const alterPartitionTimeoutMs: Millis = 5_000
/** The controller decides a request without yielding, and must respond to the other voters meanwhile. */
export const proposalsPerRequestMax = 1_000
const alterPartitionVersion = apis.alterPartition.versionMax

/** The partition that submits a proposal and receives its result. */
type Proposer = Pick<HostedPartition, 'partition' | 'step'>

interface PendingProposal {
  readonly partition: Proposer
  readonly proposal: Proposal
}

/**
 * Sends the ISR proposals of all partitions to the controller (Kafka's AlterPartitionManager). Proposals from one event-loop iteration
 * share a request. One request is in flight at a time, and later proposals are batched meanwhile. Each proposal gets exactly one result.
 *
 * The controller rejects a request that lists a partition twice, so only the newest proposal of each partition is sent. Metadata has
 * superseded the older ones.
 */
export class AlterPartitionManager {
  /** The number of sent proposals that failed. */
  failures = 0
  private readonly clock: Clock
  private readonly log: Log
  private readonly channel: ControllerChannel
  private readonly brokerId: NodeId
  private readonly brokerEpoch: () => number
  /** A request is lost whenever the active controller moves, and its proposals are sent again. */
  private readonly failure: LastingFailure
  /** The newest unsent proposal of each partition. */
  private readonly pending = new Map<string, PendingProposal>()
  private readonly superseded: PendingProposal[] = []
  private sending = false
  private scheduled = false

  constructor(
    ports: { readonly clock: Clock; readonly log: Log },
    channel: ControllerChannel,
    brokerId: NodeId,
    brokerEpoch: () => number,
  ) {
    this.clock = ports.clock
    this.log = ports.log
    this.failure = new LastingFailure(ports.clock)
    this.channel = channel
    this.brokerId = brokerId
    this.brokerEpoch = brokerEpoch
  }

  propose(partition: Proposer, proposal: Proposal): void {
    const key = `${proposal.topicId}:${partition.partition}`
    const older = this.pending.get(key)
    if (older !== undefined) this.superseded.push(older)
    this.pending.set(key, { partition, proposal })
    if (this.sending || this.scheduled) return
    this.scheduled = true
    this.clock.endOfIteration(() => {
      this.scheduled = false
      void this.drain()
    })
  }

  private async drain(): Promise<void> {
    if (this.sending) return
    this.sending = true
    while (this.pending.size > 0) {
      const batch = this.takeBatch()
      for (const it of this.superseded.splice(0)) complete(it, { error: ErrorCode.OPERATION_NOT_ATTEMPTED })
      await this.send(batch)
    }
    this.sending = false
  }

  private takeBatch(): readonly PendingProposal[] {
    const batch: PendingProposal[] = []
    for (const [key, proposal] of this.pending) {
      if (batch.length === proposalsPerRequestMax) break
      batch.push(proposal)
      this.pending.delete(key)
    }
    return batch
  }

  private async send(batch: readonly PendingProposal[]): Promise<void> {
    let response: AlterPartitionResponse | null = null
    try {
      response = await this.channel.request(apis.alterPartition, alterPartitionVersion, this.buildRequest(batch), {
        timeoutMs: alterPartitionTimeoutMs,
        errorOf: (it) => it.errorCode,
        once: true,
      })
      this.failure.reset()
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
      this.log.write(
        this.failure.onFailure(),
        'isr-proposals-unanswered',
        `AlterPartition for ${batch.length} partitions got no response: ${error.message}`,
      )
    }
    const results = resultsOf(response)
    for (const it of batch) {
      const result = results.get(it.proposal.topicId)?.get(it.partition.partition) ?? missingResult(response)
      if (result.error !== ErrorCode.NONE) this.failures += 1
      complete(it, result)
    }
  }

  private buildRequest(batch: readonly PendingProposal[]) {
    return {
      brokerId: this.brokerId,
      brokerEpoch: this.brokerEpoch(),
      topics: [...Map.groupBy(batch, (it) => it.proposal.topicId)].map(([topicId, list]) => ({
        topicId,
        partitions: list.map(({ partition, proposal }) => ({
          partitionIndex: partition.partition,
          leaderEpoch: proposal.leaderEpoch,
          newIsrWithEpochs: proposal.isr,
          leaderRecoveryState: proposal.leaderRecoveryState,
          partitionEpoch: proposal.partitionEpoch,
          ...(proposal.revokesEligibility && revokeEligibilityField.write({})),
        })),
      })),
    }
  }
}

function complete({ partition, proposal }: PendingProposal, result: IsrResponse): void {
  partition.step({ type: 'isrResponse', proposal: proposal.proposal, response: result })
}

/**
 * The result for a partition that the response does not list: the top-level error, or NETWORK_EXCEPTION (unknown outcome) without a
 * response.
 */
function missingResult(response: AlterPartitionResponse | null): IsrResponse {
  const code = response?.errorCode ?? ErrorCode.NETWORK_EXCEPTION
  return { error: (code === ErrorCode.NONE ? ErrorCode.UNKNOWN_SERVER_ERROR : code) as Exclude<ErrorCode, 0> }
}

function resultsOf(response: AlterPartitionResponse | null): ReadonlyMap<Uuid, ReadonlyMap<number, IsrResponse>> {
  return new Map(
    (response?.topics ?? []).map((topic) => [
      topic.topicId,
      new Map(
        topic.partitions.map((it): [number, IsrResponse] => [
          it.partitionIndex,
          it.errorCode === ErrorCode.NONE
            ? {
                error: ErrorCode.NONE,
                isr: it.isr,
                leaderEpoch: it.leaderEpoch,
                partitionEpoch: it.partitionEpoch,
                ...minIsrField.read(it),
                ...(revokeEligibilityField.isIn(it) && { isRevoked: true }),
              }
            : { error: it.errorCode as Exclude<ErrorCode, 0> },
        ]),
      ),
    ]),
  )
}
