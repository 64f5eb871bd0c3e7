import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeSurvivor, describeTotals } from './report.ts'

const source = ['if (a < b) {', '  stop()', '} else go()'].join('\n')

test('a survivor is a diff of its line', () => {
  const location = { start: { line: 0, column: 4 }, end: { line: 0, column: 9 } }
  const mutant = { id: '0', mutatorName: 'EqualityOperator', location, replacement: 'a <= b' }
  assert.deepEqual(describeSurvivor('a.ts', source, mutant, 'survived').split('\n'), [
    'a.ts:1:5 EqualityOperator survived',
    '-if (a < b) {',
    '+if (a <= b) {',
  ])
})

test('a survivor can span lines, and is marked if it is uncovered', () => {
  const location = { start: { line: 0, column: 11 }, end: { line: 2, column: 1 } }
  const mutant = { id: '0', mutatorName: 'BlockStatement', location, replacement: '{}' }
  assert.deepEqual(describeSurvivor('a.ts', source, mutant, 'uncovered').split('\n'), [
    'a.ts:1:12 BlockStatement survived, because no test runs this code',
    '-if (a < b) {',
    '-  stop()',
    '-} else go()',
    '+if (a < b) {} else go()',
  ])
})

test('the diff keeps the precedence with which the mutant ran', () => {
  const location = { start: { line: 0, column: 0 }, end: { line: 0, column: 6 } }
  const mutant = { id: '0', mutatorName: 'LogicalOperator', location, replacement: 'a || b' }
  assert.equal(describeSurvivor('a.ts', 'a && b && c', mutant, 'survived').split('\n').at(-1), '+(a || b) && c')
})

test('uncovered mutants count as survivors', () => {
  assert.equal(describeTotals(['killed', 'survived', 'uncovered'], 0), '3 mutants, 1 killed, 2 survived (1 uncovered)')
  assert.equal(describeTotals(['killed'], 2), '1 mutant, 1 killed, 0 survived (0 uncovered), 2 more disabled by comments')
})
