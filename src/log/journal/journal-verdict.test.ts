// Builds every combination of the faults below on a disk, starts twice, and compares the segments with the acknowledged records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FixedClock } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { DirectoryProblem } from '../directory/directory-problem.ts'
import { segmentName } from '../segments/segment.ts'
import { corruptFileName, findJournal, journalFileName, visibleFileName } from './files.ts'
import { blockBytes, encodeHeader, GroupBuilder } from './format.ts'
import { assertPromise, type JournalFacts } from './journal-verdict.ts'
import { JournalMarker } from './markers.ts'
import { replayJournal } from './replay.ts'
import { needsReplay } from './version-guard.ts'

const salt = '0123456789abcdef'
const acknowledged = ['first', 'second']

const segmentStates = ['complete', 'lacks-records', 'moved-away'] as const
const journalStates = ['intact', 'only-visible-name', 'corrupt-group', 'garbage', 'deleted'] as const

interface Case {
  readonly version: 'J' | '1'
  readonly journal: (typeof journalStates)[number]
  readonly segments: readonly (typeof segmentStates)[number][]
  readonly hasEarlierDamage: boolean
}

function* allCases(): Generator<Case> {
  const pairs = segmentStates.flatMap((first) => segmentStates.map((second) => [first, second]))
  for (const version of ['J', '1'] as const)
    for (const journal of journalStates)
      for (const segments of pairs) for (const hasEarlierDamage of [false, true]) yield { version, journal, segments, hasEarlierDamage }
}

const segmentPath = (partition: number): string => `data/t-${partition}/${segmentName(0)}.log`

function diskOf({ version, journal, segments, hasEarlierDamage }: Case): MemoryDisk {
  const disk = new MemoryDisk()
  const groups = acknowledged.map((text, number) => {
    disk.makeDirectory(`data/t-${number}`)
    const file = disk.open(segmentPath(number), { create: true })
    file.write(0, [Buffer.from(text)])
    const group = new GroupBuilder()
    group.add(number, file, 0, text.length)
    if (segments[number] !== 'complete') file.truncate(0)
    new JournalMarker(disk, `data/t-${number}/${segmentName(0)}`, { nextId: () => ({ salt, number }), release: () => undefined })
    // The search for markers skips a directory that has no partition name, so a rename stands for a move.
    if (segments[number] === 'moved-away') disk.rename(`data/t-${number}`, `data/away${number}`)
    return group.take(salt, number * blockBytes)
  })
  if (journal === 'corrupt-group') groups[0]?.fill(0xff, 0, 4)
  const header = encodeHeader({ salt, capacityBytes: 2 * blockBytes, start: 0 })
  const content = journal === 'garbage' ? 'garbage' : Buffer.concat([header, header, ...groups])
  if (journal !== 'deleted') disk.replaceSmallSync(`data/${journal === 'only-visible-name' ? visibleFileName : journalFileName}`, content)
  disk.replaceSmallSync('data/meta.properties', `version=${version}\n`)
  if (hasEarlierDamage) disk.replaceSmallSync(`data/${corruptFileName}`, '')
  return disk
}

/** Resolves with what the operator sees: a refusal, damage, or the events of a start that calls the directory complete. */
async function start(disk: MemoryDisk): Promise<string> {
  const events = ['complete']
  const log = { write: (_level: string, event: string) => void events.push(event) }
  try {
    const { damage } = await replayJournal({ clock: new FixedClock(), disk, log }, 'data', () => false)
    if (damage === null) return events.join(' ')
    return damage.includes('at an earlier start') ? 'damaged earlier' : 'damaged'
  } catch (error) {
    if (!(error instanceof DirectoryProblem)) throw error
    return error.message.includes('is missing') ? 'refused as missing' : 'refused as unexpected'
  }
}

const isReadable = ({ journal }: Case): boolean => journal === 'intact' || journal === 'only-visible-name'
const presentSegments = (disk: MemoryDisk): number[] => [0, 1].filter((it) => disk.exists(segmentPath(it)))

function assertComplete(disk: MemoryDisk, about: string): void {
  for (const it of presentSegments(disk)) assert.equal(disk.readSmall(segmentPath(it)).toString(), acknowledged[it], about)
}

test('a directory that opens as complete has every acknowledged record, also in a partition that returns later', async () => {
  for (const it of allCases()) {
    // An edited version together with an unreadable journal leaves no evidence.
    if (it.version === '1' && !isReadable(it)) continue
    const about = JSON.stringify(it)
    const disk = diskOf(it)
    if (!(await start(disk)).startsWith('complete')) continue
    assertComplete(disk, about)
    for (const number of [0, 1]) if (disk.exists(`data/away${number}`)) disk.rename(`data/away${number}`, `data/t-${number}`)
    assert.match(await start(disk), /^complete/, about)
    assertComplete(disk, about)
  }
})

test('a refusal or damage keeps the journal and the version, and repeats at the next start', async () => {
  for (const it of allCases()) {
    const about = JSON.stringify(it)
    const disk = diskOf(it)
    const outcome = await start(disk)
    if (it.hasEarlierDamage) assert.doesNotMatch(outcome, /^complete|missing/, about)
    if (outcome.startsWith('complete')) continue
    assert.equal(findJournal(disk, 'data') !== undefined, it.journal !== 'deleted', about)
    assert.equal(needsReplay(disk, 'data'), it.version === 'J', about)
    assert.equal(await start(disk), outcome, about)
  }
})

test('a directory opens as complete after a mere power loss, and no longer depends on a journal', async () => {
  for (const it of allCases()) {
    const isExplained = it.version === 'J' ? isReadable(it) : !it.segments.includes('lacks-records')
    if (it.hasEarlierDamage || !isExplained) continue
    const disk = diskOf(it)
    assert.match(await start(disk), /^complete/, JSON.stringify(it))
    assert.deepEqual([findJournal(disk, 'data'), needsReplay(disk, 'data')], [undefined, false])
  }
})

test('each situation has its own outcome', async () => {
  const usual: Case = { version: 'J', journal: 'intact', segments: ['complete', 'lacks-records'], hasEarlierDamage: false }
  const outcomes: readonly (readonly [Partial<Case>, string])[] = [
    [{}, 'complete journal-replayed'],
    [{ version: '1', journal: 'deleted' }, 'complete'],
    [{ version: '1', segments: ['complete', 'complete'] }, 'complete journal-discarded'],
    [{ segments: ['complete', 'moved-away'] }, 'complete journal-replayed journal-set-aside'],
    [{ journal: 'deleted' }, 'refused as missing'],
    [{ version: '1' }, 'refused as unexpected'],
    [{ journal: 'corrupt-group' }, 'damaged'],
    [{ journal: 'deleted', hasEarlierDamage: true }, 'damaged earlier'],
  ]
  for (const [changes, outcome] of outcomes) assert.equal(await start(diskOf({ ...usual, ...changes })), outcome)
})

test('the assertion rejects a verdict that hides a loss or deletes a needed journal', () => {
  const replay = { damage: null, missingBytes: 1, absentSegments: 0 }
  const check = (changes: Partial<JournalFacts>) => () =>
    assertPromise({ isRequired: true, hasUnreportedDamage: false, replay, ...changes }, { kind: 'replayed' })
  assert.throws(check({ hasUnreportedDamage: true }), /before its damage was reported/)
  assert.throws(check({ replay: null }), /without its journal/)
  assert.throws(check({ replay: { ...replay, damage: 'a group is invalid' } }), /without all journaled records/)
  assert.throws(check({ isRequired: false }), /without all journaled records/)
  assert.throws(check({ replay: { ...replay, absentSegments: 1 } }), /may need it/)
})
