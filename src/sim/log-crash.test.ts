// @tier integration
// @needs only-cpu
import { test } from 'node:test'
import { simulateLogCrash } from './log-crash.ts'

const seeds = 300

test('after a crash at any point, the recovered log is a prefix of the appended batches and includes all flushed ones', async () => {
  for (let seed = 1; seed <= seeds; seed++) {
    await simulateLogCrash(seed).catch((error: unknown) => {
      throw new Error(`seed ${seed}: ${String(error)}`, { cause: error })
    })
  }
})
