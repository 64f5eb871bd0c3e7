import { assert } from '../../base/assert.ts'
import { contentBytes } from '../records/topic-record.ts'
import type { Committed } from './offsets.ts'
import type { PartitionRunner } from './partition-runner.ts'
import type { Output } from './types.ts'

/** The sends of one successful handler call, and its runner's position after it. */
export interface StagedCall extends Committed {
  readonly runner: PartitionRunner
  readonly outputs: readonly Output[]
  readonly bytes: number
}

const recordOverheadBytes = 200
/** Empty headers need memory too. */
const headerOverheadBytes = 25

export function bytesOf(calls: readonly StagedCall[]): number {
  return calls.reduce((sum, it) => sum + it.bytes, 0)
}

export function positionOf({ position, epochs }: PartitionRunner): Committed {
  return { offset: position, leaderEpoch: epochs.before(position) }
}

/** The handler calls whose sends are not committed, oldest first, so that no partition starves another. */
export class StagedCalls {
  bytes = 0
  private calls: StagedCall[] = []

  get isEmpty(): boolean {
    return this.calls.length === 0
  }

  add(runner: PartitionRunner, outputs: readonly Output[]): void {
    let bytes = 0
    for (const { records } of outputs)
      for (const it of records) bytes += contentBytes(it) + Math.max(recordOverheadBytes, it.headers.length * headerOverheadBytes)
    const { offset, leaderEpoch } = positionOf(runner)
    this.calls.push({ runner, outputs, bytes, offset, leaderEpoch })
    this.bytes += bytes
  }

  /** Drops the calls of lost runners. Returns the first calls that reach `bytes` together, and the runners that have further ones. */
  next(bytes: number): { readonly calls: readonly StagedCall[]; readonly unfinished: ReadonlySet<PartitionRunner> } {
    assert(this.bytes === bytesOf(this.calls), 'the staged bytes are those of the staged calls')
    this.calls = this.calls.filter((it) => it.runner.state !== 'lost')
    this.bytes = bytesOf(this.calls)
    const calls: StagedCall[] = []
    const unfinished = new Set<PartitionRunner>()
    let takenBytes = 0
    for (const call of this.calls) {
      if (takenBytes < bytes) calls.push(call)
      else unfinished.add(call.runner)
      takenBytes += call.bytes
    }
    return { calls, unfinished }
  }

  onCommitted(calls: readonly StagedCall[]): void {
    const isOldest = calls.every((it, at) => it === this.calls[at])
    assert(isOldest, 'calls are committed once, and in order')
    this.bytes -= bytesOf(this.calls.splice(0, calls.length))
  }
}
