import assert from 'node:assert/strict'
import { test } from 'node:test'
import { messageMatches } from '../../scripts/lib/message-matches.mjs'

test('tidy finds each way to decide by a message, except in tests and in the listed files', () => {
  for (const code of [
    "error.message.includes('certificate')",
    'errorMessage?.includes(key)',
    "(it.errorMessage ?? '').startsWith('Unknown')",
    'error.message\n  .toLowerCase()\n  .match(pattern)',
    '/renew/i.test(error.message)',
    'pattern.exec(messageOf(failure))',
    "String(error).endsWith('x')",
    "error.message === 'not found'",
    'switch (error.message) {',
    "end.problem?.startsWith('leader epoch')",
    'it.test(omission)',
  ]) {
    for (const path of ['src/admin/a.ts', 'console/a.tsx']) assert.deepEqual(messageMatches(path, `\n${code}`), [2], code)
    for (const path of ['src/admin/a.test.ts', 'src/network/client/refusals.ts']) assert.deepEqual(messageMatches(path, code), [], code)
  }
})

test('tidy allows codes, and the formatting of a message', () => {
  for (const code of [
    "error.message.replace(period, '')",
    "message.endsWith('.')",
    "error.message === ''",
    'a.message === b.message',
    'pattern.test(error.code) ? error.message : null',
    "mirror.problem.startsWith('source-topic-')",
    'messages.includes(it)',
  ])
    assert.deepEqual(messageMatches('src/admin/a.ts', code), [], code)
})
