// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { escapeMessage, textLine } from './log-lines.ts'

test("a client's text cannot start a log line or control the terminal", () => {
  for (const level of ['info', 'error'] as const)
    for (const text of ['\n', '\n   ', '\r\n', '\u0085', '\u2028', '\u001b[2K', '\u202e'])
      assert.match(textLine('2026-01-31T12:00:00.123Z', level, 'event', `topic x${text}[2026-01-01 00:00:00.000] INFO`), /^[ -~]+$/)
})

test('only an error keeps the lines of a stack trace', () => {
  const stack = 'Error: failed\n    at main (main.js:1:1)'
  assert.equal(escapeMessage('error', stack), stack)
  assert.equal(escapeMessage('info', stack), 'Error: failed\\u000A    at main (main.js:1:1)')
})
