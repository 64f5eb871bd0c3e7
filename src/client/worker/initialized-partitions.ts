import { type Millis, partitionName } from '../../base/units.ts'
import { AdminError, check, onlyResult } from '../../network/client/admin-error.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Reporter } from '../events.ts'
import { shareGroupNeeds } from '../consumer/member.ts'
import { Retries } from '../consumer/retries.ts'
import type { AssignedPartition } from '../consumer/types.ts'
import { Wakeup } from '../../base/concurrency/wakeup.ts'

type PartitionId = Pick<AssignedPartition, 'topicId' | 'partition'>

const pollMsMax: Millis = 100

/**
 * The partitions that the group coordinator has recorded as initialized. A leader serves a partition earlier, but until then the coordinator
 * may repeat the initialization, which erases the locks and the confirmed outcomes.
 */
export class InitializedPartitions {
  private readonly view: ClusterView
  private readonly group: string
  private readonly retries: Retries
  private readonly wakeup: Wakeup
  private readonly onAdded: () => void
  private readonly known = new Set<string>()
  private missing: readonly AssignedPartition[] = []
  private isPolling = false

  constructor(view: ClusterView, group: string, reporter: Reporter, onAdded: () => void) {
    this.view = view
    this.group = group
    this.retries = new Retries(view.client.ports.clock, reporter)
    this.wakeup = new Wakeup(view.client.ports.clock)
    this.onAdded = onAdded
  }

  /** Returns those of `wanted` that are initialized, and asks the coordinator about the others until the next call. */
  select(wanted: readonly AssignedPartition[]): readonly AssignedPartition[] {
    this.missing = wanted.filter((it) => !this.has(it))
    if (this.missing.length > 0 && !this.isPolling) void this.poll()
    return wanted.filter((it) => this.has(it))
  }

  add(partitions: readonly PartitionId[]): void {
    const before = this.known.size
    for (const it of partitions) this.known.add(partitionName(it.topicId, it.partition))
    this.missing = this.missing.filter((it) => !this.has(it))
    if (this.known.size > before) this.onAdded()
  }

  clear(): void {
    this.known.clear()
  }

  stopPolling(): void {
    this.missing = []
    this.wakeup.notify()
  }

  private has({ topicId, partition }: PartitionId): boolean {
    return this.known.has(partitionName(topicId, partition))
  }

  private async poll(): Promise<void> {
    const isDone = (): boolean => this.missing.length === 0
    this.isPolling = true
    while (!isDone()) {
      const pauseMs = await this.describe().then(
        () => this.pauseWhileMissing(),
        (error: unknown) => (isDone() ? 0 : this.retries.onFailure(error)),
      )
      await this.wakeup.until(isDone, pauseMs)
    }
    this.retries.onSuccess()
    this.isPolling = false
  }

  private pauseWhileMissing(): Millis {
    const [first] = this.missing
    if (first === undefined) return 0
    const text = `Group ${this.group} has not initialized ${partitionName(first.topic, first.partition)} yet. Check that __share_group_state has enough in-sync replicas.`
    return Math.min(pollMsMax, this.retries.onFailure(new AdminError('COORDINATOR_NOT_AVAILABLE', text), true))
  }

  /** Without a list of topics, the response has exactly the initialized partitions. */
  private async describe(): Promise<void> {
    const { view, group } = this
    const body = { groups: [{ groupId: group, topics: null }] }
    const { groups } = await view.toCoordinator(group, clientApis.describeShareGroupOffsets, body, {
      needs: { ...shareGroupNeeds, version: 0 },
    })
    const action = `describe the offsets of group ${group}`
    const { errorCode, errorMessage, topics } = onlyResult(groups, action)
    if (errorCode !== ErrorCode.NONE) view.forgetCoordinator(group)
    check(errorCode, action, errorMessage)
    this.add(topics.flatMap(({ topicId, partitions }) => partitions.map((it) => ({ topicId, partition: it.partitionIndex }))))
  }
}
