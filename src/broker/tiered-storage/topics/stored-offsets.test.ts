import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { NO_OFFSET } from '../../../base/units.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import { lowersOnlyConfirmed, type NextOffsets, nextOffsets, type OffsetsReading, type StoredOffsets } from './stored-offsets.ts'

/** The group's offset in the cluster, the last unclean epoch of its coordinator, and the expected stored and lost offsets. */
type Step = [live: number | 'none' | 'unreadable', uncleanEpoch: number, expected: string]

// prettier-ignore
const scripts: Record<string, Step[]> = {
  'a rewind is stored with the second reading': [[10, -1, '60/'], [20, -1, '20/']],
  'an election that is seen late is no rewind': [[40, -1, '60/'], [40, 2, '60/60']],
  'a rewind does not confirm the loss that follows it': [[40, -1, '60/'], ['none', -1, '60/'], ['none', 2, '60/60']],
  'a deleted group disappears with the second reading': [['none', -1, '60/'], ['none', -1, '/']],
  'an election that is seen late is no deletion': [['none', -1, '60/'], ['none', 2, '60/60']],
  'an offline coordinator does not hide a loss': [['unreadable', 2, '60/'], ['unreadable', 2, '60/'], ['none', 2, '60/60']],
  'a stale offset is ignored, and a later rewind is not': [[30, 2, '60/60'], [10, 2, '60/60'], [10, 2, '10/60']],
  'a stale offset is ignored in every reading': [[30, 2, '60/60'], [30, 2, '60/60'], [30, 2, '60/60']],
  'a deleted group takes its lost offset along': [[100, 2, '100/60'], ['none', 2, '100/60'], ['none', 2, '/']],
  'a second loss keeps the offset': [[30, 2, '60/60'], ['none', 4, '60/60']],
  'a restored offset is no longer lost': [['none', 2, '60/60'], [60, 2, '60/']],
  'a group that was deleted just before an election is restored and deleted again': [['none', 2, '60/60'], [60, 2, '60/'], ['none', 2, '60/'], ['none', 2, '/']],
  'a group that restarts at the end can get its offset back': [[100, 2, '100/60']],
  'an election without a loss does not hide a later rewind': [[60, 2, '60/'], [10, 2, '60/'], [10, 2, '10/']],
  'a lost offset expires': [['none', 2, '60/60'], ['none', 2, '60/60'], ['none', 2, '60/60'], ['none', 2, '60/'], ['none', 2, '/']],
}

for (const [name, steps] of Object.entries(scripts))
  test(name, () => {
    let stored: NextOffsets | null = null
    for (const [readAt, [live, epoch, expected]] of [[60, -1, '60/'] as Step, ...steps].entries()) {
      stored = nextOffsets(stored, {
        offsets: typeof live === 'number' ? [{ group: 'g', partition: 0, offset: live, metadata: '' }] : [],
        source: { offsetsTopicId: 'id', uncleanEpochs: [epoch] },
        topicUncleanEpochs: [-1],
        isComplete: live !== 'unreadable',
        unconfirmedBefore: new Map<string, number>(stored?.unconfirmed),
        readAt,
        retentionMs: 3,
      })
      assert.equal([stored.groupOffsets[0]?.offset, stored.lostOffsets[0]?.offset].join('/'), expected, `reading ${readAt}`)
    }
  })

const entry = (group: string, offset: number, partition = 0) => ({ group, partition, offset, metadata: '' })

function read(before: (StoredOffsets & Partial<NextOffsets>) | null, reading: Partial<OffsetsReading>): NextOffsets {
  return nextOffsets(before, {
    offsets: [],
    source: { offsetsTopicId: 'id', uncleanEpochs: [-1] },
    topicUncleanEpochs: [-1],
    isComplete: true,
    unconfirmedBefore: before?.unconfirmed ?? new Map(),
    readAt: 0,
    retentionMs: 1_000,
    ...reading,
  })
}

const elected = (epoch: number) => ({ source: { offsetsTopicId: 'id', uncleanEpochs: [epoch] } })

/** The truth about one group. */
interface Group {
  readonly name: string
  readonly coordinator: number
  /** The offset that the cluster has. */
  live: number
  /** The offset that the application has last asked for. */
  wanted: number
  /** The bucket has had `wanted`. */
  isStored: boolean
  /** The application's last request came after the broker had compared the offsets of the last election. */
  isUnambiguous: boolean
  completeReadings: number
}

/** Three groups on two coordinators, and the broker that stores their offsets. */
class Cluster {
  private readonly random: Prng
  private readonly seen: Set<string>
  private readonly groups = ['a', 'b', 'c'].map((name): Group => {
    const coordinator = partitionOfKey(name, 2)
    return { name, coordinator, live: NO_OFFSET, wanted: NO_OFFSET, isStored: false, isUnambiguous: true, completeReadings: 0 }
  })
  private readonly epochs = [-1, -1]
  /** The broker's view of `epochs` in its last complete reading. */
  private comparedEpochs = [-1, -1]
  private stored: NextOffsets | null = null

  constructor(seed: number, seen: Set<string>) {
    this.random = new Prng(seed)
    this.seen = seen
  }

  step(now: number): void {
    const { random, groups, epochs } = this
    const earlierEpochs = [...epochs]
    for (const group of groups) if (random.chance(0.25)) this.commitOrDelete(group, now)
    if (random.chance(0.25)) this.electUncleanly(random.below(2), now)
    const uncleanEpochs = random.chance(0.3) ? earlierEpochs : [...epochs]
    const offline = random.chance(0.25) ? random.below(2) : null
    const hasRestarted = random.chance(0.1)
    this.stored = read(this.stored, {
      offsets: groups.filter((it) => it.live !== NO_OFFSET && it.coordinator !== offline).map((it) => entry(it.name, it.live)),
      source: { offsetsTopicId: 'id', uncleanEpochs },
      isComplete: offline === null,
      readAt: now,
      ...(hasRestarted && { unconfirmedBefore: new Map() }),
    })
    if (offline === null) this.comparedEpochs = uncleanEpochs
    for (const group of groups) {
      if (hasRestarted) group.completeReadings = 0
      group.completeReadings = offline === null ? group.completeReadings + 1 : 0
      this.check(group, this.stored)
    }
  }

  private isCompared({ coordinator }: Group): boolean {
    return this.epochs[coordinator] === this.comparedEpochs[coordinator]
  }

  /** A return to exactly the stale offset cannot be noticed. So offsets are distinct, and a deletion waits for the bucket. */
  private commitOrDelete(group: Group, now: number): void {
    const offset = group.isStored && this.random.chance(0.4) ? NO_OFFSET : 100 * this.random.between(1, 9) + now
    if (offset === group.live) return
    Object.assign(group, { live: offset, wanted: offset, isStored: false, isUnambiguous: this.isCompared(group), completeReadings: 0 })
  }

  private electUncleanly(coordinator: number, epoch: number): void {
    this.epochs[coordinator] = epoch
    for (const group of this.groups.filter((it) => it.coordinator === coordinator)) {
      group.live = this.random.pick([group.live, NO_OFFSET, Math.max(NO_OFFSET, group.live - 50)])
      group.isUnambiguous = false
    }
  }

  private check(group: Group, { groupOffsets, lostOffsets }: NextOffsets): void {
    const offset = groupOffsets.find((it) => it.group === group.name)?.offset ?? NO_OFFSET
    const lost = lostOffsets.find((it) => it.group === group.name)?.offset
    if (group.isStored) assert.equal(offset, group.wanted, 'the bucket has given up an offset')
    if (group.isUnambiguous && group.completeReadings >= 2) {
      assert.equal(offset, group.wanted, 'the bucket has missed a change')
      this.seen.add(offset === NO_OFFSET ? 'deleted' : 'committed')
    }
    const isLost = group.isStored && group.live !== group.wanted
    if (isLost && this.isCompared(group)) {
      assert.equal(lost, group.wanted, 'a lost offset is not listed')
      this.seen.add(group.live === NO_OFFSET ? 'lost' : 'lowered')
    }
    if (lost !== undefined && lost < offset) this.seen.add('replaced')
    if (lost === undefined && offset !== group.live) this.seen.add(group.completeReadings === 0 ? 'unreadable' : 'unconfirmed')
    group.isStored = offset === group.wanted && offset !== NO_OFFSET
  }
}

test('a loss never takes a stored offset, and every other change reaches the bucket within two readings', () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 400; seed += 1) {
    const cluster = new Cluster(seed, seen)
    try {
      for (let now = 1; now <= 30; now += 1) cluster.step(now)
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause })
    }
  }
  assert.deepEqual(seen, new Set(['committed', 'deleted', 'lost', 'lowered', 'unreadable', 'unconfirmed', 'replaced']))
})

test('no stored object and no reading fails the assertion, however inconsistent', () => {
  const random = new Prng(1)
  const number = (): number => random.between(-3, 3)
  const some = <T>(create: () => T): T[] => Array.from({ length: random.below(3) }, create)
  const entries = () => some(() => entry(random.pick(['a', 'b']), number(), random.below(2)))
  for (let round = 0; round < 3_000; round += 1) {
    const lost = { staleOffset: number(), lostAt: number(), uncleanEpoch: number(), topicUncleanEpoch: number() }
    const before = { ...read(null, {}), groupOffsets: entries(), lostOffsets: entries().map((it) => ({ ...it, ...lost })) }
    const source = { offsetsTopicId: random.pick(['id', '']), uncleanEpochs: some(number) }
    const { groupOffsets } = read(before, { offsets: entries(), source, isComplete: random.chance(0.5), retentionMs: number() })
    assert.equal(new Set(groupOffsets.map((it) => `${it.group}:${it.partition}`)).size, groupOffsets.length)
  }
})

test('the assertion notices an offset that one reading has lowered', () => {
  const at = (offset: number) => new Map(['a', 'b'].map((key) => [key, entry(key, key === 'a' ? offset : 5)]))
  assert.equal(lowersOnlyConfirmed(at(60), at(59), new Map()), false)
  assert.equal(lowersOnlyConfirmed(at(60), at(59), new Map([['a', 59]])), true)
})

test('a lost entry describes the first loss of its offset', () => {
  const stored = read(null, { offsets: [entry('g', 60, 1)], topicUncleanEpochs: [-1, 3] })
  const first = read(stored, { offsets: [entry('g', 30, 1)], ...elected(2), topicUncleanEpochs: [-1, 4], readAt: 5 })
  assert.deepEqual(first.lostOffsets, [{ ...entry('g', 60, 1), staleOffset: 30, lostAt: 5, uncleanEpoch: 2, topicUncleanEpoch: 3 }])
  assert.deepEqual(first.newlyLost, ['g'])
  assert.deepEqual(read(first, { offsets: [entry('g', 30, 1)], ...elected(3) }).newlyLost, [])
  assert.equal(read(first, elected(3)).lostOffsets[0]?.topicUncleanEpoch, 3)
  const committed = read(first, { offsets: [entry('g', 70, 1)], ...elected(2), topicUncleanEpochs: [-1, 4] })
  assert.equal(read(committed, elected(3)).lostOffsets[0]?.topicUncleanEpoch, 4)
})

test('incomplete readings handle an election once for each offset', () => {
  const incomplete = { ...elected(2), isComplete: false }
  const lost = read(read(null, { offsets: [entry('g', 60)] }), { ...incomplete, offsets: [entry('g', 30)] })
  const seenOnce = read(lost, { ...incomplete, offsets: [entry('g', 40)] })
  assert.deepEqual(read(seenOnce, { ...incomplete, offsets: [entry('g', 40)] }).groupOffsets, [entry('g', 40)])
  assert.deepEqual(read(null, incomplete).uncleanEpochs, [2], 'without stored offsets, no loss can be missed')
})

test('a new __consumer_offsets has lost every offset', () => {
  const source = { offsetsTopicId: '', uncleanEpochs: [] }
  assert.deepEqual(read(read(null, { offsets: [entry('g', 60)] }), { source }).newlyLost, ['g'])
})

test('for an object of an earlier release, any unclean election is new', () => {
  const earlier = { groupOffsets: [entry('g', 60)] }
  assert.deepEqual(read(earlier, {}).lostOffsets, [])
  assert.equal(read(earlier, elected(2)).lostOffsets[0]?.topicUncleanEpoch, -1)
})

test('the order of a reading does not change the object', () => {
  const { groupOffsets } = read(null, { offsets: [entry('b', 1), entry('c', 1), entry('a', 1, 1), entry('a', 1)] })
  assert.deepEqual(groupOffsets, [entry('a', 1), entry('a', 1, 1), entry('b', 1), entry('c', 1)])
})
