import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FixedClock, silentLog } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { replayJournal } from './replay.ts'
import { journalFileName } from './files.ts'

void test('a journal that is deleted without a replay is reported once', async () => {
  const disk = new MemoryDisk()
  disk.makeDirectory('data')
  disk.replaceSmallSync('data/meta.properties', 'version=1\n')
  disk.replaceSmallSync(`data/${journalFileName}`, 'entries')
  const events: string[] = []
  const log = { ...silentLog, write: (level: string, event: string) => void events.push(`${level} ${event}`) }
  for (let start = 0; start < 2; start++) await replayJournal({ clock: new FixedClock(), disk, log }, 'data', () => false)
  assert.deepEqual(events, ['warn journal-discarded'])
})
