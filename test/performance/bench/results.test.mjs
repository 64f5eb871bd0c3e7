// @tier integration
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { isMeasured, median, readResults, resume, summaryOf, withMeasured, writeResults } from '../../../bench/results.mjs'

const directory = mkdtempSync(join(tmpdir(), 'odradek-results-'))
after(() => rmSync(directory, { recursive: true }))

const fresh = {
  began: '2026-01-01T00:00:00.000Z',
  quick: true,
  rounds: 2,
  loadBefore: 0,
  machine: { processor: 'p', processors: 2, memoryGiB: 24, system: 'Linux' },
  versions: { odradek: '1', kafka: '2', node: '3', java: '4' },
}

/** @param {number | null} value @param {number} [round] @returns {import('../../../bench/results.mjs').Measured} */
const measured = (value, round = 1) => ({ name: 'raw-16k', system: 'kafka', round, value, seconds: 1, strangers: 0, details: {} })

test('a resumed run keeps successful measurements and repeats failed ones', () => {
  const file = join(directory, 'resumed.json')
  const first = withMeasured(resume(file, fresh), measured(5))
  writeResults(file, withMeasured(first, measured(null, 2)))
  const again = resume(file, { ...fresh, rounds: 3 })
  assert.equal(again.rounds, 3)
  assert.ok(isMeasured(again, 'raw-16k', 'kafka', 1))
  assert.ok(!isMeasured(again, 'raw-16k', 'kafka', 2))
  assert.ok(!isMeasured(again, 'raw-16k', 'odradek', 1))
})

test('a new build measures a case again and replaces all of its earlier rounds', () => {
  const file = join(directory, 'builds.json')
  const of = (/** @type {string} */ build, /** @type {number} */ round, name = 'raw-16k') => ({ ...measured(5, round), build, name })
  writeResults(file, [of('1', 1), of('1', 2), of('1', 1, 'idle')].reduce(withMeasured, resume(file, fresh)))
  const later = resume(file, { ...fresh, versions: { ...fresh.versions, odradek: '1.1' } })
  assert.ok(!isMeasured(later, 'raw-16k', 'kafka', 1))
  assert.deepEqual(
    withMeasured(later, of('1.1', 1)).measured.map(({ name, build, round }) => `${name} ${build} ${round}`),
    ['idle 1 1', 'raw-16k 1.1 1'],
  )
})

test('results from different machines, Kafka versions or kinds of run are not mixed', () => {
  const file = join(directory, 'other.json')
  writeResults(file, resume(file, fresh))
  assert.throws(() => resume(file, { ...fresh, quick: false }), /from a different run/)
  assert.throws(() => resume(file, { ...fresh, versions: { ...fresh.versions, kafka: '2.1' } }), /from a different run/)
  assert.throws(() => resume(file, { ...fresh, machine: { ...fresh.machine, processors: 4 } }), /from a different run/)
})

test('a file that holds no results is rejected', () => {
  assert.throws(() => readResults(fileURLToPath(new URL('../../../package.json', import.meta.url))), /not a results file/)
})

test('a later result replaces a failure', () => {
  const results = withMeasured(withMeasured(resume(join(directory, 'none.json'), fresh), measured(null)), measured(7))
  assert.equal(results.measured.length, 1)
  assert.deepEqual(summaryOf(results, 'raw-16k', 'kafka'), { median: 7, min: 7, max: 7, rounds: 1 })
})

test('the median of an even count is the mean of the two middle values', () => {
  assert.equal(median([4, 1, 3]), 3)
  assert.equal(median([4, 1, 3, 2]), 2.5)
})

test('a case without a successful round has no summary', () => {
  assert.equal(summaryOf(withMeasured(resume(join(directory, 'none.json'), fresh), measured(null)), 'raw-16k', 'kafka'), null)
})
