import { truncated } from '../../../base/log-text.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ConnectionContext, RequestOf, ResponseDraftOf } from '../handlers.ts'

/** Covers the join, and one commit for each partition of a large topic. */
export const resetWindowMs: Millis = 120_000
/** Allows for retries. One more commit of the first partition shows that the member is a consumer. */
export const commitsPerPartitionMax = 3
const groupsPerConnectionMax = 100
const nameCharsMax = 1_000

interface Candidate {
  readonly describedAt: Millis
  /** The partition with which the first commit began, and the number of commits that began with it. */
  firstPartition: string | null
  commits: number
}

/**
 * Recognizes a tool that joins a group to reset its offsets, such as kafkajs's `admin.setOffsets`. Unlike a consumer, the tool must first
 * check that the group has no members. It then commits over the same connection, because both requests go to the coordinator.
 */
export class JoinedResets {
  private readonly clock: Clock
  private readonly candidates = new WeakMap<ConnectionContext, Map<string, Candidate>>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  onDescribed({ groups }: ResponseDraftOf<'describeGroups'>, connection: ConnectionContext): void {
    // Monitoring tools describe many groups in one request.
    const group = groups.length === 1 ? groups[0] : undefined
    if (group?.groupId === undefined || group.groupId.length > nameCharsMax || (group.members?.length ?? 0) > 0) return
    const byGroup = this.candidates.get(connection) ?? new Map<string, Candidate>()
    this.candidates.set(connection, byGroup)
    byGroup.delete(group.groupId)
    byGroup.set(group.groupId, { describedAt: this.clock.mono(), firstPartition: null, commits: 0 })
    if (byGroup.size > groupsPerConnectionMax) byGroup.delete(byGroup.keys().next().value ?? group.groupId)
  }

  /** Counts a member's commit. An ordinary consumer's commit costs one lookup. */
  isReset({ groupId, topics: [topic] }: RequestOf<'offsetCommit'>, connection: ConnectionContext): boolean {
    const byGroup = this.candidates.get(connection)
    const candidate = byGroup?.get(groupId)
    if (byGroup === undefined || candidate === undefined) return false
    const partition = `${topic?.partitions[0]?.partitionIndex} ${topic?.topicId} ${truncated(topic?.name ?? '', nameCharsMax)}`
    candidate.firstPartition ??= partition
    if (partition === candidate.firstPartition) candidate.commits += 1
    const isRecent = this.clock.mono() - candidate.describedAt < resetWindowMs
    if (isRecent && candidate.commits <= commitsPerPartitionMax) return true
    byGroup.delete(groupId)
    return false
  }
}
