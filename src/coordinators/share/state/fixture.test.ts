import type { Prng } from '../../../base/prng.ts'
import type { Offset, Uuid } from '../../../base/units.ts'
import type { QueueRateLimit } from '../../../config/queue-rate-limit.ts'
import type { ShareStateCommand, ShareStateReply } from './commands.ts'
import { decodeShareStateRecord, encodeShareStateRecord, type ShareStateRecord } from './records.ts'
import { type ShareStateDeps, ShareStateMachine } from './share-state-machine.ts'
import type { SharePartitionKey, StateBatch, StateWrite } from './share-state.ts'

export const topicId: Uuid = 'AAAAAAAAAAAAAAAAAAAAZA'
export const key: SharePartitionKey = { groupId: 'g', topicId, partition: 0 }

export function batch(firstOffset: Offset, lastOffset: Offset, deliveryState: number, deliveryCount: number): StateBatch {
  return { firstOffset, lastOffset, deliveryState, deliveryCount }
}

export function randomBatches(prng: Prng, from: Offset, countMax: number): StateBatch[] {
  return Array.from({ length: prng.between(0, countMax) }, () => {
    const first = from + prng.below(30)
    return batch(first, first + prng.below(10), prng.pick([0, 2, 4]), prng.below(3))
  })
}

/** The model of a list of state batches: one entry per offset. */
export class OffsetStates {
  private readonly states = new Map<Offset, StateBatch>()

  add(batches: readonly StateBatch[]): void {
    const rank = (it: StateBatch | undefined): number => (it === undefined ? -1 : it.deliveryCount * 10 + it.deliveryState)
    for (const it of batches)
      for (let offset = it.firstOffset; offset <= it.lastOffset; offset += 1)
        if (rank(it) > rank(this.states.get(offset))) this.states.set(offset, batch(offset, offset, it.deliveryState, it.deliveryCount))
  }

  batchesFrom(startOffset: Offset): StateBatch[] {
    const result: StateBatch[] = []
    for (const it of [...this.states.values()].sort((a, b) => a.firstOffset - b.firstOffset)) {
      if (it.firstOffset < startOffset) continue
      const last = result.at(-1)
      if (last?.lastOffset === it.firstOffset - 1 && last.deliveryState === it.deliveryState && last.deliveryCount === it.deliveryCount)
        result[result.length - 1] = { ...last, lastOffset: it.lastOffset }
      else result.push(it)
    }
    return result
  }
}

/** A state machine on an in-memory log. Every record passes through its encoding. */
export class Shard {
  log: ShareStateRecord[] = []
  readonly topics = new Map<Uuid, number>([[topicId, 2]])
  time = 1_000
  rateLimit: QueueRateLimit | null = null
  batchBytesMax = 1_000_000
  private endOffset: Offset = 0
  private readonly deps: ShareStateDeps
  machine: ShareStateMachine

  constructor(updatesPerSnapshot = 500) {
    this.deps = {
      updatesPerSnapshot,
      coldSnapshotIntervalMs: 100,
      coldSnapshotRecords: 20,
      batchBytesMax: () => this.batchBytesMax,
      wallTime: () => this.time,
      monoTime: () => this.time,
      rateLimitOf: () => this.rateLimit,
      partitionCount: (id) => this.topics.get(id) ?? 0,
      leaderEpoch: () => -1,
    }
    this.machine = new ShareStateMachine(this.deps)
  }

  submit(command: ShareStateCommand): ShareStateReply {
    this.machine.expectOffset(this.endOffset)
    const { records, replies } = this.machine.decide(0, 1, command)
    this.append(records)
    while (this.machine.wakeAt() <= this.time) {
      this.machine.expectOffset(this.endOffset)
      this.append(this.machine.wake().records)
    }
    if (replies[0] === undefined) throw new Error('no reply')
    return replies[0].reply
  }

  initialize(stateEpoch: number, startOffset: Offset, at = key): ShareStateReply {
    return this.submit({ api: 'initialize', key: at, state: { stateEpoch, startOffset } })
  }

  read(leaderEpoch = -1, at = key): ShareStateReply {
    return this.submit({ api: 'read', key: at, leaderEpoch })
  }

  write(fields: Partial<StateWrite>, at = key): ShareStateReply {
    const write = { stateEpoch: -1, leaderEpoch: -1, startOffset: -1, deliveryCompleteCount: 0, stateBatches: [], ...fields }
    return this.submit({ api: 'write', key: at, write })
  }

  prune(): void {
    const { pruneOffset } = this.submit({ api: 'findPruneOffset' })
    this.log = this.log.filter((it) => it.batchOffset >= pruneOffset)
  }

  reload(): void {
    this.machine = new ShareStateMachine(this.deps)
    for (const record of this.log) this.machine.replay(record)
  }

  private append(records: readonly ShareStateRecord[]): void {
    for (const record of records) {
      const bytes = encodeShareStateRecord(record)
      const decoded = decodeShareStateRecord(bytes.key, bytes.value)
      if (decoded.type === 'unknown') throw new Error(decoded.reason)
      this.log.push({ ...decoded, batchOffset: this.endOffset })
      this.machine.replay(record)
    }
    this.endOffset += records.length
  }
}
