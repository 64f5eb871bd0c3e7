import { type Millis, NO_NODE, type TopicPartition } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isFromIsolatedBroker } from '../../../protocol/isolated-broker.ts'
import type { MetadataResponse } from '../../../protocol/messages/metadata.ts'
import type { AdminClient, RetryOptions } from '../admin-client.ts'
import { isBrokerUnavailable } from '../admin-error.ts'

export interface Leader {
  /** -1 if there is none. */
  readonly id: number
  readonly epoch: number
  /** The reason why there is none. */
  readonly errorCode: number
}

/** The pause before a failed produce or fetch request is repeated. */
export const retryBackoffMs: Millis = 50
/** New partitions are noticed after this time. */
const metadataAgeMsMax: Millis = 30_000
/** After a failure, the age doubles from this value: the metadata may still name an isolated leader, whose fetches succeed but stay empty. */
const metadataAgeMsMin: Millis = 500
const attemptsPerTimeout = 3

/** One attempt takes only a part of the client's timeout, so that time remains for a hung broker's successor. */
export function singleAttempt(client: AdminClient): Required<RetryOptions> {
  return { timeoutMs: Math.ceil(client.options.timeoutMs / attemptsPerTimeout), retry: false }
}

/** Explains the errors that outlast the timeout during an outage. */
export function unavailability(errorCode: number): string | null {
  if (errorCode === ErrorCode.NETWORK_EXCEPTION) return 'the leader did not respond within the timeout'
  if (errorCode === ErrorCode.LEADER_NOT_AVAILABLE) return 'the partition has no leader'
  return errorCode === ErrorCode.NOT_ENOUGH_REPLICAS ? 'the ISR is smaller than min.insync.replicas' : null
}

/** The partition leaders of some topics, for a stream of requests that must not each cost a Metadata request. */
export class LeaderCache {
  private readonly client: AdminClient
  private readonly topics: readonly string[]
  private readonly leaders = new Map<string, readonly Leader[]>()
  private readonly topicErrors = new Map<string, number>()
  private refreshAt: Millis = -Infinity
  private ageMs: Millis = metadataAgeMsMax

  constructor(client: AdminClient, topics: readonly string[]) {
    this.client = client
    this.topics = topics
  }

  leaderOf({ topic, partition }: TopicPartition): Leader {
    const errorCode = this.topicErrors.get(topic) ?? ErrorCode.NETWORK_EXCEPTION
    const leader = errorCode === ErrorCode.NONE ? this.leaders.get(topic)?.[partition] : undefined
    return leader ?? { id: NO_NODE, epoch: -1, errorCode: errorCode || ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }
  }

  /** The last known count; an error does not reset it. */
  partitionCount(topic: string): number {
    return this.leaders.get(topic)?.length ?? 0
  }

  invalidate(): void {
    this.refreshAt = -Infinity
    this.ageMs = metadataAgeMsMin
  }

  /** Asks a second broker if the first fails, because the first may be the hung leader. Keeps the old leaders if both fail. */
  async maybeRefresh(): Promise<void> {
    for (let asked = 0; asked < 2 && this.client.ports.clock.mono() >= this.refreshAt; asked += 1) {
      try {
        this.update(await this.client.metadata(this.topics, singleAttempt(this.client)))
      } catch (error) {
        if (!isBrokerUnavailable(error)) throw error
      }
    }
  }

  update(response: MetadataResponse): void {
    if (isFromIsolatedBroker(response)) this.ageMs = metadataAgeMsMin
    this.refreshAt = this.client.ports.clock.mono() + this.ageMs
    this.ageMs = Math.min(2 * this.ageMs, metadataAgeMsMax)
    for (const { name, errorCode, partitions } of response.topics) {
      this.topicErrors.set(name ?? '', errorCode)
      if (errorCode !== ErrorCode.NONE) continue
      const leaders = partitions
        .toSorted((a, b) => a.partitionIndex - b.partitionIndex)
        .map((it) => ({
          id: it.leaderId,
          epoch: it.leaderEpoch,
          errorCode: it.leaderId < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE,
        }))
      this.leaders.set(name ?? '', leaders)
    }
  }
}
