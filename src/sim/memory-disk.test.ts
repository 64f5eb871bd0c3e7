import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { MemoryDisk } from './memory-disk.ts'
import { sectorBytes } from './memory-file.ts'

/** One sector for each letter. */
const sectors = (letters: string): Buffer[] => letters.split('').map((letter) => Buffer.alloc(sectorBytes, letter))

function diskWith(letters: string) {
  const disk = new MemoryDisk()
  disk.replaceSmallSync('/file', Buffer.concat(sectors(letters)))
  const file = disk.open('/file', { create: false })
  const failSync = (): void => {
    disk.fault = () => 'EIO'
    assert.throws(() => file.syncNow(), { code: 'EIO' })
    disk.fault = () => null
  }
  const expect = (expected: string): void => assert.deepEqual(disk.readSmall('/file'), Buffer.concat(sectors(expected)))
  return { disk, file, failSync, expect }
}

for (const end of ['crash', 'reboot'] as const) {
  test(`sectors whose fsync failed stay readable, and revert at a ${end} unless they were written again`, () => {
    const { disk, file, failSync, expect } = diskWith('a')
    file.write(0, sectors('bcd'))
    failSync()
    disk.kill()
    const reopened = disk.open('/file', { create: false })
    reopened.write(2 * sectorBytes, sectors('de'))
    reopened.syncNow()
    expect('bcde')
    disk[end](new Prng(1))
    expect('a\0de')
  })
}

test('a failed fsync does not undo an earlier one that is still running', async () => {
  const { disk, file, failSync, expect } = diskWith('a')
  disk.syncsLate = true
  file.write(0, sectors('b'))
  const earlier = file.sync()
  file.write(0, sectors('c'))
  failSync()
  await earlier
  disk.reboot()
  expect('b')
})
