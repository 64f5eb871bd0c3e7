import assert from 'node:assert/strict'
import { test } from 'node:test'
import { invalidDisableComments } from './disable-comments.ts'

test('a comment for the next line with a reason is valid', () => {
  const source = ['  // Stryker disable next-line EqualityOperator, ArithmeticOperator: only breaks a tie', 'const a = b < c'].join('\n')
  assert.deepEqual(invalidDisableComments(source), [])
})

test('a comment without a reason, or for more than a line, is invalid', () => {
  const lines = [
    '// Stryker disable next-line EqualityOperator',
    '// Stryker disable next-line EqualityOperator:  ',
    '//Stryker disable next-line all',
    '/* Stryker disable next-line all: */',
    '// Stryker disable all: the rest of the file',
  ]
  assert.deepEqual(invalidDisableComments(lines.join('\n')), [1, 2, 3, 4, 5])
})
