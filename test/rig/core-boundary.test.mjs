import assert from 'node:assert/strict'
import { test } from 'node:test'
import { boundaryProblems } from '../../scripts/lib/core-boundary.mjs'

function problemsOf(imports, tolerated = {}) {
  return boundaryProblems(new Map(Object.entries(imports)), tolerated).map(({ file, problem }) => `${file}: ${problem}`)
}

test('a new import of a feature in the core is refused, also in a file that has a tolerated one', () => {
  const imports = { 'log/a.ts': ['base/units.ts', 'metadata/mirrors.ts', 'log/remote/remote-log.ts'] }
  const problems = problemsOf(imports, { 'log/a.ts': ['metadata/mirrors.ts'] })
  assert.equal(problems.length, 1)
  assert.match(problems[0], /^log\/a\.ts: .* may not import log\/remote\/remote-log\.ts \(tiered storage\)/)
})

test('features, and code outside the core, may import features', () => {
  assert.deepEqual(problemsOf({ 'log/remote/a.ts': ['metadata/mirrors.ts'], 'admin/a.ts': ['metadata/mirrors.ts'] }), [])
})

test('a tolerated import that is gone must leave the list', () => {
  assert.match(problemsOf({ 'log/a.ts': [] }, { 'log/a.ts': ['metadata/mirrors.ts'] }).join(), /remove that entry/)
})
