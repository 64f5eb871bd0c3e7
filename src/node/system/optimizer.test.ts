// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInThisContext } from 'node:vm'
import { canSuspendOptimizer, suspendOptimizer } from './optimizer.ts'

setFlagsFromString('--allow-natives-syntax')
// V8's native syntax, which the TypeScript parser rejects.
const isTopTier = runInThisContext('(f) => %ActiveTierIsTurbofan(f)') as (f: unknown) => boolean
const neverOptimize = runInThisContext('(f) => %NeverOptimizeFunction(f)') as (f: unknown) => void

const added = (a: number, b: number): number => (a * 31 + b) | 0
const isCompiled = (): boolean => isTopTier(added)

/** Calls the function until it is optimized, or for the given number of rounds. */
async function callOften(rounds: number): Promise<void> {
  for (let round = 0; round < rounds && !isCompiled(); round++) {
    let sum = 0
    for (let i = 0; i < 300_000; i++) sum = added(sum, i)
    assert.ok(Number.isInteger(sum))
    await sleep(5)
  }
}

test('a hot function reaches the top tier after every suspension has ended', async () => {
  // An optimized caller would inline the function, which would then never become hot.
  neverOptimize(callOften)
  const [one, optimize] = [suspendOptimizer(60_000), suspendOptimizer(60_000)]
  one()
  one()
  await callOften(20)
  if (canSuspendOptimizer) assert.equal(isCompiled(), false)
  optimize()
  await callOften(2000)
  assert.equal(isCompiled(), true)
})
