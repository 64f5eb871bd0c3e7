// @needs own-process
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { diskActivity } from './disk-activity.ts'
import { SystemDisk } from './disk.ts'

async function useEverything(disk: SystemDisk, directory: string): Promise<void> {
  const [path, other] = [join(directory, 'file'), join(directory, 'other')]
  disk.makeDirectory(directory)
  disk.lock(join(directory, '.lock')).release()
  const file = disk.open(path, { create: true })
  file.write(0, [Buffer.from('some')])
  file.read(0, Buffer.alloc(4))
  file.truncate(0)
  file.syncNow()
  file.close()
  await disk.replaceSmall(path, 'later')
  disk.replaceSmallSync(path, 'now')
  disk.readSmall(path)
  disk.sizeOf(path)
  disk.rename(path, other)
  disk.remove(other)
  disk.list(directory)
  disk.space(directory)
  await disk.discardTree(directory)
  disk.removeTree(directory)
}

test('every blocking disk call is visible to other threads, including those within asynchronous operations', async (t) => {
  const directory = fs.mkdtempSync(join(tmpdir(), 'odradek-activity-'))
  const [seen, unseen] = [new Set<string>(), new Set<string>()]
  const blocking = Object.entries(fs).filter(([name]) => name.endsWith('Sync'))
  t.after(() => {
    Object.assign(fs, Object.fromEntries(blocking))
    syncBuiltinESMExports()
  })
  for (const [name, call] of blocking) {
    if (typeof call !== 'function') continue
    Reflect.set(fs, name, (...given: unknown[]): unknown => {
      const calls = Atomics.load(diskActivity.calls, 0) > 0 ? seen : unseen
      calls.add(name)
      return Reflect.apply(call, fs, given)
    })
  }
  syncBuiltinESMExports()

  await useEverything(new SystemDisk(), directory)
  assert.deepEqual([...unseen], [])
  assert.ok(seen.has('renameSync') && seen.has('writevSync'))
  assert.equal(Atomics.load(diskActivity.calls, 0), 0)
})
