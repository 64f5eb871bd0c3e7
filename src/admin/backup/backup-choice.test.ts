import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { assertSafeBackup, type BackupChoice, type BackupFacts, chooseBackup, type ListedBackup } from './backup-choice.ts'
import { newBackupId } from './keys.ts'
import type { Loss } from './manifest.ts'
import type { UnreadableBackup } from './summaries.ts'

const dayMs = 24 * 3_600_000
const idOf = (day: number): string => newBackupId(day * dayMs, 0)
const unreadableOf = (day: number): UnreadableBackup => ({ id: idOf(day), code: 'CORRUPT_MESSAGE', message: '' })

function backup(day: number, changes: Partial<ListedBackup> = {}): ListedBackup {
  return { id: idOf(day), clusterId: 'east', selection: null, cutAt: day * dayMs, sizeBytes: 1, ...changes }
}

function worse(day: number, thanDay: number, loss: Partial<Loss> = {}, changes: Partial<ListedBackup> = {}): ListedBackup {
  return backup(day, { worseThan: [{ id: idOf(thanDay), reason: '', ...loss }], ...changes })
}

function choose(backups: readonly ListedBackup[], changes: Partial<BackupFacts> = {}): BackupChoice {
  return chooseBackup({ backups, unreadable: [], interruptedIds: [], at: undefined, now: 100 * dayMs, ...changes })
}

/** The id of the backup that is restored, or the kind of the refusal. */
function outcomeOf(choice: BackupChoice): string {
  if (choice.kind === 'newest') return choice.newest.id
  if (choice.kind === 'last-good') return choice.good.id
  return choice.kind === 'interrupted' ? choice.id : choice.kind
}

test('--at passes over a backup that is dated before its predecessor in the same series', () => {
  const at = 4 * dayMs
  const behind = (clusterId: string) => backup(6, { cutAt: 2 * dayMs, clusterId })
  assert.equal(outcomeOf(choose([backup(1), backup(5), behind('east')], { at })), idOf(1))
  assert.equal(outcomeOf(choose([backup(1), backup(5), behind('east')], { at, now: 5 * dayMs })), idOf(1))
  assert.equal(outcomeOf(choose([backup(1), backup(5), behind('west')], { at })), idOf(6))
  assert.equal(outcomeOf(choose([backup(1), backup(5), behind('east')])), idOf(6))
  assert.equal(outcomeOf(choose([backup(2), behind('east')], { at })), idOf(6))
})

test('a date in the future hides no later backup from --at', () => {
  assert.equal(outcomeOf(choose([backup(1, { cutAt: 900 * dayMs }), backup(2)], { at: 3 * dayMs })), idOf(2))
})

test('a cluster that is rebuilt with an earlier id does not get the stale backup of that id', () => {
  const [west, newest] = [backup(2, { clusterId: 'west' }), worse(4, 1)]
  assert.deepEqual(choose([backup(1), west, worse(3, 1), newest]), { kind: 'ambiguous', newest, otherGood: west })
})

test('a good backup of other topics, or of an empty cluster, is no reason to ask', () => {
  assert.equal(outcomeOf(choose([backup(1), backup(2, { selection: ['a'] }), worse(3, 1)])), idOf(1))
  assert.equal(outcomeOf(choose([backup(1), backup(2, { clusterId: 'west', sizeBytes: 0 }), worse(3, 1)])), idOf(1))
})

test('a cluster that may only share the location is a reason to ask', () => {
  assert.equal(outcomeOf(choose([backup(1), worse(2, 1, { isUnrelated: true }, { clusterId: 'west' })])), 'ambiguous')
})

test('an older good backup of the series takes the place of a pruned one', () => {
  assert.equal(outcomeOf(choose([backup(1), worse(3, 2)])), idOf(1))
})

test('an interrupted restore continues, also from a worse backup, unless --at selects another', () => {
  const backups = [backup(1), backup(2)]
  assert.equal(outcomeOf(choose(backups, { interruptedIds: [idOf(2), idOf(1)] })), idOf(1))
  assert.equal(choose(backups, { interruptedIds: [idOf(2)] }).kind, 'newest')
  assert.equal(outcomeOf(choose(backups, { interruptedIds: [idOf(1)], at: 2 * dayMs })), idOf(2))
  assert.equal(outcomeOf(choose([backup(1), worse(2, 1)], { interruptedIds: [idOf(2)] })), idOf(2))
})

test('the assertion notices a worse or a later backup', () => {
  assert.throws(() => assertSafeBackup({ kind: 'newest', newest: worse(2, 1) }), /is worse/)
  assert.throws(() => assertSafeBackup({ kind: 'last-good', good: backup(2), newest: worse(1, 2) }, dayMs), /too late/)
})

/** One backup a day. After a disaster, the cluster is rebuilt, perhaps with a new id, and is empty or in use until it is restored. */
function history(random: Prng) {
  const days: { listed: ListedBackup; isHealthy: boolean; isInUse: boolean }[] = []
  let clusterId = 'c'
  let lostOn: number | null = null
  for (let day = 1, end = random.between(1, 14); day <= end; day += 1) {
    if (lostOn !== null && random.chance(0.1)) lostOn = null
    else if (lostOn === null && day > 1 && random.chance(0.3)) {
      lostOn = day
      if (random.chance(0.5)) clusterId = `c${day}`
    }
    if (lostOn === null) {
      days.push({ listed: backup(day, { clusterId }), isHealthy: true, isInUse: true })
      continue
    }
    const sizeBytes = random.below(2)
    const listed = worse(day, lostOn - 1, day === lostOn ? {} : { lastedMs: (day - lostOn) * dayMs }, { clusterId, sizeBytes })
    days.push({ listed, isHealthy: false, isInUse: sizeBytes > 0 && day - lostOn > 7 })
  }
  return days
}

test('a restore takes the last state before a disaster, and asks only if it cannot know', () => {
  const kinds = new Set<string>()
  for (let seed = 1; seed <= 3_000; seed += 1) {
    const random = new Prng(seed)
    const days = history(random)
    const atDay = random.chance(0.5) ? random.below(15) : undefined
    const damagedDay = random.chance(0.3) ? random.between(1, days.length) : undefined
    const prunedDays = random.chance(0.2) ? random.below(days.length + 1) : 0
    const stored = days.slice(prunedDays)
    const isDamaged = (it: { listed: ListedBackup }): boolean => it.listed.id === idOf(damagedDay ?? 0)
    const choice = choose(
      stored.filter((it) => !isDamaged(it)).map((it) => it.listed),
      { at: atDay === undefined ? undefined : atDay * dayMs, unreadable: stored.some(isDamaged) ? [unreadableOf(damagedDay ?? 0)] : [] },
    )
    kinds.add(choice.kind)

    const allowed = stored.filter((it) => it.listed.cutAt <= (atDay ?? Infinity) * dayMs)
    const wanted = allowed.findLast((it) => it.isHealthy)
    const since = allowed.slice(wanted === undefined ? 0 : allowed.indexOf(wanted))
    const outcome = outcomeOf(choice)
    if (allowed.length === 0) assert.equal(outcome, 'none', `seed ${seed}`)
    else if (wanted === undefined || isDamaged(wanted)) assert.match(outcome, /ambiguous|unreadable/, `seed ${seed}`)
    else if (since.some(isDamaged)) assert.equal(outcome, 'unreadable', `seed ${seed}`)
    else assert.equal(outcome, since.slice(1).some((it) => it.isInUse) ? 'ambiguous' : wanted.listed.id, `seed ${seed}`)
  }
  assert.deepEqual([...kinds].sort(), ['ambiguous', 'last-good', 'newest', 'none', 'unreadable'])
})

test('contradictory headers trigger no assertion, and never lead to a worse or a later backup', () => {
  const random = new Prng(1)
  for (let round = 0; round < 3_000; round += 1) {
    const backups = Array.from({ length: random.below(6) }, (_, day) => {
      const changes = { cutAt: random.pick([-1, 0, 1, 2, 3, 900]) * dayMs, clusterId: random.pick(['east', 'west']) }
      return random.chance(0.5) ? backup(day, { ...changes, worseThan: [] }) : worse(day, random.below(7), {}, changes)
    })
    const at = random.chance(0.3) ? undefined : random.below(3) * dayMs
    const outcome = outcomeOf(choose(backups, { at }))
    const used = backups.find((it) => it.id === outcome)
    assert.ok(used === undefined || (used.worseThan?.length === 0 && used.cutAt <= (at ?? Infinity)))
  }
})
