import { TimeSlices } from '../../base/time-slices.ts'
import type { LogPorts } from '../options.ts'
import type { PartitionLog } from '../partition-log.ts'

type IsOpen = (log: PartitionLog) => boolean

/** Flushes rolled segments. Rejects with DiskError, which takes the directory offline. */
export async function flushRolledOf(logs: readonly PartitionLog[], isOpen: IsOpen): Promise<void> {
  for (const log of logs) {
    if (!isOpen(log) || log.activeBaseOffset <= log.recoveryPoint) continue
    await log.flushRolled().catch((error: unknown) => {
      if (isOpen(log)) throw error
    })
  }
}

/** Writes the leader epoch checkpoints that are out of date. Throws DiskError. */
export async function saveEpochsOf(ports: LogPorts, logs: readonly PartitionLog[], isOpen: IsOpen): Promise<void> {
  const turns = new TimeSlices(ports.clock)
  for (const log of logs) {
    if (isOpen(log)) log.saveEpochs()
    if (turns.isOver) await turns.next()
  }
}

/** Runs `work` on up to `concurrency` items at a time. Rejects with the first failure, without cancelling the other work. */
export async function sideBySide<T>(items: readonly T[], concurrency: number, work: (item: T) => Promise<void>): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    for (let item = items[next++]; item !== undefined; item = items[next++]) await work(item)
  }
  await Promise.all(Array.from({ length: concurrency }, worker))
}
