// @needs own-process
import assert from 'node:assert/strict'
import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { test } from 'node:test'
import { DiskSpace, type FileSystemStats, systemSpaceSource } from './disk-space.ts'
import { skipOutsideLinux } from './platform-fixture.test.ts'

const dockerDesktop = { type: 0x65735546, bsize: 1024 * 1024, blocks: 1_000_000, bavail: 250_000 }
const trueSpace = { free: 250_000 * 4096, total: 1_000_000 * 4096 }

function dfOutput(totalKiB: number): string {
  return `Filesystem 1024-blocks Used Available Capacity Mounted on\nshare 2 ${totalKiB} 3000000 1000000 75% /data 1\n`
}

function measured(stats: FileSystemStats, outputs: readonly string[], platform: NodeJS.Platform = 'linux') {
  const events: string[] = []
  let dfCalls = 0
  const source = { platform, statfs: () => stats, df: () => outputs[dfCalls++] ?? '' }
  const space = new DiskSpace({ write: (_level, event) => void events.push(event) }, source)
  const last = Array.from({ length: 5 }, () => space.measure('/data')).at(-1)
  return { ...last, dfCalls, events }
}

test('blocks are counted in frsize where Node reports it', () => {
  assert.deepEqual(measured({ ...dockerDesktop, frsize: 4096 }, []), { ...trueSpace, dfCalls: 0, events: [] })
})

test('without frsize the block size is derived from one successful run of df', () => {
  assert.deepEqual(measured(dockerDesktop, [dfOutput(4_000_000)]), { ...trueSpace, dfCalls: 1, events: [] })
  assert.deepEqual(measured(dockerDesktop, ['', dfOutput(4_000_900)]), { ...trueSpace, dfCalls: 2, events: [] })
  assert.equal(measured({ ...dockerDesktop, bsize: 4096 }, [dfOutput(500_000)]).total, 1_000_000 * 512)
})

test('a file system that counts in large blocks keeps its size', () => {
  assert.equal(measured({ ...dockerDesktop, type: 0x6969 }, [dfOutput(1_024_000_000)]).total, 1_000_000 * 1024 * 1024)
})

test('df is not run for an ordinary file system, or outside Linux', () => {
  assert.deepEqual(measured({ ...dockerDesktop, type: 0xef53, bsize: 4096 }, []), { ...trueSpace, dfCalls: 0, events: [] })
  assert.equal(measured(dockerDesktop, [], 'darwin').dfCalls, 0)
})

test('without df the transfer size is assumed, with one warning', () => {
  const { total, dfCalls, events } = measured(dockerDesktop, [])
  assert.deepEqual([total, dfCalls, events], [trueSpace.total * 256, 3, ['disk-block-size-unknown']])
})

test("the output of the system's df corrects an overstated block size", skipOutsideLinux('df is used only on Linux'), () => {
  const { type, bsize, blocks, bavail } = statfsSync(tmpdir())
  const total = (factor: number): number =>
    new DiskSpace({ write() {} }, { ...systemSpaceSource, statfs: () => ({ type, bsize: bsize * factor, blocks, bavail }) }).measure(
      tmpdir(),
    ).total
  assert.equal(total(256), total(1))
})
