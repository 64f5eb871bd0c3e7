import { type Millis, NO_EPOCH, type Offset, partitionName, type TopicPartition } from '../../base/units.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { check, isRetriableError } from '../../network/client/admin-error.ts'
import { originMetadata } from '../../network/client/offset-origin.ts'
import { apis } from '../../protocol/apis.ts'
import { offsetCommitOptions } from '../groups/reset-offsets.ts'
import { type Generation, requiresRejoin } from '../../client/consumer/classic/membership.ts'
import { countPartitions, followsCoordinator } from './joining.ts'
import type { TopicIds } from './topic-ids.ts'

interface NextOffset extends TopicPartition {
  readonly offset: Offset
}

const heartbeatIntervalMs: Millis = 1_000
/** Short, so that the session moves on from a hung coordinator. */
const backgroundAttempt: RetryOptions = { timeoutMs: 3_000 }

/** Sends the heartbeats and commits of one generation in the background, so that a slow reader stays in the group. */
export class Session {
  private readonly client: AdminClient
  private readonly generation: Generation
  private readonly topicIds: TopicIds
  private readonly positions = new Map<string, NextOffset>()
  private readonly uncommitted = new Set<NextOffset>()
  private isOutdated = false
  private isEnded = false
  private failure: { readonly error: unknown } | null = null

  constructor(client: AdminClient, generation: Generation, topicIds: TopicIds) {
    this.topicIds = topicIds
    this.client = client
    this.generation = generation
    this.run().catch((error: unknown) => (this.failure = { error }))
  }

  /** @throws the error that has ended the background requests */
  mustRejoin(): boolean {
    if (this.failure !== null) throw this.failure.error
    return this.isOutdated || this.topicIds.haveChanged
  }

  /** The reader has processed the partition's records below this offset. */
  advance({ topic, partition }: TopicPartition, offset: Offset): void {
    const name = partitionName(topic, partition)
    const previous = this.positions.get(name)
    if (previous?.offset === offset) return
    if (previous !== undefined) this.uncommitted.delete(previous)
    const position = { topic, partition, offset }
    this.positions.set(name, position)
    this.uncommitted.add(position)
  }

  /** Stops the heartbeats, and commits the remaining offsets. */
  end(): Promise<void> {
    this.isEnded = true
    return this.commit({})
  }

  private async run(): Promise<void> {
    const { ports, options } = this.client
    let failingSince: Millis | null = null
    for (;;) {
      await this.client.sleep(heartbeatIntervalMs)
      if (this.isEnded) return
      try {
        await this.heartbeat()
        await this.commit(backgroundAttempt)
        if (await this.haveTopicsChanged()) this.isOutdated = true
        failingSince = null
      } catch (error) {
        if (requiresRejoin(error)) {
          this.isOutdated = true
          continue
        }
        failingSince ??= ports.clock.mono()
        if (!isRetriableError(error) || ports.clock.mono() - failingSince >= options.timeoutMs) throw error
      }
    }
  }

  private async heartbeat(): Promise<void> {
    const { member } = this.generation
    const { errorCode } = await this.client.toCoordinator(member.groupId, apis.heartbeat, member, {
      ...followsCoordinator,
      ...backgroundAttempt,
    })
    check(errorCode, `stay in group ${member.groupId}`)
  }

  private async haveTopicsChanged(): Promise<boolean> {
    // `mustRejoin` reads the result.
    this.topicIds.view.refresh().catch(() => {})
    const { partitionCounts } = this.generation
    const current = await countPartitions(this.client, [...partitionCounts.keys()], backgroundAttempt)
    return [...current].some(([topic, count]) => partitionCounts.get(topic) !== count)
  }

  private async commit(attempt: RetryOptions): Promise<void> {
    for (const it of this.uncommitted) if (this.topicIds.isRecreated(it.topic)) this.uncommitted.delete(it)
    if (this.uncommitted.size === 0) return
    const { groupId, memberId, generationId } = this.generation.member
    let sent: readonly NextOffset[] = []
    // Each retry takes the latest offsets, so that it cannot undo a later commit.
    const body = () => {
      sent = [...this.uncommitted]
      const topics = [...Map.groupBy(sent, (it) => it.topic)].map(([name, own]) => ({
        name,
        partitions: own.map((it) => ({
          partitionIndex: it.partition,
          committedOffset: it.offset,
          committedMetadata: originMetadata(this.topicIds.originOf(name), NO_EPOCH),
        })),
      }))
      return { groupId, memberId, generationIdOrMemberEpoch: generationId, topics }
    }
    const response = await this.client.toCoordinator(groupId, apis.offsetCommit, body, { ...offsetCommitOptions, ...attempt })
    for (const errorCode of offsetCommitOptions.errorCodes(response)) check(errorCode, `commit the offsets of group ${groupId}`)
    for (const position of sent) this.uncommitted.delete(position)
  }
}
