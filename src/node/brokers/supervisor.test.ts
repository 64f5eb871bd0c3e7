// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { type ProcessListener, restartDelayMaxMs, stopOrderMsMax, Supervisor } from './supervisor.ts'

/** Three brokers whose fake processes check the supervisor's invariants. */
function setUp(isPerDirectory = false) {
  const clock = new ManualClock()
  const running = new Map<number, ProcessListener>()
  const stopping = new Set<number>()
  const exitCodes: number[] = []
  const spawn = (index: number, listener: ProcessListener) => {
    assert.ok(!running.has(index) && stopping.size === 0 && exitCodes.length === 0, 'no broker runs twice, or starts after a stop')
    running.set(index, listener)
    const stop = (): void => {
      assert.ok(isPerDirectory || index > 0 || running.size === 1, 'the first broker stops last')
      stopping.add(index)
    }
    return { stop }
  }
  const onDone = (code: number): void => {
    assert.equal(running.size, 0)
    exitCodes.push(code)
  }
  const supervisor = new Supervisor({ clock, log: { write: () => {} }, spawn, onDone }, [1, 1001, 2001], isPerDirectory)
  const exit = (index: number, status: number | string): void => {
    const listener = running.get(index)
    running.delete(index)
    listener?.onExit(status)
  }
  const start = (...indexes: number[]): void => indexes.forEach((it) => running.get(it)?.onStarted())
  supervisor.start()
  return { clock, running, stopping, exitCodes, supervisor, exit, start }
}

test('a broker that cannot start ends the node with its status', () => {
  const { running, exitCodes, exit, start } = setUp()
  assert.deepEqual([...running.keys()], [0])
  start(0, 1)
  exit(2, 71)
  exit(1, 1)
  exit(0, 0)
  assert.deepEqual(exitCodes, [71])
})

test('a broker that exits later is restarted, with a delay that grows until it has run for a while', async () => {
  const { clock, running, exit, start } = setUp()
  start(0, 1, 2)
  for (const [ranMs, delayMs] of [
    [0, 1000],
    [0, 2000],
    [0, 4000],
    [restartDelayMaxMs, 1000],
  ] as const) {
    await clock.advance(ranMs)
    exit(0, 'SIGKILL')
    await clock.advance(delayMs - 1)
    assert.equal(running.size, 2)
    await clock.advance(1)
    assert.equal(running.size, 3)
  }
})

test('a stop exits with 0 only if every shutdown was clean', () => {
  for (const [status, expected] of [
    [0, 0],
    ['SIGKILL', 1],
  ] as const) {
    const { supervisor, exitCodes, exit, start } = setUp()
    start(0, 1, 2)
    supervisor.stop('SIGTERM')
    exit(1, status)
    exit(2, 0)
    exit(0, 0)
    assert.deepEqual(exitCodes, [expected])
  }
})

test('after any history, a stop ends every process and finishes once', async () => {
  for (let seed = 0; seed < 200; seed += 1) {
    const random = new Prng(seed)
    const { clock, running, stopping, exitCodes, supervisor, exit, start } = setUp()
    for (let step = random.below(20); step > 0; step -= 1) {
      if (random.chance(0.6)) start(random.below(3))
      else if (random.chance(0.5)) exit(random.below(3), random.below(2))
      else await clock.advance(random.below(3000))
    }
    supervisor.stop('SIGTERM')
    for (const index of stopping) exit(index, 0)
    await clock.advance(restartDelayMaxMs)
    assert.deepEqual([running.size, exitCodes.length], [0, 1], `seed ${seed}`)
  }
})

test('per directory, brokers start without each other, and a hung one does not keep the first from stopping', async () => {
  const { clock, running, stopping, supervisor, exit, start } = setUp(true)
  start(2)
  for (const status of [70, 64]) {
    exit(0, status)
    exit(1, 64)
    await clock.advance(restartDelayMaxMs)
    assert.equal(running.size, 3)
  }
  supervisor.stop('SIGTERM')
  exit(2, 0)
  assert.ok(!stopping.has(0))
  await clock.advance(stopOrderMsMax)
  assert.ok(stopping.has(0))
})

test('per directory, the node ends if the first broker refuses the configuration, or if no broker can start', () => {
  const [refused, locked] = [setUp(true), setUp(true)]
  refused.exit(0, 64)
  assert.deepEqual([...refused.stopping], [1, 2])
  for (const index of [0, 1, 2]) locked.exit(index, 70)
  assert.deepEqual(locked.exitCodes, [70])
})
