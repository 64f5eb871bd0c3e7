import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimulatedProcess } from '../base/simulated-process.ts'
import { ManualClock } from './manual-clock.ts'
import { MemoryNetwork } from './memory-network.ts'

/** Computes three times for 100 ms, while a socket's event is due at 120 ms and a timer at 150 ms. */
async function trace(pause: (process: SimulatedProcess) => Promise<void>): Promise<readonly string[]> {
  const clock = new ManualClock(0)
  const process = new SimulatedProcess({ clock, network: new MemoryNetwork(clock) })
  const events: string[] = []
  const note = (name: string) => (): void => void events.push(`${name} ${process.mono()}`)
  async function work(): Promise<void> {
    for (let left = 3; left > 0; left -= 1) {
      process.compute(100)
      note('computed')()
      await pause(process)
    }
  }
  clock.after(120, () => process.dispatch(note('socket')))
  process.after(150, note('timer'))
  process.dispatch(() => void work())
  await clock.advance(1_000)
  return events
}

test('timers and sockets wait for code that computes and awaits only promises', async () => {
  assert.deepEqual(await trace(() => Promise.resolve()), ['computed 100', 'computed 200', 'computed 300', 'timer 300', 'socket 300'])
})

test('timers and sockets run between two end-of-iteration callbacks that compute', async () => {
  const events = await trace((process) => new Promise((resolve) => process.endOfIteration(resolve)))
  assert.deepEqual(events, ['computed 100', 'computed 200', 'timer 200', 'socket 200', 'computed 300'])
})
