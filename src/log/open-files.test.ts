import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryDisk } from '../sim/memory-disk.ts'
import { OpenFiles } from './open-files.ts'

test('a file is closed after a whole interval without use, unless it is kept or pinned', async () => {
  const disk = new MemoryDisk()
  const files = new OpenFiles(disk, 100)
  for (const path of ['idle', 'busy', 'kept', 'pinned']) files.use(path, true).write(0, [Buffer.from(path)])
  const kept = new Set(['kept'])
  await files.pinned('pinned', async (file) => {
    files.closeIdle(kept)
    assert.equal(disk.openFiles, 4)
    files.use('busy')
    files.closeIdle(kept)
    assert.equal(disk.openFiles, 3)
    assert.equal(await file.readAsync(0, Buffer.alloc(6)), 6)
  })
  files.closeIdle(kept)
  assert.equal(disk.openFiles, 1)
  assert.equal(files.use('idle').size(), 4)
})

test('at the limit, the least recently used file that is not pinned is closed', async () => {
  const files = new OpenFiles(new MemoryDisk(), 3)
  files.use('pinned', true)
  await files.pinned('pinned', async () => {
    const [busy, idle] = [files.use('busy', true), files.use('idle', true)]
    files.use('busy')
    files.use('new', true)
    assert.equal(files.use('busy'), busy)
    assert.notEqual(files.use('idle'), idle)
  })
})
