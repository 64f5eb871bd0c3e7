import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hiddenFileErrors } from '../../scripts/lib/hidden-file-errors.mjs'

const linesOf = (code, path = 'src/cli/a.ts') => hiddenFileErrors(path, code).map((it) => it.line)

test('the check finds each call that hides an error', () => {
  for (const code of [
    'paths.filter(existsSync)',
    'statSync(path, { throwIfNoEntry: false })',
    'fs.rmSync(path, { force: true })',
    "import { open, rm } from 'node:fs/promises'",
    'mkdirSync(dirname(join(a, b)), {\n  mode,\n  recursive: true,\n})',
    'await mkdir(path, { recursive: true })',
  ])
    assert.deepEqual(linesOf(`\n${code}`), [2], code)
})

test('the check allows other calls, and tests', () => {
  assert.deepEqual(linesOf("import { rmdir } from 'node:fs/promises'\nmkdirSync(path)\nreaddirSync(path, { recursive: true })"), [])
  assert.deepEqual(linesOf('existsSync(path)', 'src/cli/a.test.ts'), [])
})
