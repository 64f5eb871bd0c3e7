import assert from 'node:assert/strict'
import { appendFileSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { mutant, resultOf } from './fixture.test.ts'
import { createResultsFile, readResults } from './results.ts'

test('the results of all runs are read in order; a torn last line is ignored, and other damage is refused', (t) => {
  const parent = mkdtempSync(join(tmpdir(), 'odradek-results-'))
  t.after(() => rmSync(parent, { recursive: true }))
  const directory = join(parent, 'results')
  assert.deepEqual(readResults(directory), [])

  const at = (atMs: number) => resultOf(mutant('a\nb'), { atMs })
  const append = createResultsFile(directory, new Date(0))
  const path = join(directory, readdirSync(directory)[0] ?? '')
  append(at(1))
  createResultsFile(directory, new Date(0))(at(2))
  append(at(3))
  appendFileSync(path, '{"id":')
  assert.deepEqual(readResults(directory), [at(1), at(2), at(3)])

  appendFileSync(path, '\n')
  assert.throws(() => readResults(directory), { message: `${path}:3 is not a result of a long run. Repair or delete that line.` })
})
