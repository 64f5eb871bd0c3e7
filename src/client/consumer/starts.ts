import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName } from '../../base/units.ts'
import { brokerError, check, hasCode } from '../../network/client/admin-error.ts'
import { startNoteOf, isOfDeletedTopic } from '../../network/client/offset-origin.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { compareSample, readSample } from '../records/log-sample.ts'
import { type Position, resolvePosition } from '../records/positions.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import type { Reporter } from '../events.ts'
import type { AddedPartitions } from './added-partitions.ts'
import { type Committed, fetchOffsets } from './offsets.ts'
import { type PartitionRunner, reportReset, type Start } from './partition-runner.ts'
import { Retries } from './retries.ts'
import type { AssignedPartition, ConsumerOptions } from './types.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'

interface Known extends Start {
  readonly topicId: string
  readonly clusterId: string | null
  /** The offset comes from `from`, and no runner has used it. */
  readonly isInitial?: boolean
}

/** This consumer's latest commit in a partition whose topic has no real id. */
interface OwnCommit {
  readonly topicId: string
  readonly clusterId: string | null
  readonly offset: Offset
  /** Identifies the log to which the offset belongs. */
  readonly sample: BatchHeader
}

const addedCheckMs: Millis = 5_000

/**
 * Decides where a partition starts: at the group's committed offset, else at this consumer's last position, else at `from`, else at the
 * start of the log. `from` applies only to the partitions that exist when the consumer starts, because every record of a later one is new.
 * For the same reason, `from: 'end'` does not apply to a partition or topic that was created after the group subscribed to it.
 */
export class Starts {
  private readonly view: ClusterView
  private readonly reporter: Reporter
  private readonly wakeup: Wakeup
  /** These two are keyed by partition name. */
  private readonly known = new Map<string, Known>()
  private readonly ownCommits = new Map<string, OwnCommit>()
  private readonly resolving = new Set<string>()
  /** Null unless the consumer has a group and `from: 'end'`. */
  private readonly added: AddedPartitions | null
  /** Whether the group had offsets, or had run and stopped, before this member joined. */
  private hasRunBefore = false
  private isClosed = false

  constructor(view: ClusterView, reporter: Reporter, added: AddedPartitions | null) {
    this.added = added
    this.view = view
    this.reporter = reporter
    this.wakeup = new Wakeup(view.client.ports.clock)
  }

  /** Fixes the meaning of `from` now, however late the partitions are assigned. Calls `join` when the member may join. Never rejects. */
  async resolve(partitions: readonly AssignedPartition[], from: Position, join: () => void): Promise<void> {
    if (from.type === 'start') return join()
    for (const { topic, partition } of partitions) this.resolving.add(partitionName(topic, partition))
    const byLeader = Map.groupBy(partitions, (it) => this.view.leaderOf(it).id)
    const joined = this.readGroupAndJoin(partitions, join)
    await Promise.all([...byLeader.values()].map((own) => this.resolveTogether(own, from, joined)))
  }

  /** Reads the group's offsets while an added partition has none, because another member may commit it. Never rejects. */
  async followAdded(partitions: () => readonly AssignedPartition[], onRead: () => void): Promise<void> {
    const { added } = this
    if (added === null) return
    while (!this.isClosed) {
      await this.wakeup.until(() => this.isClosed, addedCheckMs)
      await this.retrying(async () => {
        await added.read(partitions().filter((it) => added.isNew(it)))
        onRead()
      })
    }
  }

  remember({ topic, partition, topicId }: AssignedPartition, start: Start, clusterId = this.view.clusterId): void {
    this.known.set(partitionName(topic, partition), { ...start, topicId, clusterId })
  }

  onCommitted(runner: PartitionRunner): void {
    const { topicId, committed: offset } = runner
    const { sample } = runner.epochs
    const name = partitionName(runner.topic, runner.partition)
    if (runner.state !== 'lost') this.remember(runner, { offset })
    // A commit that overlaps its topic's deletion can be acknowledged after the runner is lost.
    if (sample) this.ownCommits.set(name, { topicId, clusterId: this.view.clusterId, offset, sample })
    else this.ownCommits.delete(name)
  }

  /** Calls `onStart` for each runner that is still new when its start is known. Never rejects. */
  async find(runners: readonly PartitionRunner[], options: ConsumerOptions, onStart: (runner: PartitionRunner, start: Start) => void) {
    const { group, onMissingOffset } = options
    const useKnown = async (runner: PartitionRunner): Promise<void> => {
      await this.wakeup.until(() => this.isClosed || !this.resolving.has(partitionName(runner.topic, runner.partition)))
      if (onMissingOffset !== undefined) await this.retrying(() => (runner.state === 'new' ? onMissingOffset(runner) : Promise.resolve()))
      await this.retrying(() => this.maybeKeepPosition(runner))
      if (runner.state === 'new') onStart(runner, this.withoutCommit(runner, group))
    }
    if (group === undefined) {
      await Promise.all(runners.map(useKnown))
      return
    }
    const pending = new Set(runners)
    await this.retrying(async () => {
      for (const runner of pending) if (runner.state !== 'new') pending.delete(runner)
      if (pending.size === 0) return
      // The runners' commits replace the metadata that this reads.
      if (this.added !== null) await this.added.read([...pending])
      const results = await fetchOffsets(this.view, group, [...pending])
      let failure: Error | null = null
      for (const runner of pending) {
        const name = partitionName(runner.topic, runner.partition)
        const { offset = -1, leaderEpoch = -1, metadata = null, errorCode = ErrorCode.UNKNOWN_SERVER_ERROR } = results.get(name) ?? {}
        if (errorCode !== ErrorCode.NONE) failure = brokerError(errorCode, `fetch the offset of group ${group} in ${name}`)
        if (errorCode !== ErrorCode.NONE) continue
        pending.delete(runner)
        if (offset < 0) void useKnown(runner)
        else if (runner.state === 'new') onStart(runner, this.atCommit(runner, { offset, leaderEpoch }, metadata))
      }
      if (failure !== null) throw failure
    })
  }

  close(): void {
    this.isClosed = true
    this.wakeup.notify()
  }

  private atCommit({ topic, partition, topicId }: AssignedPartition, { offset, leaderEpoch }: Committed, metadata: string | null): Start {
    const origin = { clusterId: this.view.clusterId, topicId }
    if (isOfDeletedTopic(metadata, leaderEpoch, origin)) {
      reportReset(this.reporter, { topic, partition, from: offset, to: 0 }, 'recreated')
      // An explicit offset is committed at once, which protects the group's other clients too.
      return { offset: 0, isReset: true }
    }
    const epochs = new ReadEpochs()
    epochs.onBatch(leaderEpoch, offset)
    // Kafka can keep a commit that arrives while it deletes the topic, and without ids, a commit cannot name its topic. A lagging broker
    // can look like a recreation, so the first fetch decides by the sample whether the offset belongs to this log.
    const own = this.ownCommits.get(partitionName(topic, partition))
    if (own?.offset === offset && own.topicId !== topicId && own.clusterId === origin.clusterId) epochs.sample = own.sample
    return { offset, epochs, isCommitted: true, startNote: startNoteOf(metadata, origin) }
  }

  /** Without topic ids, a lagging broker can look like a recreation. The position stays if the log still has a batch that was read. */
  private async maybeKeepPosition(runner: PartitionRunner): Promise<void> {
    const name = partitionName(runner.topic, runner.partition)
    const known = this.known.get(name)
    const sample = known?.epochs?.sample
    if (!sample || runner.state !== 'new' || known.topicId === runner.topicId || known.clusterId !== this.view.clusterId) return
    const { errorCode, header } = await readSample(this.view, runner, sample.baseOffset, 'samples')
    check(errorCode, `read ${name}`)
    if (compareSample(sample, header) === 'same' && this.known.get(name) === known) this.remember(runner, known, known.clusterId)
  }

  private withoutCommit(runner: PartitionRunner, group: string | undefined): Start {
    const { topic, partition, topicId } = runner
    const known = this.known.get(partitionName(topic, partition))
    if (known === undefined) return { offset: null }
    const { offset, epochs } = known
    if (known.topicId === topicId && known.isInitial === true && this.added !== null && group !== undefined) {
      if (this.added.isNew(runner)) return { offset: null }
      if (offset !== null && offset > 0 && !runner.isSeekingStart) this.reportSkip(group, runner, offset)
    }
    if (known.topicId === topicId) return epochs === undefined ? { offset } : { offset, epochs }
    if (known.clusterId === this.view.clusterId) {
      reportReset(this.reporter, { topic, partition, from: offset ?? 0, to: 0 }, 'recreated')
      return { offset: null, isReset: true }
    }
    // A mirror keeps offsets and leader epochs, so the epochs show where the sites diverge. Without them, any record may be new.
    if (group !== undefined || offset === null || epochs === undefined || epochs.latest < 0) return { offset: null }
    const copied = { epoch: this.view.leaderOf(runner).epoch - 1, endOffset: offset }
    const to = copied.epoch < 0 ? offset : epochs.divergingOffset(copied)
    if (to < offset) reportReset(this.reporter, { topic, partition, from: offset, to }, 'truncated')
    epochs.truncateFrom(to)
    return { offset: to, epochs, isReset: to < offset }
  }

  /** The member joins afterwards, or the first commits of members that start with it would look like an earlier run. */
  private async readGroupAndJoin(partitions: readonly AssignedPartition[], join: () => void): Promise<void> {
    const { added } = this
    if (added === null) return join()
    let hasJoined = false
    const joinOnce = (): void => {
      if (!hasJoined && !this.isClosed) join()
      hasJoined = true
    }
    await this.retrying(async () => {
      this.hasRunBefore = await added.read(partitions).catch((error: unknown) => {
        // The member decides whether another error is fatal.
        if (!hasCode(error, 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS', 'NOT_COORDINATOR')) joinOnce()
        throw error
      })
      this.hasRunBefore ||= await added.isGroupEmpty()
    })
    joinOnce()
  }

  /** A new group is meant to skip. It therefore gets the event, but no error. */
  private reportSkip(group: string, { topic, partition }: AssignedPartition, offset: number): void {
    this.reporter.emit({ type: 'started-at-end', group, topic, partition, offset })
    if (!this.hasRunBefore) return
    const name = partitionName(topic, partition)
    const text =
      `The group has run before, but has no offset for ${name}, so from: 'end' may skip its records below offset ${offset}. ` +
      "To read them, seek to 'start'. To read every new partition in full, remove from: 'end'."
    this.reporter.onError(new OdradekError('RECORDS_MAY_BE_SKIPPED', text))
  }

  private async resolveTogether(partitions: readonly AssignedPartition[], from: Position, joined: Promise<void>): Promise<void> {
    const { view } = this
    await this.retrying(async () => {
      const isCurrent = ({ topic, topicId }: AssignedPartition): boolean =>
        view.topic(topic)?.id === topicId && view.topic(topic)?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const current = partitions.filter(isCurrent)
      const resolved = await resolvePosition(view.client, current, from, { readCommitted: true })
      for (const [at, { topic, partition, topicId }] of current.entries()) {
        const offset = resolved[at]?.offset ?? null
        this.known.set(partitionName(topic, partition), { offset, topicId, clusterId: view.clusterId, isInitial: true })
      }
    })
    await joined
    for (const { topic, partition } of partitions) this.resolving.delete(partitionName(topic, partition))
    this.wakeup.notify()
  }

  private async retrying(attempt: () => Promise<void>): Promise<void> {
    const retries = new Retries(this.view.client.ports.clock, this.reporter)
    while (!this.isClosed) {
      try {
        return await attempt()
      } catch (error) {
        if (this.isClosed) return
        this.view.invalidate()
        await this.wakeup.until(() => this.isClosed, retries.onFailure(error))
      }
    }
  }
}
