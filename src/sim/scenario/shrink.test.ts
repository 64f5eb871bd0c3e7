import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shrinkSteps } from './shrink.ts'

const steps = ['deploy', 'failover', 'reset', 'pause', 'restore', 'purge']

/** Shrinks a scenario whose number of nodes depends on its steps. `ruleOf` returns the violated rule, or null. */
function shrinkWith(ruleOf: (options: { steps: readonly string[]; nodes: number }) => string | null, all = steps) {
  return shrinkSteps(1, {}, (seed, { overrides }) => {
    const options = { steps: all, nodes: 'steps' in overrides ? 1 : 3, ...overrides }
    const rule = ruleOf(options)
    const details = { seed, options: JSON.stringify(options), message: options.steps.join(), eventLog: '', timeline: '' }
    return Promise.resolve({ failure: rule === null ? null : { rule, ...details } })
  })
}

test('shrinking keeps only the steps that violate the original rule', async () => {
  const shrunk = await shrinkWith((it) => (it.steps.includes('failover') && it.steps.includes('restore') ? 'J-1' : 'J-2'))
  assert.deepEqual(shrunk?.kept, ['failover', 'restore'])
  assert.equal(shrunk.failure.message, 'failover,restore')
})

test('shrinking keeps the other options, and at least one step', async () => {
  assert.equal((await shrinkWith((it) => (it.nodes === 3 ? 'J-1' : null)))?.kept.length, 1)
})

test('shrinking stops after 60 runs', async () => {
  const many = Array.from({ length: 100 }, () => 'deploy')
  assert.equal((await shrinkWith((it) => (it.steps.length === many.length ? 'J-1' : null), many))?.runs, 60)
})

test('a seed that passes is not shrunk', async () => {
  assert.equal(await shrinkWith(() => null), null)
})
