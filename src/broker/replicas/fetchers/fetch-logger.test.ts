import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { FetchLogger } from './fetch-logger.ts'

/** Reports the same message at each of `times`, and returns the times at which it was logged. */
async function loggedAt(method: 'log' | 'logIfPersistent', times: readonly number[]): Promise<number[]> {
  const clock = new ManualClock(0)
  const logged: number[] = []
  const logger = new FetchLogger({ clock, log: { write: () => void logged.push(clock.mono()) } })
  const partition = { name: 't-0' }
  for (const time of times) {
    await clock.advance(time - clock.mono())
    logger[method](partition, 'refused')
  }
  return logged
}

const attempts = (from: number, until: number): number[] => Array.from({ length: (until - from) / 50 }, (_unused, at) => from + 50 * at)

test('a repeated failure is logged immediately and then every ten seconds', async () => {
  assert.deepEqual(await loggedAt('log', attempts(0, 25_000)), [0, 10_000, 20_000])
})

test('a leader that rejects fetches for one second is not logged, even if that recurs much later', async () => {
  assert.deepEqual(await loggedAt('logIfPersistent', [...attempts(0, 1_000), ...attempts(60_000, 61_000)]), [])
})

test('a leader that keeps rejecting fetches is logged after two seconds', async () => {
  assert.deepEqual(await loggedAt('logIfPersistent', attempts(0, 15_000)), [2_000, 12_000])
})

test('a leader that rejects a thousand partitions causes ten lines every ten seconds', async () => {
  const clock = new ManualClock(0)
  const lines: string[] = []
  const logger = new FetchLogger({ clock, log: { write: (_level, _event, message) => void lines.push(message) } })
  const partitions = Array.from({ length: 1_000 }, (_unused, at) => ({ name: `t-${at}` }))
  for (let second = 0; second < 15; second += 1) {
    for (const partition of partitions) logger.logIfPersistent(partition, 'refused')
    await clock.advance(1_000)
  }
  assert.equal(lines.length, 20)
  assert.equal(lines[9], 't-9: refused. Further partitions with this error are not logged.')
})
