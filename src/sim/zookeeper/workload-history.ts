/** One read or write of one register by one session. A multi that writes two registers yields two entries with the same value. */
export interface RegisterOperation {
  readonly session: number
  readonly kind: 'write' | 'read'
  readonly path: string
  /** Every write has a unique value. */
  readonly value: string
  /** Logical times, from a counter that all sessions share. */
  readonly submittedAt: number
  readonly completedAt: number
  /** `lost` means that the outcome is unknown. */
  readonly outcome: 'ok' | 'lost' | 'refused'
  /** The stat that was read or written; 0 and -1 if there was no response. */
  readonly mzxid: bigint
  readonly version: number
}

interface Seen {
  readonly value: string
  readonly version: number
  readonly mzxid: bigint
}

/** Records the operations on the registers, and checks them against ZooKeeper's consistency guarantees. */
export class WorkloadHistory {
  readonly operations: RegisterOperation[] = []
  readonly problems: string[] = []
  private count = 0

  now(): number {
    this.count += 1
    return this.count
  }

  /** Returns all violations; empty for a valid history. */
  check(): readonly string[] {
    const paths = new Set(this.operations.map((it) => it.path))
    for (const path of paths) this.checkRegister(this.operations.filter((it) => it.path === path))
    this.checkMultis()
    return this.problems
  }

  private checkRegister(operations: readonly RegisterOperation[]): void {
    const seen = this.seenBy(operations)
    const zxidOf = new Map(seen.map((it) => [it.value, it.mzxid]))
    for (const { value, outcome } of operations)
      if (outcome === 'refused' && zxidOf.has(value)) this.problems.push(`${value} was rejected but is visible`)
    const writes = operations.filter((it) => it.kind === 'write').map((it) => ({ ...it, zxid: zxidOf.get(it.value) }))
    const known = writes.flatMap((it) => (it.zxid === undefined ? [] : [{ ...it, zxid: it.zxid }]))
    this.checkOrder(known)
    this.checkReads(operations, known)
  }

  /** Checks that each zxid has one value and one version, and that versions increase with zxids. */
  private seenBy(operations: readonly RegisterOperation[]): readonly Seen[] {
    const byZxid = new Map<bigint, Seen>()
    for (const { value, version, mzxid, outcome } of operations) {
      if (outcome !== 'ok') continue
      const before = byZxid.get(mzxid)
      if (before === undefined) byZxid.set(mzxid, { value, version, mzxid })
      else if (before.value !== value || before.version !== version) this.problems.push(`two values at ${mzxid}: ${before.value}, ${value}`)
    }
    const seen = [...byZxid.values()].sort((a, b) => (a.mzxid < b.mzxid ? -1 : 1))
    seen.forEach((it, at) => {
      const before = seen[at - 1]
      if (before !== undefined && before.version >= it.version)
        this.problems.push(`version ${it.version} at ${it.mzxid} after ${before.version}`)
    })
    return seen
  }

  /** A write that completed before another was submitted must precede it, even if the second was lost and only observed later. */
  private checkOrder(writes: readonly (RegisterOperation & { readonly zxid: bigint })[]): void {
    const completed = writes.filter((it) => it.outcome === 'ok').sort((a, b) => a.completedAt - b.completedAt)
    const submitted = [...writes].sort((a, b) => a.submittedAt - b.submittedAt)
    let latest: (typeof completed)[number] | null = null
    let at = 0
    for (const write of submitted) {
      for (let next = completed[at]; next !== undefined && next.completedAt < write.submittedAt; next = completed[(at += 1)])
        if (latest === null || next.zxid > latest.zxid) latest = next
      if (latest !== null && write.zxid <= latest.zxid && write.value !== latest.value)
        this.problems.push(`${write.value} was submitted after ${latest.value} completed, but is ordered before it`)
    }
    for (const lost of writes.filter((it) => it.outcome === 'lost')) {
      const later = completed.find((it) => it.session === lost.session && it.submittedAt > lost.completedAt && it.zxid < lost.zxid)
      if (later !== undefined) this.problems.push(`${lost.value} was lost, and was executed after ${later.value} of the same session`)
    }
  }

  /** No read returns a value before its write was submitted. `SessionView` checks that a session's reads never go back. */
  private checkReads(operations: readonly RegisterOperation[], writes: readonly RegisterOperation[]): void {
    const submittedAt = new Map(writes.map((it) => [it.value, it.submittedAt]))
    for (const { kind, value, completedAt } of operations)
      if (kind === 'read' && (submittedAt.get(value) ?? 0) > completedAt) this.problems.push(`${value} was read before it was written`)
  }

  private checkMultis(): void {
    const zxids = new Map<string, bigint>()
    for (const { value, mzxid, outcome } of this.operations) {
      if (outcome !== 'ok' || value === '') continue
      const before = zxids.get(value)
      if (before !== undefined && before !== mzxid) this.problems.push(`${value} was written at ${before} and at ${mzxid}`)
      zxids.set(value, mzxid)
    }
  }
}
