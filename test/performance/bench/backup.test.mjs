// @tier integration, full
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { root, without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

test('the backup benchmark prints its figures', { skip: runsAllVariants && without('java') }, async () => {
  const args = [join(root, 'bench', 'backup.mjs'), '--megabytes', '5', '--consumers', runsAllVariants ? 'java,odradek' : 'odradek']
  const { stdout } = await promisify(execFile)(process.execPath, args)
  assert.match(stdout, /^create +\d+ MB\/s, peak RSS \d+ MiB; .*[\d.]+ of odradek, [\d.]+ of disk$/m)
  assert.match(stdout, /^restore +\d+ MB\/s, peak RSS \d+ MiB$/m)
})
