import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { AdminError } from '../../../network/client/admin-error.ts'
import { scriptedRound } from '../round-fixture.test.ts'
import { awaitedTopics, DeadLetterWait, withQueueTopics } from './dead-letter-wait.ts'
import type { GroupOffset } from './group-offsets.ts'
import { offsetsToCommit } from './offset-sync.ts'

const range = (firstOffset: number, lastOffset: number, isAccepted = false) => ({ firstOffset, lastOffset, isAccepted })

function at(offset: number, ...finished: ReturnType<typeof range>[]): GroupOffset {
  const deadLetterTopic = { name: 'dlq', partitionCount: 1 }
  return { group: 'g', topic: 't', partition: 0, metadata: '', isShare: true, offset, finished, deadLetterTopic }
}

/** Returns one round of a copy, which takes the ends of the dead-letter topic at both sites. */
function copier() {
  const wait = new DeadLetterWait()
  let offsets: GroupOffset[] = []
  return (
    progress: GroupOffset,
    source: number,
    local: number,
    { end = 100, version = 1, gapEnd = 0, mirrored = ['dlq'], isRead = true } = {},
  ) => {
    const ends = { mirrored: new Set(mirrored), source: new Map([['dlq-0', source]]), local: new Map([['dlq-0', local]]) }
    const error = isRead ? null : new AdminError('UNREACHABLE', 'A broker is down.')
    const destination = { offsets, error, highWatermarks: new Map([['t-0', end]]), versions: new Map([['t', version]]) }
    const skips = new Map(gapEnd > 0 ? [['dlq-0', 1]] : [])
    offsets = wait.admit([progress], { ...ends, skips, sourceAfterSkips: ends.source, gaps: new Map([['dlq-0', gapEnd]]) }, destination, 0)
    return offsets[0]
  }
}

test('a group advances behind a dead-letter topic that always lags, and rewinds at once', () => {
  const copy = copier()
  assert.deepEqual(copy(at(10), 1, 0), at(-1))
  assert.deepEqual(copy(at(20), 2, 0), at(-1))
  assert.deepEqual(copy(at(30), 3, 1), at(10))
  assert.deepEqual(copy(at(40), 4, 2), at(10))
  assert.deepEqual(copy(at(50), 5, 3), at(30))
  assert.deepEqual(copy(at(5, range(7, 8)), 6, 3), at(5))
})

test('waiting progress covers no record that arrived after it, and ends with a change of the mirror state', () => {
  const copy = copier()
  copy(at(1, range(2, 50)), 1, 0, { end: 10 })
  assert.deepEqual(copy(at(60), 2, 1), at(1, range(2, 9)))
  assert.equal(copy(at(70), 3, 2, { version: 2 })?.offset, 1)
})

test('without a mirror of the dead-letter topic, only accepted ranges are copied', () => {
  assert.deepEqual(copier()(at(1, range(2, 3), range(4, 5, true)), 1, 0, { mirrored: [] }), at(1, range(4, 5, true)))
})

test('finished ranges end at the high watermark, and are stored only when they change', () => {
  const commit = (local: GroupOffset) => offsetsToCommit([at(1, range(2, 20), range(30, 40))], [local], new Map([['t-0', 10]]))
  assert.deepEqual(commit(at(1)), [at(1, range(2, 9))])
  assert.deepEqual(commit(at(1, range(2, 9))), [])
})

test('a gap in an awaited topic does not count as the arrival of its jobs', () => {
  const copy = copier()
  copy(at(10), 1, 0)
  assert.deepEqual(copy(at(20), 5, 3, { gapEnd: 3 }), at(-1))
  assert.deepEqual(copy(at(30), 6, 5, { gapEnd: 3 }), at(20))
})

test('progress waits for the backlog of its queue once after each skip, up to the ends that were read after the skip', () => {
  const wait = new DeadLetterWait()
  const endsAt = (end: number) => new Map(Object.entries({ 'dlq-0': 1, 't-0': end }))
  let offsets: GroupOffset[] = []
  const copy = (offset: number, end: number, skip?: number) => {
    const skips = new Map<string, number>(skip === undefined ? [] : [['dlq-0', skip]])
    const ends = {
      mirrored: new Set(['dlq', 't']),
      local: endsAt(end),
      source: endsAt(end + 10),
      sourceAfterSkips: endsAt(end + 20),
      gaps: new Map(),
      skips,
    }
    const destination = { offsets, error: null, highWatermarks: endsAt(end), versions: new Map([['t', 1]]) }
    offsets = wait.admit([{ ...at(offset), queueTopic: { name: 't', partitionCount: 1 } }], ends, destination, 0)
    return offsets[0]?.offset
  }
  assert.equal(copy(1, 10), 1)
  assert.deepEqual([copy(2, 20, 1), copy(3, 30, 1), copy(4, 40, 1), copy(5, 50, 1)], [1, 1, 2, 5])
  assert.equal(copy(6, 60, 2), 5)
})

test('after a failed read of the local offsets, waiting progress does not reset the group', () => {
  assert.equal(copier()(at(10), 1, 0, { isRead: false }), undefined)
})

test('progress does not advance while a required topic has no mirror', () => {
  assert.equal(copier()({ ...at(10), requiredTopic: 't.timers' }, 1, 1)?.offset, -1)
})

test('the rewind of a queue with timers has no accepted ranges, because their retries may be missing', () => {
  const copy = copier()
  copy(at(10), 1, 1)
  assert.deepEqual(copy({ ...at(5, range(7, 8, true)), timerTopic: { name: 't.timers', partitionCount: 1 } }, 2, 1)?.finished, [])
})

test("movers and retries await the topics that they write, even before the queue's settings arrive", () => {
  const { round, configure } = scriptedRound(['q', 'dlq'])
  const awaitedBy = (group: string, topic: string) =>
    awaitedTopics(withQueueTopics(round, { group, topic, partition: 0, offset: 1, metadata: '' }, false)).map((it) => it.name)
  configure(ResourceType.TOPIC, 'dlq', deadLetterKeys.topicEnable, 'true')
  assert.deepEqual(awaitedBy('q:retried', 'dlq'), ['q', 'dlq'])
  assert.deepEqual(awaitedBy('q:timers', 'q.timers'), ['q', 'q.timers'])
  configure(ResourceType.GROUP, 'q', deadLetterKeys.topicName, 'dlq')
  assert.deepEqual(awaitedBy('q:timers', 'q.timers'), ['q', 'q.timers', 'dlq'])
  assert.deepEqual([awaitedBy('q:timers', 'dlq'), awaitedBy('q:retry', 'q')], [[], []])
})

test('the handled ranges of a retry wait for the resent jobs, also in a rewind, and end within the log', () => {
  const copy = copier()
  const position = { group: 'q:retry', topic: 't', partition: 0, resentTo: [{ name: 'dlq', partitionCount: 1 }] }
  const handledAfter = (offset: number, ranges: string, source: number, local: number) =>
    copy({ ...position, offset, metadata: `; handled ${ranges}` }, source, local)?.metadata.split(' ')[2]
  assert.equal(handledAfter(5, '98+9', 1, 0), 'none')
  assert.equal(handledAfter(5, '97+10', 2, 1), '98+1')
  assert.equal(handledAfter(5, '97+10', 2, 1), '98+1')
  assert.equal(handledAfter(2, '3', 3, 1), 'none')
})
