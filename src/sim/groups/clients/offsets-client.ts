import { ErrorCode } from '../../../protocol/errors.ts'
import { checkRule } from '../../violation.ts'
import type { PendingOp } from '../offset-history.ts'
import { type PartitionKey, partitionKey, splitKey } from '../shadow.ts'
import { isCoordinatorError } from './coordinator-errors.ts'
import type { Link, Response } from './link.ts'
import type { MemberDeps, MemberIdentity, PendingOps } from './member.ts'

/** These versions use topic ids, which distinguish a recreated topic from the deleted one. */
const commitVersion = 10
const fetchVersion = 10

/**
 * After these errors a commit may or may not have happened, for example if it was written but not replicated in time. After any other error
 * it did not.
 */
const unknownOutcomes: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.REQUEST_TIMED_OUT,
])

function byTopic(keys: Iterable<PartitionKey>): Map<string, number[]> {
  const topics = new Map<string, number[]>()
  for (const key of keys) {
    const { topic, partition } = splitKey(key)
    topics.getOrInsert(topic, []).push(partition)
  }
  return topics
}

/** Commits and fetches one group's offsets, and records the results in the history. Partitions are keyed by topic id. */
export class OffsetsClient {
  private readonly groupId: string
  private readonly link: Link
  private readonly deps: MemberDeps

  constructor(groupId: string, link: Link, deps: MemberDeps) {
    this.groupId = groupId
    this.link = link
    this.deps = deps
  }

  /** `then` gets NONE or the last partition error, or null if no response arrived. */
  commit(keys: readonly PartitionKey[], identity: MemberIdentity, then: (errorCode: number | null) => void): void {
    const { history, checker, scheduler } = this.deps
    const incarnation = checker.incarnationOf(this.groupId)
    const onAck = (key: PartitionKey): void => checker.onCommitted(this.groupId, incarnation, key, identity)
    const pending: PendingOps = new Map()
    const values = new Map(keys.map((key) => [key, this.deps.nextOffset()]))
    const onCopy = (copy: number): void => {
      const ops = keys.map((key) => [key, history.write(this.groupId, key, values.get(key) ?? 0, scheduler.now)] as const)
      pending.set(copy, new Map(ops))
    }
    this.link.call({ api: 'offsetCommit', version: commitVersion, request: this.commitRequest(values, identity), onCopy }, (received) => {
      if (received === null) return then(null)
      then(this.committed(received.response, pending.get(received.copy) ?? new Map(), onAck))
    })
  }

  private commitRequest(values: ReadonlyMap<PartitionKey, number>, { memberId, epoch, instanceId }: MemberIdentity) {
    const topics = [...byTopic(values.keys())].map(([topicId, partitions]) => ({
      topicId,
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: values.get(partitionKey(topicId, partitionIndex)) ?? 0,
        committedMetadata: '',
      })),
    }))
    return { groupId: this.groupId, generationIdOrMemberEpoch: epoch, memberId, groupInstanceId: instanceId, topics }
  }

  private committed(
    response: Response<'offsetCommit'>,
    ops: ReadonlyMap<PartitionKey, PendingOp>,
    onAck: (key: PartitionKey) => void,
  ): number {
    let error: number = ErrorCode.NONE
    for (const { topicId, partitions } of response.topics) {
      for (const { partitionIndex, errorCode } of partitions) {
        const key = partitionKey(topicId, partitionIndex)
        const op = ops.get(key)
        checkRule(
          op !== undefined,
          'responses',
          () => `the commit response for ${this.groupId} contains ${key}, which was not in the request`,
        )
        if (errorCode === ErrorCode.NONE) onAck(key)
        if (errorCode === ErrorCode.NONE) this.deps.history.acknowledged(op, this.groupId, key, this.deps.scheduler.now)
        else if (!unknownOutcomes.has(errorCode)) this.deps.history.failed(op)
        if (errorCode !== ErrorCode.NONE) error = errorCode
      }
    }
    if (isCoordinatorError(error)) this.link.forget()
    return error
  }

  /** `then` gets the group's error code. Coordinator errors and lost responses are retried while `wanted` returns true. */
  fetch(keys: readonly PartitionKey[], identity: MemberIdentity, wanted: () => boolean, then: (errorCode: number) => void): void {
    const { scheduler, history } = this.deps
    const start = scheduler.now
    const expected = keys.filter((key) => history.mustExist(this.groupId, key))
    const topics = [...byTopic(keys)].map(([topicId, partitionIndexes]) => ({ topicId, partitionIndexes }))
    const isOwn = identity.memberId !== '' && this.isOfConsumerProtocol(identity)
    const group = { groupId: this.groupId, memberId: isOwn ? identity.memberId : null, memberEpoch: isOwn ? identity.epoch : -1, topics }
    const request = { groups: [group], requireStable: true }
    this.link.call({ api: 'offsetFetch', version: fetchVersion, request }, (received) => {
      const found = received?.response.groups[0]
      if (received === null || found === undefined || isCoordinatorError(found.errorCode)) {
        this.link.forget()
        if (wanted()) this.link.backoff(() => this.fetch(keys, identity, wanted, then))
        return
      }
      if (found.errorCode === ErrorCode.NONE) this.fetched(found.topics, start, received.deposedAt, expected)
      then(found.errorCode)
    })
  }

  /** Classic members do not send their identity with a fetch. */
  private isOfConsumerProtocol({ epoch }: MemberIdentity): boolean {
    return this.identifiesFetches && epoch >= 0
  }

  identifiesFetches = false

  private fetched(
    topics: Response<'offsetFetch'>['groups'][number]['topics'],
    start: number,
    deposedAt: number | null,
    expected: readonly PartitionKey[],
  ): void {
    const { scheduler, history } = this.deps
    const since = deposedAt === null ? start : Math.min(start, deposedAt)
    for (const { topicId, partitions } of topics) {
      for (const { partitionIndex, committedOffset, errorCode } of partitions) {
        if (errorCode !== ErrorCode.NONE) continue
        const key = partitionKey(topicId, partitionIndex)
        const mustExist = expected.includes(key) && since === start && history.mustExist(this.groupId, key)
        checkRule(
          committedOffset !== -1 || !mustExist,
          'G-3',
          () => `${this.groupId} has no offset for ${key}, though one was acknowledged and none was ever deleted`,
        )
        history.read(this.groupId, key, committedOffset === -1 ? null : committedOffset, since, scheduler.now)
      }
    }
  }
}
