// These tests load no log, because the loader would repair some wrong writes of a replay and so hide them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FixedClock, silentLog } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { segmentName } from '../segments/segment.ts'
import { blockBytes, encodeHeader, GroupBuilder } from './format.ts'
import { JournalMarker } from './markers.ts'
import { replayJournal } from './replay.ts'
import { journalFileName } from './files.ts'

const id = { salt: '0123456789abcdef', number: 1 }
const journalWith = (next: typeof id) => ({ nextId: () => next, release: () => undefined })
const stem = `data/t-0/${segmentName(0)}`

/** Returns the content of an empty segment after the replay of one entry, `abcdef`. */
async function replayed(mark: (disk: MemoryDisk) => unknown, name = 't-0'): Promise<string> {
  const disk = new MemoryDisk()
  disk.makeDirectory('data/t-0')
  disk.replaceSmallSync('data/meta.properties', 'version=J\n')
  const segment = disk.open(`${stem}.log`, { create: true })
  segment.write(0, [Buffer.from('abcdef')])
  const group = new GroupBuilder()
  group.add(id.number, segment, 0, segment.size())
  segment.truncate(0)
  const header = encodeHeader({ salt: id.salt, capacityBytes: blockBytes, start: 0 })
  disk.replaceSmallSync(`data/${journalFileName}`, Buffer.concat([header, header, group.take(id.salt, 0)]))
  mark(disk)
  disk.rename('data/t-0', `data/${name}`)
  const { damage } = await replayJournal({ clock: new FixedClock(), disk, log: silentLog }, 'data', () => false)
  assert.equal(damage, null)
  return disk.readSmall(`data/${name}/${segmentName(0)}.log`).toString()
}

test('a replay writes exactly the part of an entry below the limit', async () => {
  assert.equal(await replayed((disk) => new JournalMarker(disk, stem, journalWith(id)).limitTo(4)), 'abcd')
})

test('a replay writes only to a segment with a marker of this journal', async () => {
  assert.equal(await replayed((disk) => new JournalMarker(disk, stem, journalWith(id))), 'abcdef')
  assert.equal(await replayed((disk) => new JournalMarker(disk, stem, journalWith({ ...id, salt: 'fedcba9876543210' }))), '')
  assert.equal(await replayed(() => undefined), '')
})

test('a replay completes a deleted log, from which its topic can be restored', async () => {
  assert.equal(await replayed((disk) => new JournalMarker(disk, stem, journalWith(id)), `t-0.${'a'.repeat(32)}-delete`), 'abcdef')
})
