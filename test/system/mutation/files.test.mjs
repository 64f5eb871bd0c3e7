// The list of files that `npm run mutate` mutates.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { testsByFile } from '../../../scripts/lib/mutation/files.mjs'
import { root } from '../../../scripts/lib/paths.mjs'

test('every listed file has tests, and all paths exist', () => {
  for (const [file, tests] of Object.entries(testsByFile)) {
    assert.ok(tests.length > 0, `${file} has no tests in scripts/lib/mutation/files.mjs`)
    for (const path of [file, ...tests])
      assert.ok(existsSync(join(root, path)), `${path} is missing: update scripts/lib/mutation/files.mjs`)
  }
})
