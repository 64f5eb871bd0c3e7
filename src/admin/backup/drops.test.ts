import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { NO_UUID } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { currentDrops, DropReader, folded, type ReadBackup, unfolded, withHolders, withTopicsOf } from './drop-list.ts'
import { dropSummaries } from './drop-text.ts'
import { backupOf, copyOf, hourMs, topicOf } from './drops-fixture.test.ts'
import {
  assertHeld,
  classifyRemoval,
  type DropEvidence,
  newDrops,
  nextDrops,
  noEvidence,
  undatedRanges,
  unmeasuredRanges,
} from './drops.ts'
import { type BackupPartition, type BackupTopic, sourceTopicIdOf, type StoredDrop } from './manifest.ts'

/** Such as `records a1 A 0:2-5`: the kind, the topic id, the holder, and each partition with its offsets. */
function textOf(drops: readonly StoredDrop[]): string {
  const texts = drops.map(({ kind, topicId, holderId, ranges = [] }) =>
    [kind, topicId, holderId, ...ranges.map((it) => `${it.partition}:${it.start}-${it.end}`)].join(' '),
  )
  return texts.join(', ')
}

function between(earlier: BackupTopic, later: readonly BackupTopic[], evidence: Partial<DropEvidence> = {}, changes = {}): string {
  const history = { topics: withTopicsOf([], backupOf('A', [earlier])), drops: [] }
  return textOf(nextDrops(history, backupOf('B', later, changes), { ...noEvidence, ...evidence }))
}

/** The list after backups A, B and so on, which have no lists of their own. */
function dropsAfter(...backups: readonly (readonly BackupTopic[] | Partial<ReadBackup>)[]): StoredDrop[] {
  const reader = new DropReader()
  for (const [index, it] of backups.entries())
    reader.add(backupOf('ABCDEFGHIJ'.charAt(index), 'length' in it ? it : [], 'length' in it ? {} : it))
  return reader.drops
}

const [a1, a2, a3, b1] = [topicOf('a1'), topicOf('a2'), topicOf('a3'), topicOf('b1')]
const a = (start: number, end: number, configs = {}) => topicOf('a1', [copyOf(start, end)], configs)
const restoredFrom = (backupId: string, name = 'a') => ({ restoredFrom: { backupId, sourceTopicId: sourceTopicIdOf(backupId, name) } })
const day = { 'retention.ms': String(24 * hourMs) }
const compact = { 'cleanup.policy': 'compact' }
const queue = { 'odradek.share.finished.retention.ms': '0' }

const cases: readonly (readonly [name: string, earlier: BackupTopic, later: BackupTopic, drops: string])[] = [
  ['a topic that only grows', a(0, 10), a(0, 20), ''],
  ['a new topic id', a1, a2, 'recreated a1 A'],
  ['another name', a1, b1, 'gone a1 A'],
  ['a deleted topic without records', a(5, 5), b1, ''],
  ['a higher start', a(2, 10), a(5, 10), 'records a1 A 0:2-5'],
  ['a start beyond the copy', a(2, 10), a(15, 20), 'records a1 A 0:2-10'],
  ['a higher start of offsets without records', topicOf('a1', [copyOf(0, 10, { objects: [] })]), a(5, 8), ''],
  ['a lower start', a(5, 10), a(2, 10), ''],
  ['a second partition', topicOf('a1', [copyOf(0, 0), copyOf(0, 9)]), topicOf('a1', [copyOf(0, 0), copyOf(1, 9)]), 'records a1 A 1:0-1'],
  ['a missing partition', topicOf('a1', [copyOf(0, 10), copyOf(0, 9)]), a1, ''],
  ['a higher start of a compacted topic', a(0, 10, compact), a(5, 10, compact), 'records a1 A 0:0-5'],
  ['a queue without timestamps', a(0, 10, queue), a(5, 10, queue), ''],
  ['the size limit is left', a(0, 10, { 'retention.bytes': '5' }), a(5, 10, { 'retention.bytes': '5' }), ''],
  ['one byte less is left', a(0, 10, { 'retention.bytes': '5' }), a(6, 10, { 'retention.bytes': '5' }), 'records a1 A 0:0-6'],
  ['a repartition topic', { ...a(0, 10), name: 'a-repartition' }, { ...a(5, 10), name: 'a-repartition' }, ''],
  ['a limited retention without timestamps', a(0, 10, day), a(5, 10, day), ''],
  ['a retention of 0', a(0, 10, { 'retention.ms': '0' }), a(5, 10, { 'retention.ms': '0' }), ''],
  ['a manifest without settings', { ...a(0, 10), inherited: {} }, a(5, 10, day), ''],
  ['a manifest without a policy', { ...a(0, 10, day), inherited: {} }, { ...a(5, 10, day), inherited: {} }, ''],
  ['a lower end', a(2, 10), a(2, 7), 'truncated a1 A 0:7-10'],
  ['an end below the old start', a(5, 10, queue), a(0, 2, queue), 'truncated a1 A 0:5-10'],
  ['an unreadable partition', a(0, 10), topicOf('a1', [copyOf(0, 0, { isUnreadable: true })]), ''],
  ['a shorter time', a(0, 10), a(0, 20, day), 'retention a1 B 0:0-20'],
  ['a smaller size', a(0, 10), a(0, 20, { 'retention.bytes': '5' }), 'retention a1 B 0:0-20'],
  [
    'a slightly smaller size that has deleted',
    a(0, 10, { 'retention.bytes': '10' }),
    a(4, 10, { 'retention.bytes': '6' }),
    'records a1 A 0:0-4, retention a1 B 0:4-10',
  ],
  ['a smaller size beside expiry by time', a(0, 10, day), a(4, 10, { ...day, 'retention.bytes': '9' }), 'retention a1 B 0:4-10'],
  ['a shorter time that has deleted', a(0, 10), a(4, 20, day), 'records a1 A 0:0-4, retention a1 B 0:4-20'],
  ['a shorter time that has deleted all', a(0, 10), a(10, 10, day), 'records a1 A 0:0-10'],
  ['a shorter time of an empty topic', a(0, 0), a(0, 20, day), ''],
  ['a longer time', a(0, 10, day), a(0, 20), ''],
  ['a time that a compacted topic ignores', a(0, 10, compact), a(0, 20, { ...compact, ...day }), ''],
  ['an added delete policy', a(0, 10, { ...compact, ...day }), a(0, 20, day), 'retention a1 B 0:0-20'],
  ['an added compact policy', a(0, 10), a(0, 20, compact), 'policy a1 A 0:0-10'],
]
for (const [name, earlier, later, drops] of cases)
  test(`${name}: ${drops || 'no drop'}`, () => assert.equal(between(earlier, [later]), drops))

test('dead letters are no drop below the retry offset of the slowest queue', () => {
  const after = (groups: Readonly<Record<string, number>>, at = {}) => {
    const common = { topic: 'a', partition: 0, metadata: '', isShare: false, ...at }
    const groupOffsets = Object.entries(groups).map(([group, offset]) => ({ ...common, group, offset }))
    return between(a(2, 10), [a(6, 10)], {}, { groupOffsets })
  }
  assert.equal(after({ 'q:retry': 6, 'q:retried': 3 }), '')
  assert.equal(after({ 'q:retry': 6, 'r:retried': 4 }), 'records a1 A 0:4-6')
  for (const drops of [after({ 'q:retry': 1 }), after({ q: 6, 'q:timers': 6 }), after({ 'q:retry': 6 }, { partition: 1 })])
    assert.equal(drops, 'records a1 A 0:2-6')
})

interface Removal {
  readonly ageMs?: number
  readonly logBytes?: number
  readonly finishedFrom?: number
  /** The offsets of the groups in the earlier backup. A name with a colon is no share group. */
  readonly groups?: Readonly<Record<string, number>>
  readonly name?: string
}

/** Offsets 2 to 5 have left the log, and 4 bytes remain. */
function removalOf(configs: BackupTopic['configs'], { ageMs, logBytes, finishedFrom, groups = {}, name = 'a' }: Removal = {}): string {
  const [before, after] = [copyOf(2, 10), copyOf(6, 10)]
  const groupOffsets = Object.entries(groups).map(([group, offset]) => ({
    group,
    topic: name,
    partition: 0,
    offset,
    metadata: '',
    isShare: !group.includes(':'),
  }))
  const [topic = assert.fail()] = withTopicsOf([], backupOf('A', [{ ...topicOf('a1', [before], configs), name }], { groupOffsets }))
  const mapOf = <K>(key: K, value: number | undefined) => new Map(value === undefined ? [] : [[key, value]])
  return classifyRemoval({ topic, partition: 0, before, after, start: 2, end: 6 }, -hourMs / 4, {
    ...noEvidence,
    timestamps: mapOf(before, ageMs === undefined ? undefined : -ageMs),
    logBytes: mapOf(after, logBytes),
    finishedFrom: mapOf(`${name}-0`, finishedFrom),
  })
}

test('the size of the log decides, and that of its copy only without it', () => {
  const limit = { 'retention.bytes': '4' }
  assert.deepEqual([removalOf(limit), removalOf(limit, { logBytes: 3 })], ['expired-by-size', 'deleted'])
  const history = { topics: withTopicsOf([], backupOf('A', [a(0, 10, limit), b1])), drops: [] }
  const later = [a(5, 10, limit), topicOf('b1', [copyOf(5, 10)])]
  const measured = (changes = {}) => unmeasuredRanges(history, backupOf('B', later, changes)).map((it) => it.topic.name)
  assert.deepEqual([measured(), measured({ trimmed: ['a'] })], [['a'], []])
})

test('jobs were finished if they are old enough, and the earlier backup or the leader shows it for each', () => {
  const keep = { 'odradek.share.finished.retention.ms': '100' }
  const timers = { 'odradek.queue.timers.retention.ms': '100' }
  const situations: readonly (readonly [string, BackupTopic['configs'], Removal])[] = [
    ['finished', keep, { groups: { a: 6 } }],
    ['finished', keep, { groups: { a: 6 }, finishedFrom: 8 }],
    ['finished', keep, { finishedFrom: 2 }],
    ['finished', keep, { groups: { a: 0 }, finishedFrom: 2 }],
    ['finished', keep, { groups: { a: 4, 'a:reader': 2 }, finishedFrom: 4 }],
    ['finished', timers, { name: 'a.timers', groups: { 'a:timers': 6, other: 2 } }],
    ['deleted', keep, { groups: { a: 6 }, ageMs: 99 }],
    ['deleted', keep, {}],
    ['deleted', keep, { groups: { a: 5 } }],
    ['deleted', keep, { groups: { a: 4 }, finishedFrom: 5 }],
    ['deleted', keep, { groups: { other: 3, a: 6 } }],
    ['deleted', keep, { groups: { a: 6, other: 3 } }],
    ['deleted', timers, { name: 'a.timers', groups: { 'a:timers': 5, other: 6 } }],
    ['deleted', day, { groups: { a: 6 } }],
    ['expired-by-time', { ...keep, 'retention.ms': '100' }, {}],
  ]
  for (const [expected, configs, removal] of situations)
    assert.equal(removalOf(configs, { ageMs: 100, ...removal }), expected, JSON.stringify(removal))
  assert.equal(removalOf(keep), 'expired-by-time')
})

test('an excluded or unseen topic is no drop', () => {
  assert.deepEqual([between(a1, [], { unseen: ['a'] }), between(a1, [], {}, { excluded: ['a'] })], ['', ''])
  assert.equal(between(a1, [], { unseen: ['b'] }, { excluded: ['b'] }), 'gone a1 A')
})

test('a log that has diverged may have lost the whole copy', () => {
  assert.equal(between(a(2, 10), [a(2, 20)], { diverged: new Set(['a-0']) }), 'truncated a1 A 0:2-10')
})

test('records have expired 15 minutes before their time, and only their timestamps are read', () => {
  const earlier = a(0, 10, day)
  const history = { topics: withTopicsOf([], backupOf('A', [earlier, b1, topicOf('c1')])), drops: [] }
  const ranges = undatedRanges(history, backupOf('B', [a(15, 20, day), topicOf('b1', [copyOf(5, 10)])]))
  assert.deepEqual(
    ranges.map((it) => [it.before, it.end]),
    [[earlier.partitions[0], 10]],
  )
  const at = (time: number) => between(earlier, [a(5, 10, day)], { timestamps: new Map(ranges.map((it) => [it.before, time])) })
  assert.deepEqual([at(76.25 * hourMs), at(76.25 * hourMs + 1)], ['', 'records a1 A 0:0-5'])
})

test('an outline shows a deleted topic, but no change of its offsets or settings', () => {
  const history = { topics: withTopicsOf([], backupOf('A', [a1, b1], { isOutline: true })), drops: [] }
  assert.equal(textOf(nextDrops(history, backupOf('B', [a(5, 8, compact)]), noEvidence)), 'gone b1 A')
})

test('a topic id holds across cluster ids, unless it is empty', () => {
  const withoutId = { ...a1, topicId: NO_UUID }
  assert.deepEqual([between(a1, [a1], {}, { clusterId: 'west' }), between(withoutId, [withoutId])], ['', ''])
  assert.equal(between(withoutId, [withoutId], {}, { clusterId: 'west' }), `recreated ${NO_UUID} A`)
})

test('a drop lasts, is renewed by each new topic of its name, and ends if the topic is back', () => {
  const foundIn = (...backups: BackupTopic[][]) => dropsAfter(...backups).map((it) => `${it.kind} ${it.foundIn}`)
  assert.deepEqual(foundIn([a1], [], [b1]), ['gone B'])
  assert.deepEqual(foundIn([a1], [], [a2], [a2]), ['recreated C'])
  assert.deepEqual(foundIn([a1], [a2], [a3]), ['recreated C', 'recreated C'])
  assert.deepEqual(foundIn([a1], [], [a1]), [])
  assert.deepEqual(foundIn([a1], [a(5, 10)], [a2]), ['records B', 'recreated C'])
})

test('an emptied topic is in its last backup with records', () => {
  assert.equal(textOf(dropsAfter([a(0, 10, day)], [a(10, 10, day)], [])), 'gone a1 A')
  const formerTopics = [{ name: 'a', topicId: 'a1', backupId: '0' }]
  assert.equal(textOf(dropsAfter({ topics: [a(10, 10)], formerTopics }, [])), 'gone a1 0')
})

test('a restore of its backup under any name ends a drop, unless it is of a shorter retention', () => {
  assert.equal(textOf(dropsAfter([a1], [a(5, 10)], [a(5, 10), { ...b1, ...restoredFrom('A') }])), '')
  assert.equal(textOf(dropsAfter([a1], [a1], [{ ...a2, ...restoredFrom('A') }])), 'recreated a1 B')
  assert.equal(textOf(dropsAfter([a1], [a(0, 10, day)], [a(0, 10, day), { ...b1, ...restoredFrom('B') }])), 'retention a1 B 0:0-10')
})

test('a run reports only its own drops, and no replacement by a restore or a registry', () => {
  const reported = (...backups: BackupTopic[][]) =>
    textOf(newDrops(backupOf('ABCDEFGHIJ'.charAt(backups.length - 1), backups.at(-1) ?? []), dropsAfter(...backups)))
  assert.equal(reported([a1, b1], [a1], [a2]), 'recreated a1 B')
  assert.equal(reported([a1], [{ ...a2, ...restoredFrom('0') }]), '')
  assert.equal(reported([a1], [{ ...a(5, 10), ...restoredFrom('0') }]), 'records a1 A 0:0-5')
  assert.equal(reported([topicOf(`${SCHEMAS_TOPIC}1`)], [topicOf(`${SCHEMAS_TOPIC}2`)]), '')
  assert.equal(reported(...[0, 1, 2, 3, 4].map((start) => [a(start, 10)])), 'records a1 D 0:3-4')
})

const fiveDeletions = [0, 1, 2, 3, 4, 5].map((start) => [a(start, 10)])

test('every deletion is a drop, and a manifest stores only the holders of all but three', () => {
  const drops = dropsAfter(...fiveDeletions, [a(5, 9), b1], [a(5, 9), topicOf('b1', [copyOf(1, 10)])])
  const stored = folded(drops)
  const whole = 'records a1 C 0:2-3, records a1 D 0:3-4, records a1 E 0:4-5, truncated a1 F 0:9-10, records b1 G 0:0-1'
  assert.equal(textOf(stored), whole)
  assert.deepEqual(
    stored.map((it) => it.earlierHolderIds),
    [['A', 'B'], undefined, undefined, undefined, undefined],
  )
  assert.equal(textOf(dropsAfter({ drops: stored })), `records a1 A, records a1 B, ${whole}`)
  assert.deepEqual(
    unfolded(stored).map((it) => it.foundIn),
    drops.map((it) => it.foundIn),
  )
  assert.deepEqual(folded(unfolded(stored)), stored)
})

test('a topic has one line, which names the flag after repeated deletions', () => {
  const lines = (...backups: BackupTopic[][]) => dropSummaries(dropsAfter(...backups)).map((it) => it.text)
  assert.match(lines(...fiveDeletions).join('\n'), /^.*Backup E has offsets 4 to 4 .* are in D, C, B, A\. .* --trimmed=a .*$/)
  assert.doesNotMatch([...lines([a1], [a(1, 10)]), ...lines([a1], [a(0, 9)], [a(0, 8)])].join(), /--trimmed/)
})

test('naming a topic as trimmed ends its deletions, and no other drop', () => {
  const topics = [a(6, 9), topicOf('b1', [copyOf(1, 10)])]
  assert.equal(textOf(dropsAfter([a1], [a(5, 10), b1], { topics, trimmed: ['a'] })), 'truncated a1 B 0:9-10, records b1 B 0:0-1')
})

test('a comparison with the last good backup finds no drop twice, and misses none of a topic that was left out', () => {
  const worseThan = [{ id: 'A', reason: '' }]
  assert.deepEqual(
    dropsAfter([a1], { worseThan }, { worseThan }).map((it) => it.foundIn),
    ['B'],
  )
  assert.equal(textOf(dropsAfter([a1], { worseThan, drops: [] }, [a(5, 10)])), 'records a1 A 0:0-5')
  assert.equal(textOf(dropsAfter([a1], { excluded: ['a'] }, [a(5, 10)])), 'records a1 A 0:0-5')
  assert.equal(textOf(dropsAfter([a1], { drops: [] }, [])), '')
  assert.equal(textOf(dropsAfter([a(0, 10)], [a(2, 8)])), 'records a1 A 0:0-2, truncated a1 A 0:8-10')
})

test('each series has its own list, and a new one follows the cluster for its topics', () => {
  const onlyA = { selection: ['a'], topics: [a2] }
  assert.equal(textOf(dropsAfter([a1, b1], onlyA)), 'recreated a1 A')
  assert.equal(textOf(dropsAfter([a1, b1], { ...onlyA, clusterId: 'west' })), '')
  assert.equal(textOf(dropsAfter([a1, b1], [], onlyA, { drops: [] })), 'recreated a1 A')
  assert.equal(textOf(dropsAfter({ ...onlyA, topics: [a1] }, [a1, b1], { ...onlyA, topics: [a1] }, [a1])), 'gone b1 B')
})

test('a drop needs a backup that exists, and that of a topic takes any last copy', () => {
  const drops = dropsAfter([a1], [a1, b1], [a1, b1], [a(5, 10)])
  assert.deepEqual(
    [['C'], ['A', 'D'], ['D']].map((ids) => textOf(withHolders(drops, ids))),
    ['records a1 C 0:0-5, gone b1 C', 'gone b1 C', ''],
  )
  const indexed = (id: string, changes = {}) => [a1, b1].map((it) => ({ ...it, clusterId: 'east', sizeBytes: 1, last: { id }, ...changes }))
  const current = (topics: ReturnType<typeof indexed>, ids: string) => textOf(currentDrops(drops, topics, ids.split('')))
  assert.equal(current([], 'CD'), 'records a1 C 0:0-5, gone b1 C')
  assert.equal(current(indexed('B'), 'BCD'), 'records a1 C 0:0-5, gone b1 C')
  assert.equal(current(indexed('B'), 'BD'), 'gone b1 B')
  assert.equal(current(indexed('B', { sizeBytes: 0 }), 'BD'), '')
  assert.equal(current(indexed('E'), 'CDE'), 'records a1 C 0:0-5')
  assert.equal(current(indexed('B', restoredFrom('B', 'b')), 'BD'), '')
  assert.equal(currentDrops(dropsAfter([a1], [a(0, 10, day)]), [], ['B']).length, 1)
})

test('the assertion notices a drop without a holder', () => {
  assert.throws(() => assertHeld(dropsAfter([a1], []), { topics: [], drops: [] }, backupOf('C', [])), /names A/)
})

/** A log as it really is, with one record for each offset. */
class Log {
  readonly times: number[] = []
  start = 0
  retentionMs: number

  constructor(retentionMs: number) {
    this.retentionMs = retentionMs
  }

  expire(now: number): void {
    while ((this.times[this.start] ?? Infinity) < now - this.retentionMs) this.start += 1
  }

  get topic(): BackupTopic {
    return a(this.start, this.times.length, { 'retention.ms': String(this.retentionMs === Infinity ? -1 : this.retentionMs) })
  }
}

test('each backed-up record that goes before its time is in a named backup, and expiry alone is no drop', () => {
  const kinds = new Set<string>()
  for (let seed = 1; seed <= Number(process.env['ODRADEK_SEEDS'] ?? 300); seed += 1) {
    const random = new Prng(seed)
    const promisedMs = random.pick([Infinity, 3 * hourMs, 8 * hourMs])
    const log = new Log(promisedMs)
    const reader = new DropReader()
    const copies = new Map<string, BackupPartition>()
    const lost: number[] = []
    const [deletedAt, shortenedAt] = [random.below(30), random.below(30)]
    /** Later records have only the shorter retention. */
    let promisedEnd = Infinity
    for (let hour = 0, copiedEnd = 0; hour < 15; hour += 1) {
      const [now, from] = [hour * hourMs, log.start]
      log.times.push(...Array<number>(random.between(1, 3)).fill(now))
      if (hour === deletedAt) log.start = random.between(log.start, log.times.length)
      if (hour === shortenedAt && hour > 0) [log.retentionMs, promisedEnd] = [random.pick([1, hourMs]), log.times.length]
      // A broker may delete only after the backup.
      if (random.chance(0.7)) log.expire(now)
      for (let offset = from; offset < Math.min(log.start, copiedEnd, promisedEnd); offset += 1)
        if ((log.times[offset] ?? 0) > now - promisedMs) lost.push(offset)
      const backup = backupOf(String(hour), [log.topic], { cutAt: now })
      const history = reader.historyBefore(backup)
      const timestamps = new Map(undatedRanges(history, backup).map((it) => [it.before, log.times[it.end - 1] ?? assert.fail()]))
      const drops = nextDrops(history, backup, { ...noEvidence, timestamps })
      reader.add({ ...backup, drops })
      copies.set(backup.id, copyOf(log.start, (copiedEnd = log.times.length)))

      const held = drops.map((it) => copies.get(it.holderId) ?? assert.fail())
      for (const offset of lost)
        assert.ok(
          held.some((it) => it.logStartOffset <= offset && offset < it.endOffset),
          `seed ${seed}, offset ${offset}`,
        )
      if (hour < Math.min(deletedAt, shortenedAt)) assert.deepEqual(drops, [], `seed ${seed}`)
      for (const { kind } of drops) kinds.add(kind)
    }
  }
  assert.deepEqual([...kinds].sort(), ['records', 'retention'])
})
