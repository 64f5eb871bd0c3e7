// @needs own-process
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { SystemDisk } from './disk.ts'

test('blocks are counted in frsize, which is far below bsize on a Docker Desktop bind mount', (t) => {
  t.mock.method(fs, 'statfsSync', () => ({ bsize: 1024 * 1024, frsize: 4096, blocks: 1_000_000, bavail: 250_000 }))
  syncBuiltinESMExports()
  assert.deepEqual(new SystemDisk().space('/data'), { free: 250_000 * 4096, total: 1_000_000 * 4096 })
})
