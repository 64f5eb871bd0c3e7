import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { holdOptimizing } from './optimizing.ts'

/** A bit of what V8 says of a function (OptimizationStatus in its runtime.h). */
const compiledByTurboFan = 1 << 6

setFlagsFromString('--allow-natives-syntax')
// V8's own syntax, which no other parser takes
const statusOf = runInThisContext('(f) => %GetOptimizationStatus(f)') as (f: unknown) => number

const added = (a: number, b: number): number => (a * 31 + b) | 0
const isCompiled = (): boolean => (statusOf(added) & compiledByTurboFan) !== 0

/** Until it is compiled, or has been called for long enough. */
async function callOften(turns: number): Promise<void> {
  for (let turn = 0; turn < turns && !isCompiled(); turn++) {
    let sum = 0
    for (let i = 0; i < 300_000; i++) sum = added(sum, i)
    assert.ok(Number.isInteger(sum))
    await sleep(5)
  }
}

test('what is called often is compiled to the best code only after all who hold V8 back have let it', async () => {
  const [one, optimize] = [holdOptimizing(60_000), holdOptimizing(60_000)]
  one()
  one()
  await callOften(20)
  assert.equal(isCompiled(), false)
  optimize()
  await callOften(2000)
  assert.equal(isCompiled(), true)
})
