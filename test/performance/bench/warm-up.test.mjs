// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { repeatUntilSteady } from '../../../bench/warm-up.mjs'

/** Windows of 10 s with the given values; the last value repeats. @param {number[]} values */
async function warm(values, { unit = 'MB/s', secondsMax = 1000, compilingWindows = 0 } = {}) {
  let count = 0
  const runWindow = async () => {
    count += 1
    return { value: values[count - 1] ?? values.at(-1), seconds: 10, compilerCores: count <= compilingWindows ? 0.5 : 0 }
  }
  const { warmUp } = await repeatUntilSteady(runWindow, { unit, secondsMax, roundCount: 1 })
  return { windows: count, isCapped: warmUp.isCapped }
}

test('a warm-up ends after two windows without improvement', async () => {
  assert.deepEqual(await warm([88]), { windows: 3, isCapped: false })
  assert.deepEqual(await warm([5, 7, 18, 30, 31, 29]), { windows: 6, isCapped: false })
})

test('one slow window does not end a warm-up', async () => {
  assert.deepEqual(await warm([5, 7, 6, 18]), { windows: 6, isCapped: false })
})

test('a latency improves by falling', async () => {
  assert.deepEqual(await warm([20, 9, 4, 2], { unit: 'ms' }), { windows: 6, isCapped: false })
})

test('a flat rate does not end a warm-up while the JVMs compile', async () => {
  assert.deepEqual(await warm([5, 5, 5, 5, 30], { compilingWindows: 4 }), { windows: 7, isCapped: false })
})

test('a warm-up is capped only if the system was not warm at the time limit', async () => {
  assert.deepEqual(await warm([5, 7, 18, 30], { secondsMax: 30 }), { windows: 3, isCapped: true })
  assert.deepEqual(await warm([30], { secondsMax: 30 }), { windows: 3, isCapped: false })
  assert.deepEqual(await warm([30], { secondsMax: 0 }), { windows: 2, isCapped: true })
})

test('the rounds are the last windows, and never include the first', async () => {
  const split = async (/** @type {number} */ secondsMax) => {
    const values = [5, 7, 18, 30, 31, 29]
    const runWindow = async () => ({ value: values.shift(), seconds: 10, compilerCores: 0 })
    const { warmUp, rounds } = await repeatUntilSteady(runWindow, { unit: 'MB/s', roundCount: 3, secondsMax })
    return [warmUp.windows, rounds].map((windows) => windows.map(({ value }) => value).join())
  }
  assert.deepEqual(await split(1000), ['5,7,18', '30,31,29'])
  assert.deepEqual(await split(0), ['5', '7,18,30'])
})
