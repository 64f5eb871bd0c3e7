// @tier integration
// @seconds 12
// How a running handler of odradek/client affects its process. node:test has async hooks and listeners, so each case needs its own process.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { startCluster } from 'odradek/testing'

let cluster

before(async () => {
  cluster = await startCluster({ config: { 'num.partitions': 1 } })
})
after(() => cluster?.stop())

/** Resolves with the application's steps, if it exits by itself with code 0. */
async function run(kind, scenario) {
  const options = JSON.stringify({ bootstrapServers: cluster.bootstrapServers })
  const words = [join(import.meta.dirname, 'application.mjs'), options, kind, scenario]
  return JSON.parse((await promisify(execFile)(process.execPath, words, { timeout: 30_000, killSignal: 'SIGKILL' })).stdout)
}

for (const kind of ['consume', 'work'])
  describe(kind, { concurrency: 4 }, () => {
    test('enables no promise hook and no async hook', async () => assert.deepEqual(await run(kind, 'hooks'), ['handled', 'closed']))

    for (const scenario of [
      'unhandledRejection',
      'rejectionBesideSignalExit',
      'uncaughtException',
      'signal',
      'timer',
      'nextTick',
      'fileCallback',
      'streamError',
    ])
      test(`close() waits for the handler that has caused its ${scenario}`, async () =>
        assert.deepEqual(await run(kind, scenario), ['handled', 'closed']))

    for (const scenario of ['awaitsAtOnce', 'awaitsAfterTimer'])
      test(`close() resolves for a handler that ${scenario}`, async () =>
        assert.deepEqual(await run(kind, scenario), ['closed', 'handled']))

    test('a rejection without a listener still ends the process', () =>
      assert.rejects(run(kind, 'withoutListener'), { code: 1, stderr: /nobody awaits this/ }))
  })
