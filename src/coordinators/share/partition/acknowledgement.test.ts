/** Gives each offset a history, sends valid and hostile acknowledgements, and asks the next leader which records it delivers. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { combineBatches } from '../state/state-batches.ts'
import { endOfRun } from './acknowledgement.ts'
import { SharePartition } from './share-partition.ts'
import { type AcknowledgementBatch, AcknowledgeType, type LoadedState, type OffsetRange } from './types.ts'

const { GAP, ACCEPT, RELEASE, REJECT, RENEW } = AcknowledgeType
const { INVALID_RECORD_STATE, INVALID_REQUEST, NOT_LEADER_OR_FOLLOWER } = ErrorCode
const limits = { recordLockDurationMs: 1_000, deliveryCountLimit: 5, maxRecordLocks: 100 }
const settings = { ...limits, renewEnabled: true, deadLetters: false, retryBackoffMs: 0, retryBackoffMaxMs: 0, deliveryDelayMs: 0 }

/** The history of one offset. Member `me` had it first, unless it is `other`. `finishing` is an acceptance whose write is pending. */
type History = 'mine' | 'other' | 'released' | 'delayed' | 'finishing' | 'finished'

function batch(firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]): AcknowledgementBatch {
  return { firstOffset, lastOffset, acknowledgeTypes }
}

function offsetsOf({ firstOffset, lastOffset }: OffsetRange): number[] {
  return Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at)
}

class Leader {
  readonly partition: SharePartition
  private readonly histories: readonly History[]
  private stored: LoadedState = { startOffset: 0, stateBatches: [], startOffsetStored: true }

  constructor(histories: readonly History[], renewEnabled = true) {
    this.histories = histories
    this.partition = new SharePartition(this.stored, { ...settings, renewEnabled }, 0)
    for (const history of histories) this.fetch(this.partition, history === 'other' ? 'other' : 'me', 1)
    for (const [offset, history] of histories.entries()) {
      const notes = history === 'delayed' ? { delays: new Map([[offset, 500]]) } : undefined
      if (history === 'finished') this.acknowledge([batch(offset, offset, ACCEPT)])
      if (history === 'released' || history === 'delayed')
        this.partition.acknowledge('me', [batch(offset, offset, RELEASE)], 0, 'failed', notes)
    }
    this.commit()
    for (const [offset, history] of histories.entries()) if (history === 'finishing') this.acknowledge([batch(offset, offset, ACCEPT)])
  }

  acknowledge(batches: readonly AcknowledgementBatch[], isWorker = false) {
    return this.partition.acknowledge('me', batches, 0, 'failed', undefined, isWorker)
  }

  commit(): void {
    const write = this.partition.takeWrite()
    if (write === null) return
    const stateBatches = combineBatches(this.stored.stateBatches, write.stateBatches, write.startOffset)
    this.stored = { ...this.stored, startOffset: write.startOffset, stateBatches }
    this.partition.onWritten(ErrorCode.NONE, 0)
  }

  /** `me 0` means that member `me` holds offset 0. */
  locks(): string[] {
    return this.partition.heldJobs().flatMap((it) => (it.memberId === null ? [] : offsetsOf(it).map((at) => `${it.memberId} ${at}`)))
  }

  deliveredByNextLeader(): number[] {
    return this.fetch(new SharePartition(this.stored, settings, 0), 'next', 100).flatMap(offsetsOf)
  }

  private fetch(partition: SharePartition, memberId: string, maxRecords: number) {
    const batches = [{ firstOffset: 0, lastOffset: this.histories.length - 1, aborted: false }]
    return partition.acquire({ memberId, fetchOffset: 0, batches, maxRecords, batchSize: maxRecords, recordLimit: true }, 0)
  }
}

/** The wishes of a member, by offset, and the batches that express them. */
function randomRequest(prng: Prng, offsetCount: number) {
  const wishes = new Map<number, number>()
  const batches: AcknowledgementBatch[] = []
  for (let first = prng.below(offsetCount); first <= offsetCount && (batches.length === 0 || prng.chance(0.5)); first += prng.below(2)) {
    const offsets = offsetsOf({ firstOffset: first, lastOffset: first + prng.below(3) })
    const randomType = () => prng.pick([GAP, ACCEPT, ACCEPT, RELEASE, REJECT, RENEW])
    const types = prng.chance(0.5) ? [randomType()] : offsets.map(randomType)
    for (const [at, offset] of offsets.entries()) wishes.set(offset, types[at % types.length] ?? GAP)
    batches.push(batch(first, first + offsets.length - 1, ...types))
    first += offsets.length
  }
  return { wishes, batches }
}

/** Each result is invalid, whatever the member holds. */
function damaged(prng: Prng, batches: readonly AcknowledgementBatch[]): AcknowledgementBatch[] {
  const next = (batches.at(-1)?.lastOffset ?? 0) + 1
  const invalid = prng.pick([
    batch(next + 1, next, ACCEPT),
    batch(next - 2, next, ACCEPT),
    batch(next, next),
    batch(next, next + 2, ACCEPT, ACCEPT),
    batch(next, next + 1, ACCEPT, prng.pick([-1, 5])),
    batch(next, 2 ** 63, ACCEPT),
    batch(-(2 ** 63), next, ACCEPT),
  ])
  return [...batches, invalid]
}

test('an acknowledgement changes exactly the records that its member holds, and no confirmed record is delivered again', () => {
  const messages = new Set<string>()
  for (let seed = 1; seed <= 4_000; seed++) {
    const prng = new Prng(seed)
    const finishedCount = prng.below(3)
    const randomHistory = (): History => (prng.chance(0.7) ? 'mine' : prng.pick(['other', 'released', 'delayed', 'finishing', 'finished']))
    const histories = Array.from({ length: prng.between(1, 7) }, (_, at) => (at < finishedCount ? 'finished' : randomHistory()))
    const renewEnabled = prng.chance(0.8)
    const leader = new Leader(histories, renewEnabled)
    const { wishes, batches } = randomRequest(prng, histories.length)
    const isWorker = prng.chance(0.3)
    const isIgnored = (offset: number) =>
      !isWorker && offset < histories.length && histories.slice(0, offset + 1).every((it) => it === 'finished')
    const changes = [...wishes].filter(([offset]) => !isIgnored(offset))
    const label = `seed ${seed}`

    const locksBefore = leader.locks()
    const expectRefusal = (request: readonly AcknowledgementBatch[]): void => {
      const result = leader.acknowledge(request, isWorker)
      assert.ok(result.kind === 'refused', label)
      assert.deepEqual(leader.locks(), locksBefore, label)
      messages.add(result.errorMessage.replaceAll(/\d+/g, 'N'))
    }
    expectRefusal(damaged(prng, batches))
    const lastOffset = Math.max(...wishes.keys())
    if (!isIgnored(lastOffset)) expectRefusal([...batches, batch(lastOffset, lastOffset, ACCEPT)])
    if (changes.some(([offset]) => histories[offset] !== 'mine')) {
      expectRefusal(batches)
      continue
    }
    // A batch with a forbidden renewal is refused as a whole, even if that offset is ignored.
    if (!renewEnabled && batches.some((it) => it.acknowledgeTypes.includes(RENEW) && !isIgnored(it.lastOffset))) {
      expectRefusal(batches)
      continue
    }

    const result = leader.acknowledge(batches, isWorker)
    assert.notEqual(result.kind, 'refused', label)
    const ended = changes.filter(([, type]) => type !== RENEW).map(([offset]) => `me ${offset}`)
    assert.deepEqual(
      leader.locks(),
      locksBefore.filter((it) => !ended.includes(it)),
      label,
    )

    // The leader fails right after its response.
    if (result.kind === 'pending') leader.commit()
    const delivered = leader.deliveredByNextLeader()
    for (const [offset, history] of histories.entries()) {
      if (history === 'finishing') continue
      const isFinished = history === 'finished' || [GAP, ACCEPT, REJECT].some((it) => it === wishes.get(offset))
      assert.equal(delivered.includes(offset), !isFinished, `${label}, offset ${offset}`)
    }
  }
  assert.equal(messages.size, 7, 'every refusal except that of a fenced leader occurs')
})

test('each refusal has the error code of Kafka, and names the offset', () => {
  const { partition } = new Leader(['finished', 'mine', 'mine', 'finished', 'mine', 'other'], false)
  const cases = [
    [[batch(2, 1, ACCEPT)], INVALID_REQUEST, /must be in order/],
    [[batch(1, 1, 5)], INVALID_REQUEST, /Invalid acknowledge type/],
    [[batch(4, 6, ACCEPT)], INVALID_REQUEST, /Offset 6 is past/],
    [[batch(0, 1, ACCEPT), batch(1, 2, ACCEPT)], INVALID_RECORD_STATE, /Offset 1 is acknowledged twice/],
    [[batch(0, 4, ACCEPT)], INVALID_RECORD_STATE, /does not hold offset 3/],
    [[batch(1, 2, ACCEPT, RENEW)], INVALID_RECORD_STATE, /does not allow renewing/],
  ] as const
  for (const [batches, errorCode, message] of cases) {
    const result = partition.acknowledge('me', batches, 0)
    assert.ok(result.kind === 'refused')
    assert.equal(result.errorCode, errorCode)
    assert.match(result.errorMessage, message)
  }
  assert.deepEqual(new Leader(['finished']).acknowledge([batch(0, 1, ACCEPT)]), {
    kind: 'refused',
    errorCode: INVALID_RECORD_STATE,
    errorMessage: 'Offsets 0 to 1 are not acquired.',
  })
})

test('a fenced leader confirms nothing, not even an offset below its start offset', () => {
  const leader = new Leader(['finished', 'finishing'])
  leader.partition.takeWrite()
  leader.partition.onWritten(ErrorCode.FENCED_LEADER_EPOCH, 0)
  assert.deepEqual(leader.acknowledge([batch(0, 0, ACCEPT)]), {
    kind: 'refused',
    errorCode: NOT_LEADER_OR_FOLLOWER,
    errorMessage: 'The share partition is fenced.',
  })
})

test('a late acceptance is refused until the completion is stored, and then ignored', () => {
  const leader = new Leader(['finishing'])
  assert.equal(leader.acknowledge([batch(0, 0, ACCEPT)]).kind, 'refused')
  leader.commit()
  assert.equal(leader.acknowledge([batch(0, 0, ACCEPT)]).kind, 'done')
})

test("a worker's late acceptance is refused after its job has been copied for another attempt", () => {
  const leader = new Leader(['delayed'])
  leader.partition.reconfigure({ ...settings, copiesBackoffs: true }, 0)
  assert.equal(leader.partition.takeCopies(1).length, 1)
  leader.partition.onCopied([0], 'stored', 0)
  leader.commit()
  assert.equal(leader.partition.startOffset, 1)
  assert.deepEqual(leader.acknowledge([batch(0, 0, ACCEPT)], true), {
    kind: 'refused',
    errorCode: INVALID_RECORD_STATE,
    errorMessage: 'The member does not hold offset 0. Its lock may have expired.',
  })
})

test("a note about another member's record changes nothing", () => {
  const leader = new Leader(['mine', 'other'])
  const noted = new Map([1, -1, 2 ** 63].map((it) => [it, 500]))
  leader.partition.acknowledge('me', [batch(0, 0, RELEASE)], 0, 'failed', { delays: noted, lastAttempts: noted })
  assert.deepEqual([leader.locks(), leader.partition.takeRequestedRetries()], [['other 1'], []])
})

test('offsets with equal types stay one range', () => {
  const types = [ACCEPT, ACCEPT, RELEASE, RELEASE, RELEASE]
  assert.deepEqual([endOfRun(types, 0), endOfRun(types, 2)], [2, 5])
})
