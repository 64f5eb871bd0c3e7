import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { FetchNotes } from './fetch-notes.ts'

/** When a line is written, of the same note at these times. */
async function toldAt(how: 'tell' | 'tellIfItLasts', times: readonly number[]): Promise<number[]> {
  const clock = new ManualClock(0)
  const told: number[] = []
  const notes = new FetchNotes({ clock, log: { write: () => void told.push(clock.mono()) } })
  const partition = { name: 't-0' }
  for (const time of times) {
    await clock.advance(time - clock.mono())
    notes[how](partition, 'refused')
  }
  return told
}

const attempts = (from: number, until: number): number[] => Array.from({ length: (until - from) / 50 }, (_unused, at) => from + 50 * at)

test('what goes on failing is told at once, and then every ten seconds', async () => {
  assert.deepEqual(await toldAt('tell', attempts(0, 25_000)), [0, 10_000, 20_000])
})

test('a leader that is a second behind its follower is not told of, nor when it is so again much later', async () => {
  assert.deepEqual(await toldAt('tellIfItLasts', [...attempts(0, 1_000), ...attempts(60_000, 61_000)]), [])
})

test('a leader that goes on refusing is told of after two seconds', async () => {
  assert.deepEqual(await toldAt('tellIfItLasts', attempts(0, 15_000)), [2_000, 12_000])
})
