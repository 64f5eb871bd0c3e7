import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { suspendOptimizer } from './optimizer.ts'

/** A bit of V8's OptimizationStatus (runtime.h). */
const compiledByTurboFan = 1 << 6

setFlagsFromString('--allow-natives-syntax')
// V8's native syntax, which the TypeScript parser rejects.
const statusOf = runInThisContext('(f) => %GetOptimizationStatus(f)') as (f: unknown) => number

const added = (a: number, b: number): number => (a * 31 + b) | 0
const isCompiled = (): boolean => (statusOf(added) & compiledByTurboFan) !== 0

/** Calls the function until it is optimized, or for the given number of rounds. */
async function callOften(rounds: number): Promise<void> {
  for (let round = 0; round < rounds && !isCompiled(); round++) {
    let sum = 0
    for (let i = 0; i < 300_000; i++) sum = added(sum, i)
    assert.ok(Number.isInteger(sum))
    await sleep(5)
  }
}

test('a hot function is optimized only after every suspension has ended', async () => {
  const [one, optimize] = [suspendOptimizer(60_000), suspendOptimizer(60_000)]
  one()
  one()
  await callOften(20)
  assert.equal(isCompiled(), false)
  optimize()
  await callOften(2000)
  assert.equal(isCompiled(), true)
})
