import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { usageProblem } from '../../node/exit-codes.ts'
import { runCommand } from './run.ts'

test("an error keeps its own lines, and a line break in a user's text is escaped", async () => {
  const stderr = new PassThrough()
  const terminal = { stdin: new PassThrough(), stdout: new PassThrough(), stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
  const problem = usageProblem(['Invalid configuration:', '  log.dirs is a\nb'])
  assert.equal(await runCommand(terminal, { output: 'table', timeout: 1000 }, () => Promise.reject(problem)), 64)
  assert.equal(await text(stderr.end()), 'Invalid configuration:\n  log.dirs is a\\u000Ab\n')
})
