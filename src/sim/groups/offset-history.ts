import type { Millis, Offset } from '../../base/units.ts'
import { checkRule } from '../violation.ts'
import { type RegisterOp, type RegisterValue, whyNotLinearizable } from './register.ts'
import type { PartitionKey } from './shadow.ts'

interface Op {
  readonly kind: 'read' | 'write'
  readonly value: RegisterValue
  readonly start: Millis
  end: Millis
  /** The operation is known not to have taken effect. */
  failed: boolean
}

/** An operation whose outcome is not known yet. */
export interface PendingOp {
  readonly op: Op
}

function shown({ kind, value, start, end }: RegisterOp): string {
  return `${kind} ${value ?? 'none'} from ${start.toFixed(0)} to ${end === Infinity ? 'unknown' : end.toFixed(0)}`
}

/**
 * The clients' history of offset commits and fetches. Each (group, partition) is a register (G-2), and each value is written once. Every
 * duplicate of a commit is a separate operation. Deletions are observed in the log and count as writes of null.
 *
 * A deposed coordinator that does not know it yet serves reads from its old state. Such a read counts as starting no later than the
 * deposition. So it may be stale, as in Kafka, but only by that much. A deposed coordinator never commits a write.
 */
export class OffsetHistory {
  private readonly ops = new Map<string, Op[]>()
  private readonly acked = new Map<string, Offset>()
  private readonly everDeleted = new Set<string>()

  private opsOf(groupId: string, partition: PartitionKey): Op[] {
    const key = `${groupId} ${partition}`
    let ops = this.ops.get(key)
    if (ops === undefined) this.ops.set(key, (ops = []))
    return ops
  }

  write(groupId: string, partition: PartitionKey, offset: Offset, now: Millis): PendingOp {
    const op: Op = { kind: 'write', value: offset, start: now, end: Infinity, failed: false }
    this.opsOf(groupId, partition).push(op)
    return { op }
  }

  acknowledged({ op }: PendingOp, groupId: string, partition: PartitionKey, now: Millis): void {
    op.end = now
    if (op.value !== null) this.acked.set(`${groupId} ${partition}`, op.value)
  }

  failed({ op }: PendingOp): void {
    op.failed = true
  }

  /** Records a deletion seen in the log. The operation ends when its record is committed. */
  deleted(groupId: string, partition: PartitionKey, now: Millis): PendingOp {
    this.everDeleted.add(`${groupId} ${partition}`)
    const op: Op = { kind: 'write', value: null, start: now, end: Infinity, failed: false }
    this.opsOf(groupId, partition).push(op)
    return { op }
  }

  /** Whether a read that starts now must return an offset (G-3). */
  mustExist(groupId: string, partition: PartitionKey): boolean {
    const key = `${groupId} ${partition}`
    return this.acked.has(key) && !this.everDeleted.has(key)
  }

  read(groupId: string, partition: PartitionKey, value: RegisterValue, start: Millis, end: Millis): void {
    this.opsOf(groupId, partition).push({ kind: 'read', value, start, end, failed: false })
  }

  get size(): number {
    let size = 0
    for (const ops of this.ops.values()) size += ops.length
    return size
  }

  /** @throws Violation */
  check(): void {
    for (const [key, ops] of this.ops) {
      const history = ops.filter(({ failed }) => !failed)
      const stuck = whyNotLinearizable(history, null)
      checkRule(stuck === null, 'G-2', () => {
        const nearby = history.filter(({ start, end }) => stuck !== null && start <= stuck.end + 500 && end >= stuck.start - 2000)
        return `${key} is not linearizable at: ${stuck === null ? '' : shown(stuck)}; nearby operations: ${nearby.map(shown).join('; ')}`
      })
    }
  }
}
