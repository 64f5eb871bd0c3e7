import type { TopicPartition } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'

/** The error that makes `takeCut` begin again. */
export function voidCut(reason: string): AdminError {
  return new AdminError('OFFSET_NOT_AVAILABLE', reason)
}

/** Voids a cut because of partitions that a later cut can leave out. */
export class PartitionError extends AdminError {
  readonly partitions: readonly TopicPartition[]

  constructor({ code, message }: AdminError, partitions: readonly TopicPartition[]) {
    super(code, message)
    this.partitions = partitions
  }
}
