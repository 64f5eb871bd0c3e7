import assert from 'node:assert/strict'
import { chownSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { foreignOwnerOf, restoreOwner } from './directory-owners.ts'

test("root's new files get the owner of the directory, and the targets of links do not", (t) => {
  const root = mkdtempSync(join(tmpdir(), 'odradek-owners-'))
  t.after(() => rmSync(root, { recursive: true }))
  const [home, outside] = [join(root, 'home'), join(root, 'outside')]
  const data = join(home, 'a/data')
  mkdirSync(home)
  assert.equal(foreignOwnerOf(data), null)
  // Only root can give a directory away.
  if (process.geteuid?.() !== 0) return
  chownSync(home, 1234, 1235)
  const owner = foreignOwnerOf(data)
  assert.deepEqual(owner, { path: join(home, 'a'), uid: 1234, gid: 1235 })
  mkdirSync(data, { recursive: true })
  for (const file of [join(data, 'meta.properties'), outside]) writeFileSync(file, '')
  symlinkSync(outside, join(data, 'link'))
  restoreOwner(owner)
  assert.deepEqual(
    [owner.path, data, join(data, 'meta.properties'), outside].map((it) => statSync(it).uid),
    [1234, 1234, 1234, 0],
  )
})
