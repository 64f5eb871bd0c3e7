import type { Millis } from '../../base/units.ts'
import { hasFlushLimit } from '../../log/log-config.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { IsrWithdrawals } from '../log-dirs/isr-withdrawals.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'

/** Leadership leaves a slow disk only during this window, once per cooldown. Otherwise it would move forever when all disks are slow. */
const transferWindowMs: Millis = 5_000
const transferCooldownMs: Millis = 300_000

/** Whether acks=all waits for slow fsyncs. */
export function waitsForSync(partition: HostedPartition): boolean {
  return hasFlushLimit(partition.log.config)
}

/**
 * Acts on `odradek.log.dir.slow.sync.ms` under a controller that demotes no broker, such as Kafka's.
 *
 *  1. Leadership of a slow directory's partitions moves to other ISR members, once.
 *  2. If acks=all waits for fsyncs, the replica stays out of the ISR until the disk is fast again.
 *  3. Neither happens if fewer than `min.insync.replicas` other replicas would remain: slow writes are better than failed writes.
 */
export class SlowDiskFallback {
  private readonly context: Pick<BrokerContext, 'view' | 'settings'>
  private readonly withdrawals: IsrWithdrawals
  private readonly transferredAt = new Map<LogDirectory, Millis>()
  private slow: readonly LogDirectory[] = []

  constructor(context: Pick<BrokerContext, 'view' | 'settings'>, withdrawals: IsrWithdrawals) {
    this.context = context
    this.withdrawals = withdrawals
  }

  update(now: Millis, slow: readonly LogDirectory[], partitions: () => Iterable<HostedPartition>): void {
    if (slow.length + this.slow.length === 0) return
    const sinceTransferMs = (directory: LogDirectory): Millis => now - (this.transferredAt.get(directory) ?? -Infinity)
    for (const it of slow) if (!this.slow.includes(it) && sinceTransferMs(it) >= transferCooldownMs) this.transferredAt.set(it, now)
    this.slow = slow
    const leaving: PartitionImage[] = []
    for (const partition of partitions()) {
      const state = this.context.view.image.partition(partition.topicId, partition.partition)
      if (state === undefined) continue
      const mayLeave = slow.includes(partition.directory) && this.othersSuffice(partition, state)
      const transfersLeadership = partition.isLeader && sinceTransferMs(partition.directory) < transferWindowMs
      partition.setDiskSlow(mayLeave && waitsForSync(partition))
      if (mayLeave && (waitsForSync(partition) || transfersLeadership) && this.withdrawals.mayLeave(state)) leaving.push(state)
    }
    void this.withdrawals.leave(leaving)
  }

  private othersSuffice({ topic }: HostedPartition, { isr }: PartitionImage): boolean {
    const { view, settings } = this.context
    const others = isr.filter((id) => id !== view.config.nodeId && view.image.brokers.isActive(id))
    return others.length >= Math.max(1, settings.of(topic).topic.minInsyncReplicas)
  }
}
