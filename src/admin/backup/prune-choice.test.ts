import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { NO_UUID } from '../../base/units.ts'
import { assertReplaced, choosePrune, type PruneFacts } from './prune-choice.ts'
import { dayMs, type Described, described, factsOf } from './retention-fixture.test.ts'
import type { CopyState, Retention } from './retention.ts'

function choose(text: string, changes: Partial<PruneFacts>) {
  return choosePrune({ ...factsOf(described(text), {}, 100 * dayMs), ...changes })
}

test('without options, only named backups go, even the last one or one without a header', () => {
  const { removed, kept, keeps } = choose('1 a, 2 a', { listedIds: ['A', 'B', 'X', 'Y'], namedIds: ['B', 'X'] })
  assert.deepEqual([removed, kept, keeps], [['B', 'X'], ['A', 'Y'], []])
})

test('a named backup stands in for no other, and no reason spares it', () => {
  const overlookedLosses = [{ id: 'C', reason: '' }]
  const { removed, keeps } = choose('1 a, 2 a, 3 a', { retention: { keepLast: 1 }, namedIds: ['C'], overlookedLosses })
  assert.deepEqual([removed, [...new Set(keeps.map((it) => it.id))]], [['A', 'C'], ['B']])
})

test('the options never remove a backup without a header', () => {
  assert.deepEqual(choose('1 a', { retention: { keepLast: 1 }, listedIds: ['0', 'A'] }).removed, [])
})

test('an execution removes only the confirmed backups that are still unwanted', () => {
  const confirmed = { removed: ['A', 'C'], abandonedRuns: [] }
  assert.deepEqual(choose('1 a, 2 a, 3 a', { retention: { keepLast: 1 }, confirmed }).removed, ['A'])
})

test('a run is abandoned after a day, after a week if it can be continued, or by its id', () => {
  const run = (id: string, idleMs: number, isResumable: boolean) => ({ id, activeAt: 100 * dayMs - idleMs, isResumable })
  const runs = [
    run('a', dayMs, false),
    run('b', dayMs + 1, false),
    run('c', 7 * dayMs, true),
    run('d', 7 * dayMs + 1, true),
    run('e', 0, true),
  ]
  assert.deepEqual(choose('1 a', { runs, namedIds: ['e'] }).abandonedRuns, ['b', 'd', 'e'])
})

test('an execution spares a run that has become old enough since the plan', () => {
  const runs = ['a', 'b'].map((id) => ({ id, activeAt: 0, isResumable: true }))
  assert.deepEqual(choose('1 a', { runs, confirmed: { removed: [], abandonedRuns: ['b', 'c'] } }).abandonedRuns, ['b'])
})

test('a topic is named when its last usable copy goes, or its last copy of any kind', () => {
  const lost = (text: string, ...namedIds: string[]) => choose(text, { namedIds }).lastCopies.map((it) => it.name + it.backupId)
  assert.deepEqual(lost('1 a, 2 a, 3 a!', 'A', 'B'), ['aB'])
  assert.deepEqual(lost('1 a, 2 a!', 'A', 'B'), ['aB'])
  assert.deepEqual(lost('1 a!, 2 a!', 'B'), [])
  assert.deepEqual(lost('1 a? west, 2 a', 'B'), [])
})

test('a copy in an unknown backup hides no loss', () => {
  const topics = [{ name: 'a', topicId: 'a', clusterId: 'east', copies: { ids: () => ['A', 'Z'] } }]
  assert.equal(choose('1 a!', { topics, namedIds: ['A'] }).lastCopies.length, 1)
})

test('a trimmed topic is named once if a copy from before the deletion goes', () => {
  const topic = { name: 'a', topicId: 'a', clusterId: 'east', copies: { ids: () => ['A', 'B', 'C'] }, trimmedIn: 'B' }
  const topics = [topic, { ...topic, clusterId: 'west' }, { ...topic, name: 'b', trimmedIn: undefined }]
  const named = (id: string) => choose('1 a, 2 a, 3 a', { topics, namedIds: [id] }).trimmedTopics
  assert.deepEqual(['A', 'B', 'C'].map(named), [['a'], [], []])
})

test('the backup of dropped records stays like a last copy, and is named when it goes', () => {
  const drop = { name: 'a', topicId: 'a', clusterId: 'east', kind: 'records', holderId: 'B', foundIn: 'C', foundAt: 0 }
  const after = (text: string, retention: Retention, kind = 'records') => {
    const { kept, lostDrops } = choose(text, { retention, drops: [{ ...drop, kind }] })
    return [kept.join(''), lostDrops.length]
  }
  assert.deepEqual(after('9.1 a, 9.2 a, 9.3 a b, 9.4 a b', { keepDaily: 1 }), ['BD', 0])
  assert.deepEqual(after('8.1 a, 8.2 a, 8.3 a, 9.4 a', { keepDaily: 2 }), ['BCD', 0])
  assert.deepEqual(after('9.1 a, 9.2 a!, 9.3 a, 9.4 a', { keepDaily: 1 }), ['ABD', 0])
  assert.deepEqual(after('9.1 a, 9.2 a, 9.3 a, 11 a', { keepDaily: 1 }), ['D', 1])
  assert.deepEqual(after('9.1 a, 9.2 a, 9.3 a', { keepLast: 1 }), ['C', 1])
  assert.deepEqual(after('9.1 a, 9.2 a, 9.3 a', { keepLast: 1 }, 'gone'), ['C', 0])
  assert.deepEqual(choose('1 a, 2 a, 3 a', { namedIds: ['B'], drops: [drop] }).lostDrops, [drop])
  assert.deepEqual(after('9.1 b, 9.2 b damaged, 9.3 b', { keepDaily: 1 }), ['C', 1])
})

test('the backup of dropped records stays although the topic has no id, and another name there', () => {
  const drop = { name: 'hidden', topicId: NO_UUID, clusterId: 'east', kind: 'records', holderId: 'B', foundIn: 'C', foundAt: 0 }
  assert.deepEqual(choose('9.1 a, 9.2 a, 9.3 a', { retention: { keepDaily: 1 }, drops: [drop] }).kept, ['B', 'C'])
})

test('the last backup of a key stays within the reach of the options', () => {
  const kept = (text: string, retention: Retention, ...keyIds: (string | undefined)[]) => {
    const backups = described(text).map((it, index) => ({ ...it, keyId: keyIds[index] }))
    const { keeps } = choosePrune(factsOf(backups, retention, 100 * dayMs))
    return keeps.flatMap((it) => (it.kind === 'last-of-key' ? it.id : [])).join('')
  }
  const day = '9.1 a, 9.2 a, 9.3 a, 9.4 a, 9.5 a'
  assert.equal(kept(day, { keepDaily: 1 }, undefined, 'old', 'old', 'new', undefined), 'CD')
  assert.equal(kept(day, { keepLast: 2 }, 'old', 'old', 'old', 'new', 'new'), '')
  assert.equal(kept('9.1 a, 9.2 a <A, 9.3 a <A', { keepDaily: 1 }, 'old', 'old', 'new'), 'B')
})

test('the assertion notices the removal of a backup that no later one replaces', () => {
  const facts = { ...factsOf(described('1 a, 2 a, 3 a'), {}, 0), namedIds: ['C'] }
  assert.throws(() => assertReplaced(new Set(['B', 'C']), facts), /removes backup B/)
})

/** A backup as it really was. */
interface Written extends Described {
  readonly trueTime: number
}

const isGood = (it: Written): boolean => it.worseThan?.length === 0
const isIntact = (it: Written): boolean => it.defect === null && ![...it.copies.values()].includes('doubtful')
const hasTrueDate = (it: Written): boolean => it.cutAt === it.trueTime
const isUsableCopy = (it: Written, topic: string): boolean => it.defect === null && (it.copies.get(topic) ?? 'doubtful') !== 'doubtful'

/** A cluster whose topics come and go, and a timer that writes its backups through faults. */
class History {
  readonly written: Written[] = []
  now = 0
  private readonly random: Prng
  private topics = ['t', 'u']
  private isLost = false

  constructor(random: Prng) {
    this.random = random
  }

  /** `faultRate` is the probability of each kind of fault. */
  backUp(pauseMs: number, faultRate: number): Written {
    const { random, written } = this
    const fault = (): boolean => random.chance(faultRate)
    this.now += pauseMs
    if (fault()) this.topics = [...this.topics.slice(1), `t${written.length}`]
    this.isLost = this.isLost ? random.chance(5 * faultRate) : fault()
    const lastGood = this.isLost ? written.findLast(isGood) : undefined
    const excluded = this.topics.filter(fault)
    const stateOf = (): CopyState => (fault() ? random.pick<CopyState>(['partial', 'doubtful']) : 'complete')
    const backup: Written = {
      id: String(written.length),
      clusterId: 'east',
      selection: null,
      trueTime: this.now,
      cutAt: random.chance(faultRate / 4) ? this.now + 9_000 * dayMs : this.now,
      sizeBytes: 1,
      worseThan: [lastGood ?? [], lastGood === undefined ? [] : written.slice(-1)].flat().map(({ id }) => ({ id, reason: '' })),
      defect: fault() ? 'unfinished' : null,
      copies: new Map(this.topics.filter((it) => !excluded.includes(it)).map((it) => [it, stateOf()])),
      excluded,
    }
    written.push(backup)
    return backup
  }

  /** The backups that an operator who passes these options expects to find, judged from all that were ever written. */
  expected({ keepLast = 1, keepDaily = 0, keepMonthly = 0, keepWithinMs = 0 }: Retention): Written[] {
    const { written, now } = this
    const restorable = written.filter((it) => isGood(it) && isIntact(it) && hasTrueDate(it))
    const lastOfEach = (dateLength: number, count: number): Written[] => {
      const periods = new Map(restorable.map((it) => [new Date(it.trueTime).toJSON().slice(0, dateLength), it]))
      return [...periods.values()].reverse().slice(0, count)
    }
    const longestMs = Math.max(keepWithinMs, keepDaily * dayMs, keepMonthly * 31 * dayMs)
    const lastComplete = new Map<string, Written>()
    for (const it of written)
      for (const [topic, state] of it.copies) if (state === 'complete' && it.defect === null) lastComplete.set(topic, it)
    // The topic can have been deleted just before the next backup.
    const deletedAt = (copy: Written): number => written.slice(Number(copy.id), Number(copy.id) + 2).findLast(hasTrueDate)?.trueTime ?? 0
    return [
      ...written.slice(-1),
      ...restorable.slice(-keepLast),
      ...lastOfEach('YYYY-MM-DD'.length, keepDaily),
      ...lastOfEach('YYYY-MM'.length, keepMonthly),
      ...written.filter((it) => isGood(it) && now - it.trueTime < keepWithinMs),
      ...[...lastComplete.values()].filter((it) => isGood(it) && now - deletedAt(it) < longestMs),
    ]
  }
}

function drawRetention(random: Prng): Retention {
  const maybe = (value: number) => (random.chance(0.4) ? value : undefined)
  const options = {
    keepDaily: maybe(random.between(1, 3)),
    keepMonthly: maybe(random.between(1, 2)),
    keepWithinMs: maybe(random.between(1, 5) * dayMs),
  }
  return random.chance(0.5) ? { keepLast: random.between(1, 3), ...options } : { ...options, keepDaily: random.between(1, 3) }
}

test('a prune after each backup keeps what its options promise, names each loss, and lets everything else expire', () => {
  const reasons = new Set<string>()
  for (let seed = 1; seed <= Number(process.env['ODRADEK_SEEDS'] ?? 100); seed += 1) {
    const random = new Prng(seed)
    const history = new History(random)
    const retention = drawRetention(random)
    let stored: Written[] = []
    const backUpAndPrune = (pauseMs: number, faultRate: number): void => {
      const before = [...stored, history.backUp(pauseMs, faultRate)]
      const facts = factsOf(before, retention, history.now)
      const { removed, keeps, lastCopies } = choosePrune(facts)
      stored = before.filter((it) => !removed.includes(it.id))
      for (const { kind } of keeps) reasons.add(kind)
      for (const it of history.expected(retention)) assert.ok(stored.includes(it), `seed ${seed} loses backup ${it.id}`)
      for (const { name } of facts.topics) {
        const [had, has] = [before, stored].map((backups) => backups.some((it) => isUsableCopy(it, name)))
        const isNamed = lastCopies.some((it) => it.name === name)
        if (had === true) assert.equal(isNamed, has === false, `seed ${seed}, topic ${name}`)
      }
    }
    for (let step = 0; step < 25; step += 1) backUpAndPrune(random.pick([1, 1, 7, 7, 24, 240]) * 3_600_000, 0.12)
    const faultsEndedAt = history.now
    for (let step = 0; step < 10; step += 1) backUpAndPrune(12 * dayMs, 0)
    const overdue = stored.filter((it) => it.trueTime <= faultsEndedAt && hasTrueDate(it))
    assert.deepEqual(overdue, [], `seed ${seed}`)
  }
  const expected = ['better-than-newest', 'dates-last-copy', 'last-copy', 'last-whole', 'not-counted', 'rare-timer', 'selected']
  assert.deepEqual([...reasons].sort(), expected)
})

test('contradictory headers and manifests trigger no assertion, and leave each series a backup', () => {
  const random = new Prng(1)
  const words = ['a', 'a?', 'a!', 'b', '-a', '-b', '<A', '<C', '<Z', 'west', 'unfinished', 'damaged', 'removed']
  for (let round = 0; round < 1_000; round += 1) {
    const line = () => [random.pick([-1e9, 0, 1, 50, 99, 100, 101, 1e9]), ...words.filter(() => random.chance(0.2))].join(' ')
    const backups = described(Array.from({ length: random.between(1, 6) }, line).join(', '))
    const facts = factsOf(backups, drawRetention(random), 100 * dayMs)
    const unknown = { name: 'c', topicId: 'c', clusterId: 'east', copies: { ids: () => ['Z'] } }
    const { kept, lastCopies } = choosePrune({ ...facts, topics: [...facts.topics, unknown] })
    for (const { clusterId } of backups) assert.ok(backups.some((it) => it.clusterId === clusterId && kept.includes(it.id)))
    assert.ok(lastCopies.every((it) => it.name !== 'c'))
  }
})
