// These tests load no log, because the loader would repair some wrong writes of a replay and so hide them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FixedClock, silentLog } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { segmentName } from '../segments/segment.ts'
import { blockBytes, encodeHeader, GroupBuilder } from './format.ts'
import { MarkedLogs } from './marked-logs.ts'
import { JournalMarker, originName } from './markers.ts'
import { JournalRecovery } from './recovery.ts'
import { acceptJournalLoss, replayJournal } from './replay.ts'
import { journalFileName } from './files.ts'
import { clearReplay } from './version-guard.ts'

const id = { salt: '0123456789abcdef', number: 1 }
const journalWith = (next: typeof id) => ({ nextId: () => next, release: () => undefined })
const stem = `data/t-0/${segmentName(0)}`

const portsOf = (disk: MemoryDisk) => ({ clock: new FixedClock(), disk, log: silentLog })
const replay = (disk: MemoryDisk) => replayJournal(portsOf(disk), 'data', () => false)
const addMarker = (disk: MemoryDisk, at = stem) => new JournalMarker(disk, at, journalWith(id))

/** An empty segment without a marker, and a journal with one entry for it: `abcdef` at `position`. */
function crashedDisk(position = 0): MemoryDisk {
  const disk = new MemoryDisk()
  disk.makeDirectory('data/t-0')
  disk.replaceSmallSync('data/meta.properties', 'version=J\n')
  const segment = disk.open(`${stem}.log`, { create: true })
  segment.write(position, [Buffer.from('abcdef')])
  const group = new GroupBuilder()
  group.add(id.number, segment, position, segment.size() - position)
  segment.truncate(0)
  const header = encodeHeader({ salt: id.salt, capacityBytes: blockBytes, start: 0 })
  disk.replaceSmallSync(`data/${journalFileName}`, Buffer.concat([header, header, group.take(id.salt, 0)]))
  disk.reboot()
  return disk
}

/** Collects the later changes, such as `sync data`. */
function watch(disk: MemoryDisk): string[] {
  const changes: string[] = []
  disk.onChange = (action, path) => void changes.push(`${action} ${path}`)
  return changes
}

function assertInOrder(changes: readonly string[], ...expected: readonly string[]): void {
  let at = -1
  for (const change of expected) {
    at = changes.indexOf(change, at + 1)
    assert.ok(at >= 0, `${change} is missing or too early in ${changes.join(', ')}`)
  }
}

/** Returns the content of the segment after the replay. */
async function replayed(mark: (disk: MemoryDisk) => unknown, name = 't-0', disk = crashedDisk()): Promise<string> {
  mark(disk)
  disk.rename('data/t-0', `data/${name}`)
  const { damage } = await replay(disk)
  assert.equal(damage, null)
  return disk.readSmall(`data/${name}/${segmentName(0)}.log`).toString()
}

test('a replay writes exactly the part of an entry below the limit', async () => {
  assert.equal(await replayed((disk) => addMarker(disk).limitTo(4)), 'abcd')
})

test('a replay writes only to a segment with a marker of this journal', async () => {
  assert.equal(await replayed(addMarker), 'abcdef')
  assert.equal(await replayed((disk) => new JournalMarker(disk, stem, journalWith({ ...id, salt: 'fedcba9876543210' }))), '')
  assert.equal(await replayed(() => undefined), '')
})

test('a replay completes a deleted log, from which its topic can be restored', async () => {
  assert.equal(await replayed(addMarker, `t-0.${'a'.repeat(32)}-delete`), 'abcdef')
})

// After a kill, the change is only in the page cache. A power loss would bring the segment back without its journaled bytes.
for (const [change, apply] of Object.entries<(disk: MemoryDisk, marker: JournalMarker) => void>({
  'the removal of a segment and its marker': (disk, marker) => {
    disk.remove(`${stem}.log`)
    marker.remove()
  },
  'the removal of a segment': (disk) => disk.remove(`${stem}.log`),
  'the limit of a marker': (_disk, marker) => marker.limitTo(0),
})) {
  test(`a replay makes ${change} durable before it gives up the journal`, async () => {
    const disk = crashedDisk()
    apply(disk, addMarker(disk))
    const changes = watch(disk)
    await replay(disk)
    assertInOrder(changes, 'sync data/t-0', 'write data/meta.properties')
  })
}

test('a replay removes the markers only after the deletion of the journal is durable', async () => {
  const disk = crashedDisk()
  addMarker(disk)
  const changes = watch(disk)
  await replay(disk)
  assertInOrder(changes, `remove data/${journalFileName}`, 'sync data', `remove ${stem}.${id.salt}-1.journaled`)
})

test('a replay leaves no hole before an entry', async () => {
  assert.equal(await replayed(addMarker, 't-0', crashedDisk(3)), '')
})

test('a replay completes every copy of a partition', async () => {
  const disk = crashedDisk()
  const stems = [stem, `data/t-1/${segmentName(0)}`]
  disk.makeDirectory('data/t-1')
  for (const it of stems) {
    disk.replaceSmallSync(`${it}.log`, '')
    addMarker(disk, it)
  }
  await replay(disk)
  for (const it of stems) assert.equal(disk.readSmall(`${it}.log`).toString(), 'abcdef')
})

test("a log keeps its origin while it has another journal's marker", async () => {
  const disk = crashedDisk()
  const origin = `data/t-0/${originName('other')}`
  disk.replaceSmallSync(origin, '')
  new JournalMarker(disk, stem, journalWith({ ...id, salt: 'fedcba9876543210' }))
  await replayed(addMarker, 't-0', disk)
  assert.ok(disk.exists(origin))
})

test('a journal beside version=1 changes no segment, and an accepted loss counts as damage', async () => {
  const disk = crashedDisk()
  addMarker(disk)
  await clearReplay(disk, 'data')
  await assert.rejects(replay(disk), /has records that the segments lack/)
  assert.equal(disk.sizeOf(`${stem}.log`), 0)
  await acceptJournalLoss(disk, 'data')
  assert.match((await replay(disk)).damage ?? '', /damaged or missing/)
})

test('a damaged journal durably loses its name before any log is loaded', async () => {
  const disk = crashedDisk()
  disk.replaceSmallSync(`data/${journalFileName}`, 'damaged')
  const changes = watch(disk)
  await new JournalRecovery(portsOf(disk), 'data', () => false).replay(new MarkedLogs(disk, ['data']))
  assert.match(changes.slice(-2).join(), /^rename .*,sync data$/)
})

test('an unchanged version is fsynced, because it may be only in the page cache', async () => {
  const disk = crashedDisk()
  disk.open('data/meta.properties', { create: false }).write(0, [Buffer.from('version=1')])
  const changes = watch(disk)
  await clearReplay(disk, 'data')
  assert.deepEqual(changes, ['write data/meta.properties', 'sync data/meta.properties'])
})

for (const [directory, code, isSkipped] of [
  ['data/t-1', 'EIO', false],
  ['data/t-1', 'EACCES', false],
  [`data/t-1.${'a'.repeat(32)}-stray`, 'EACCES', true],
  ['other/t-1', 'EIO', true],
  ['other/t-1', 'EMFILE', false],
] as const) {
  test(`${code} from the listing of ${directory} ${isSkipped ? 'does not stop' : 'stops'} the search for markers`, () => {
    const disk = crashedDisk()
    addMarker(disk)
    for (const it of ['other', directory]) disk.makeDirectory(it)
    disk.descriptorFault = (path) => (path === directory ? code : null)
    const search = () => new MarkedLogs(disk, ['data', 'other']).markersOf(id.salt, 'data')
    if (isSkipped) assert.equal(search().length, 1)
    else assert.throws(search, { code })
  })
}
