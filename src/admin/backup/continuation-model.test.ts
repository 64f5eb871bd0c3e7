// Copies a modelled partition through faults, and compares each finished copy with the records that were committed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { neverCompacted } from '../../log/compaction/compaction-state.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import {
  attributesAtByte,
  batchHeaders,
  deleteHorizonBit,
  lastOffsetDeltaAtByte,
  stampBatch,
  stampCrc,
} from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { type Fetched, type FetchOutcome, PartitionCopy, type Target } from './partition-copy.ts'

const minute = 60_000
const retentions = [0, 1_000, 10 * minute, 100 * minute]

interface Entry {
  readonly key: string
  /** Unique, or null for a tombstone. */
  readonly value: string | null
}

interface Batch {
  readonly baseOffset: number
  readonly nextOffset: number
  readonly epoch: number
  /** Unique, so that two batches have different CRCs. */
  readonly timestamp: number
  readonly records: readonly (Entry & { readonly offset: number })[]
  /** The time at which the cleaner first kept a tombstone of the batch. */
  readonly stampedAt?: number
}

interface Replica {
  readonly batches: readonly Batch[]
  readonly state: CompactionState
}

/** `committed` is the truth: no compaction touches it. */
interface Disks {
  readonly committed: readonly Batch[]
  readonly replicas: readonly [Replica, Replica]
  readonly leaderId: 0 | 1
  readonly epoch: number
}

const encoded = new WeakMap<Batch, Buffer>()

function encode(batch: Batch): Buffer {
  const known = encoded.get(batch)
  if (known !== undefined) return known
  const records = batch.records.map(({ key, value }) => ({ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) }))
  const bytes = buildBatch({ timestamp: batch.timestamp }, records)
  bytes.writeInt32BE(batch.nextOffset - 1 - batch.baseOffset, lastOffsetDeltaAtByte)
  if (batch.stampedAt !== undefined) bytes.writeInt16BE(deleteHorizonBit, attributesAtByte)
  stampCrc(bytes, 0, bytes.length)
  stampBatch(bytes, 0, batch.baseOffset, batch.epoch)
  encoded.set(batch, bytes)
  return bytes
}

function replay(records: readonly Entry[]): Record<string, string> {
  const latest = new Map(records.map((it) => [it.key, it.value]))
  return Object.fromEntries([...latest].flatMap(([key, value]) => (value === null ? [] : [[key, value]])))
}

/** One partition with two replicas, each of which compacts by itself. */
class Partition {
  now = 0
  retentionMs: number
  readonly isKafka: boolean
  disks: Disks
  private readonly snapshots: Disks[] = []
  private readonly random: Prng
  private serial = 0

  constructor(random: Prng) {
    this.random = random
    this.isKafka = random.chance(0.5)
    this.retentionMs = random.pick(retentions)
    const empty = { batches: [], state: neverCompacted }
    this.disks = { committed: [], replicas: [empty, empty], leaderId: 0, epoch: 0 }
  }

  get endOffset(): number {
    return this.disks.committed.at(-1)?.nextOffset ?? 0
  }

  produce(): void {
    const { random, endOffset: baseOffset } = this
    const { committed, replicas, epoch } = this.disks
    const records = Array.from({ length: random.pick([1, 1, 2]) }, (_, at) => ({
      offset: baseOffset + at,
      // Keys fall out of use, so that later records do not hide a missed tombstone.
      key: `${(baseOffset >> 3) + random.below(3)}`,
      value: random.chance(0.35) ? null : `${++this.serial}`,
    }))
    const batch = { baseOffset, nextOffset: baseOffset + records.length, epoch, timestamp: ++this.serial, records }
    const appended = (it: Replica): Replica => ({ ...it, batches: [...it.batches, batch] })
    this.snapshots.push(this.disks)
    this.disks = { ...this.disks, committed: [...committed, batch], replicas: [appended(replicas[0]), appended(replicas[1])] }
  }

  compact(id: 0 | 1): void {
    const { batches, state } = this.disks.replicas[id]
    const cleanedBelow = Math.max(state.cleanedBelow, this.random.chance(0.5) ? this.endOffset : this.someBoundary())
    const cleaned = batches.filter((it) => it.nextOffset <= cleanedBelow)
    const latest = new Map(cleaned.flatMap((it) => it.records).map((it) => [it.key, it]))
    const isExpired = ({ stampedAt }: Batch): boolean => stampedAt !== undefined && this.now >= stampedAt + this.retentionMs
    const expired = cleaned.filter(isExpired).flatMap((it) => it.records.filter((record) => record.value === null))
    const kept = cleaned.flatMap((batch) => {
      const records = batch.records.filter((it) => latest.get(it.key) === it && !expired.includes(it))
      const stamp = records.some((it) => it.value === null) && { stampedAt: batch.stampedAt ?? this.now }
      return records.length === 0 ? [] : [{ ...batch, records, ...stamp }]
    })
    const removedBelow = Math.max(state.removedBelow, ...expired.map((it) => it.offset + 1))
    const removal = expired.length > 0 && { id: ++this.serial, removedBelow }
    this.replace(id, { batches: [...kept, ...batches.slice(cleaned.length)], state: { ...state, cleanedBelow, ...removal } })
  }

  /** Removes tombstones as early as the setting allows. */
  expire(id: 0 | 1): void {
    this.compact(id)
    this.now += this.retentionMs
    this.compact(id)
  }

  elect(): void {
    this.disks = { ...this.disks, leaderId: this.random.pick([0, 1] as const), epoch: ++this.serial }
  }

  /** The leader gets a new disk, copies the other replica, and is elected again. */
  replaceDisk(): void {
    const { leaderId, replicas } = this.disks
    this.replace(leaderId, replicas[leaderId === 0 ? 1 : 0])
    this.disks = { ...this.disks, epoch: ++this.serial }
  }

  /** Returns to earlier disks, with their leader epoch. An abandoned branch of the log comes back only if `revives`. */
  rollBack(revives: boolean): void {
    const isAncestor = ({ committed }: Disks): boolean => committed.at(-1) === this.disks.committed[committed.length - 1]
    const candidates = this.snapshots.filter((it) => revives || isAncestor(it)).slice(-6)
    if (candidates.length > 0) this.disks = this.random.pick(candidates)
  }

  /** Null stands for OFFSET_OUT_OF_RANGE and for a diverging epoch. */
  fetch({ fetchOffset, lastFetchedEpoch }: ReturnType<PartitionCopy['nextFetch']>, mayLag: boolean): Fetched | null {
    const { committed, replicas, leaderId, epoch } = this.disks
    const epochEnd = committed.findLast((it) => it.epoch === lastFetchedEpoch)?.nextOffset ?? -1
    if (fetchOffset > (lastFetchedEpoch < 0 ? this.endOffset : epochEnd)) return null
    const { batches, state } = replicas[leaderId]
    const highWatermark = mayLag ? Math.max(state.cleanedBelow, this.someBoundary()) : this.endOffset
    const readable = batches.filter((it) => it.nextOffset > fetchOffset && it.nextOffset <= highWatermark)
    return {
      records: Buffer.concat(readable.slice(0, this.random.between(1, 2)).map(encode)),
      highWatermark,
      compaction: this.isKafka ? null : state,
      leader: { id: leaderId, epoch },
      sentAt: this.now,
      receivedAt: this.now,
    }
  }

  private someBoundary(): number {
    return this.random.pick([0, ...this.disks.committed.map((it) => it.nextOffset)])
  }

  private replace(id: 0 | 1, replica: Replica): void {
    const { replicas } = this.disks
    this.disks = { ...this.disks, replicas: id === 0 ? [replica, replicas[1]] : [replicas[0], replica] }
  }
}

type Fault = 'produce' | 'wait' | 'compact' | 'expire' | 'expire-follower' | 'elect' | 'replace-disk' | 'unclean-election' | 'retention'

const harmless: readonly Fault[] = ['produce', 'produce', 'wait', 'elect']
const compaction: readonly Fault[] = ['produce', 'produce', 'produce', 'wait', 'compact', 'expire']
const mixes: readonly (readonly Fault[])[] = [
  harmless,
  compaction,
  ['produce', 'produce', 'expire'],
  ['produce', 'produce', 'produce', 'produce', 'expire-follower', 'elect', 'replace-disk'],
  ['produce', 'produce', 'expire', 'retention'],
  [...compaction, ...harmless, 'unclean-election'],
]

/** Drives a copy as `Copier` and `createBackup` do. */
class Backups {
  copy = new PartitionCopy('t', 'id', 0)
  faults: readonly Fault[] = []
  restarts = 0
  readonly partition: Partition
  private readonly random: Prng
  private readonly seen: Set<string>
  private readonly objects = new Map<string, Entry[]>()
  /** A run reads the setting before each pass, so it cannot see two changes within one. */
  private mayChangeRetention = true

  constructor(random: Prng, seen: Set<string>) {
    this.random = random
    this.seen = seen
    this.partition = new Partition(random)
  }

  disturb(count: number, isCut = false): void {
    const { partition, random, faults } = this
    for (let done = 0; done < count && faults.length > 0; done += 1) {
      const fault = random.pick(faults)
      if (fault === 'produce') partition.produce()
      if (fault === 'wait') partition.now += random.pick([1_000, minute, 4 * minute, 12 * minute, 120 * minute])
      if (fault === 'compact') partition.compact(random.pick([0, 1] as const))
      if (fault === 'expire') partition.expire(partition.disks.leaderId)
      if (fault === 'expire-follower') partition.expire(partition.disks.leaderId === 0 ? 1 : 0)
      if (fault === 'unclean-election') partition.rollBack(!isCut)
      if (fault === 'elect' || fault === 'unclean-election') partition.elect()
      if (fault === 'replace-disk') partition.replaceDisk()
      if (fault === 'retention' && this.mayChangeRetention) {
        partition.retentionMs = random.pick(retentions)
        this.mayChangeRetention = false
      }
    }
  }

  /** Continues from a backup or a checkpoint. */
  startRun(): void {
    // Within the promise, the earlier run has seen the setting's last value.
    this.copy.setDeleteRetention(this.partition.retentionMs)
    const stored = { ...this.copy.stored, abortedMarkers: [] }
    this.copy = new PartitionCopy('t', 'id', 0)
    this.copy.adopt(stored)
  }

  /** Whether the copy has reached the target. A run that is interrupted has few fetches. */
  pass(isCut: boolean, fetchesMax = 200): boolean {
    const { copy, partition } = this
    const { committed, epoch } = partition.disks
    const target = { logStartOffset: 0, endOffset: partition.endOffset, leaderEpoch: epoch, listedAt: partition.now, isCut }
    copy.setDeleteRetention(partition.retentionMs)
    this.mayChangeRetention = true
    if (!copy.begin(target) && isCut) return false
    for (let count = 0; !copy.maybeComplete(target); count += 1) {
      if (count === fetchesMax) return false
      this.disturb(this.random.pick([0, 0, 1, 4]), isCut)
      const { position } = copy
      const outcome = this.fetch(target)
      if (copy.position > position) this.checkCopiedPart()
      if (outcome === 'changed') return false
      if (outcome !== 'invalid') continue
      this.restarts += 1
      copy.restart(0)
      if (isCut) return false
    }
    if (isCut) this.check(committed)
    return true
  }

  private fetch(target: Target): FetchOutcome {
    const { copy, partition } = this
    partition.now += 1
    const mayLag = this.faults.includes('elect') && this.random.chance(0.05)
    const fetched = partition.fetch(copy.nextFetch(partition.disks.epoch, 0, true), mayLag)
    if (fetched === null) return 'invalid'
    // A quota or a slow remote read empties a response.
    const isWithheld = this.faults.length > 0 && this.random.chance(0.1)
    const response = isWithheld ? { ...fetched, records: Buffer.alloc(0) } : fetched
    const isExhausted = fetched.records.length === 0
    const situation = copy.classify(target, response, isExhausted)
    this.seen.add(situation.kind)
    if ('proof' in situation) this.seen.add(situation.proof.kind)
    try {
      const outcome = copy.onFetched(target, response)
      return outcome === 'empty' && isExhausted ? copy.onExhausted(target, response) : outcome
    } catch (error) {
      assert.match(String(error), /compaction removes tombstones faster/)
      return 'changed'
    } finally {
      this.store()
    }
  }

  private store(): void {
    const taken = this.copy.takePending()
    if (taken === null) return
    const { piece, bytes } = taken
    const key = `${this.objects.size}`
    const records = [...batchHeaders(bytes)].flatMap(({ at }) => decodeRecords(bytes, at))
    this.objects.set(
      key,
      records.map((it) => ({ key: String(it.key), value: it.value === null ? null : String(it.value) })),
    )
    piece.object = { key, sizeBytes: bytes.length, sha256: '', baseOffset: piece.baseOffset, nextOffset: piece.nextOffset }
  }

  /** A cut can end wherever the copy awaits no replacements. */
  private checkCopiedPart(): void {
    const { copy, partition } = this
    if (copy.stored.continuation?.replacements !== undefined) return
    // A run reads the setting again before its cut.
    if (!this.mayChangeRetention) return
    this.check(partition.disks.committed.filter((it) => it.nextOffset <= copy.position))
  }

  private check(committed: readonly Batch[]): void {
    const copied = this.copy.stored.objects.flatMap((it) => this.objects.get(it.key) ?? assert.fail())
    const truth = committed.flatMap((it) => it.records)
    const values = (records: readonly Entry[]): string[] => records.flatMap((it) => it.value ?? [])
    const held = values(copied)
    assert.deepEqual(
      held,
      values(truth).filter((it) => held.includes(it)),
      'the copy has only committed records, in order',
    )
    if (this.copy.isDoubtful) assert.ok(this.partition.isKafka)
    else assert.deepEqual(replay(copied), replay(truth), 'each key has its value at the cut')
  }
}

function runHistory(seed: number, seen: Set<string>): void {
  const random = new Prng(seed)
  const backups = new Backups(random, seen)
  const { partition } = backups
  const faults = random.pick(mixes)
  const restoredAt = faults === compaction ? random.below(5) : -1
  for (let run = 0; run < 3; run += 1) {
    backups.faults = faults
    backups.startRun()
    backups.disturb(random.below(20))
    if (run === restoredAt) {
      // Within the promise, the log neither compacts nor, on Kafka, grows past skipped values before the run has seen it.
      partition.rollBack(false)
      backups.faults = partition.isKafka && backups.copy.stored.continuation?.replacements ? [] : ['produce']
      backups.disturb(random.below(8))
      backups.pass(false)
      backups.faults = faults
    }
    for (let passes = random.between(1, 3); passes > 0; passes -= 1) {
      backups.pass(false, random.pick([2, 40]))
      backups.disturb(random.below(6))
    }
    if (random.chance(0.7)) backups.pass(true)
  }
  backups.faults = []
  backups.startRun()
  // A pass ends early if the copy is ahead of the log.
  assert.ok((backups.pass(false) || backups.pass(false)) && backups.pass(true), 'a run finishes once the faults end')
  if (faults === harmless) assert.equal(backups.restarts, 0, 'no record is copied twice without compaction or a loss')
}

test('a copy that reaches a cut has the keys and values of that cut', () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 800; seed += 1) assert.doesNotThrow(() => runHistory(seed, seen), `seed ${seed}`)
  const situations = ['new-batches', 'empty-tail', 'verified', 'no-batch', 'target-out-of-reach', 'diverged', 'replacements-at-risk']
  const unproven = ['tombstone-at-risk', 'first-copy-overtaken', 'first-copy-too-slow']
  const proofs = ['no-gap', 'empty-copy', 'no-removal', 'retention', 'doubtful']
  assert.deepEqual(seen, new Set([...situations, ...unproven, ...proofs]))
})

test('no response breaks an assertion, or puts the batches of a copy out of order', () => {
  const random = new Prng(1)
  const small = (): number => random.between(-1, 8)
  const someBatch = (): Buffer => {
    const baseOffset = random.below(9)
    const records = Array.from({ length: random.between(1, 2) }, () => ({ offset: 0, key: 'a', value: 'v' }))
    return encode({ baseOffset, nextOffset: baseOffset + random.between(1, 2), epoch: small(), timestamp: 0, records })
  }
  const seen = new Set<string>()
  for (let count = 0; count < 1_000; count += 1) {
    const copy = new PartitionCopy('t', 'id', 0)
    copy.setDeleteRetention(random.pick(retentions))
    copy.restart(random.below(3))
    for (let fetches = 0; fetches < 5; fetches += 1) {
      const target = { logStartOffset: 0, endOffset: small(), leaderEpoch: small(), listedAt: small(), isCut: random.chance(0.3) }
      const fetched = {
        records: Buffer.concat(Array.from({ length: random.below(4) }, someBatch)),
        highWatermark: small(),
        compaction: random.chance(0.5) ? null : { id: small(), removedBelow: small(), cleanedBelow: small(), cleanedEpoch: small() },
        leader: { id: random.below(2), epoch: random.between(-1, 1) },
        sentAt: small(),
        receivedAt: small(),
      }
      seen.add(copy.classify(target, fetched, true).kind)
      try {
        copy.onFetched(target, fetched)
      } catch (error) {
        assert.ok(error instanceof AdminError, String(error))
      }
    }
    const headers = [...batchHeaders(copy.takePending()?.bytes ?? Buffer.alloc(0))].map((it) => it.header)
    assert.ok(headers.every((it, at) => it.baseOffset > (headers[at - 1]?.lastOffset ?? -1)))
  }
  assert.ok(seen.has('out-of-order'))
})
