import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cases, selectCases } from '../../../bench/cases.mjs'
import { planSteps, roundSecondsMax, scaleToFit, startSeconds, stepsSeconds, withinLimit } from '../../../bench/schedule.mjs'

const systems = ['odradek', 'kafka']
const steps = planSteps(cases, systems, 1, () => true)

test('cases have distinct names, and are selected by prefix', () => {
  assert.equal(new Set(cases.map(({ name }) => name)).size, cases.length)
  assert.deepEqual(
    selectCases(['start'], true).map(({ name }) => name),
    ['start-up'],
  )
  assert.throws(() => selectCases(['nothing'], true), /no case name starts with nothing/)
})

test('the systems alternate within each case, in reverse order in every other round', () => {
  const planned = planSteps(selectCases(['raw-1'], false), systems, 2, ({ name }, system) => name === 'raw-16k' || system === 'kafka')
  assert.deepEqual(
    planned.map((step) => `${step.case.name} ${step.systems.join()}`),
    ['raw-16k odradek,kafka', 'raw-16k kafka,odradek', 'raw-128k kafka', 'raw-128k kafka'],
  )
})

test('the default run is planned to fit into its time limit unshortened', () => {
  const seconds = startSeconds('odradek', 1) + startSeconds('kafka', 1) + stepsSeconds(steps, 1)
  assert.ok(seconds <= roundSecondsMax, `${seconds} s`)
})

test('a late run is shortened to the time left, but not to nothing', () => {
  const planned = stepsSeconds(steps, 1)
  assert.equal(scaleToFit(steps, 1, planned + 100), 1)
  assert.equal(Math.round(stepsSeconds(steps, scaleToFit(steps, 1, planned - 100))), Math.round(planned - 100))
  assert.ok(scaleToFit(steps, 1, 0) > 0)
})

test('work that hangs fails at the deadline, and no work starts after it', async () => {
  const hang = () => new Promise(() => {})
  await assert.rejects(withinLimit(100, 0.01, hang), /not finished/)
  await assert.rejects(withinLimit(100, 0, assert.fail), /time limit/)
  assert.equal(await withinLimit(100, 100, async () => 7), 7)
})
