import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changedLines, touchesLines } from './changed-lines.ts'

test('a hunk gives its lines in the new file', () => {
  const diff = ['--- a/a.ts', '+++ b/a.ts', '@@ -3 +3 @@ function a() {', '-a', '+@@ -1 +1 @@', '@@ -7,0 +8,2 @@', '+b', '+c'].join('\n')
  assert.deepEqual(changedLines(diff), [
    { first: 3, last: 3 },
    { first: 8, last: 9 },
  ])
  assert.deepEqual(changedLines(''), [])
})

test('a deletion changes the lines before and after it', () => {
  assert.deepEqual(changedLines('@@ -5,2 +4,0 @@\n-a\n-b'), [{ first: 4, last: 5 }])
})

test('a mutant is selected if any of its lines changed', () => {
  const location = { start: { line: 3, column: 2 }, end: { line: 5, column: 1 } }
  const mutant = { id: '0', mutatorName: 'BlockStatement', location, replacement: '{}' }
  const selecting = [3, 4, 5, 6, 7].filter((line) => touchesLines(mutant, [{ first: line, last: line }]))
  assert.deepEqual(selecting, [4, 5, 6])
})
