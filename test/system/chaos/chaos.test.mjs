// @tier integration, full
// @always lost records
// @alone keeps both cores busy
// @seconds 40
// Runs a few chaos scenarios; `npm run chaos` runs all of them. No acknowledged record may be lost, duplicated or reordered, committed
// offsets must never go backwards, and the cluster must recover. Outages are only reported here: `npm run chaos` enforces their limits on
// an idle machine.
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { underTest } from '../../rig/cluster.mjs'
import { Campaign, selectScenarios, formatOutcome } from './campaign.mjs'
import { faults } from './faults.mjs'
import { availability, longestOutage, servedWindows } from './outage.mjs'
import { missingPrerequisite, testbedKind } from './round.mjs'
import { scenarios } from './scenarios.mjs'
import { missingForStock, stockNames } from './stock-verifier.mjs'

/** The factor by which time limits are relaxed for a busy machine. */
const patience = 4
const defaultScenarios = ['kill-both', 'pause-leader', 'isolate-leader-from-peers', 'mute-controller', 'resets-everywhere']
/** ODRADEK_SCENARIOS sets the number of scenarios. They are spread over all kinds of faults that this machine supports. */
const wanted = Number(process.env.ODRADEK_SCENARIOS ?? defaultScenarios.length)

/** Selects the scenarios, sorted so that those with the same testbed share a cluster. */
function pickScenarios() {
  if (wanted <= defaultScenarios.length) return selectScenarios(defaultScenarios.slice(0, wanted).join())
  const others = scenarios.filter((it) => !defaultScenarios.includes(it.name) && missingPrerequisite(it) === undefined)
  const step = Math.max(1, others.length / (wanted - defaultScenarios.length))
  const taken = others.filter((_, at) => Math.floor(at / step) !== Math.floor((at - 1) / step)).slice(0, wanted - defaultScenarios.length)
  return [...selectScenarios(defaultScenarios.join()), ...taken].sort((a, b) => testbedKind(a).localeCompare(testbedKind(b)))
}

test('availability windows and outages are measured within an interval', () => {
  assert.deepEqual(servedWindows([5, 10, 95, 150, 399, 500], 0, 450), { served: 3, windows: 4 })
  assert.deepEqual(servedWindows([], 0, 1000), { served: 0, windows: 10 })
  const times = new Map([
    ['a', [0, 50, 150]],
    ['b', [0, 20]],
  ])
  assert.deepEqual(availability(times, 0, 200), { served: 3, windows: 4, share: 0.75 })
  assert.deepEqual(longestOutage(times, 10, 200), { key: 'b', begin: 20, ms: 180 })
})

test('scenarios have unique names and use only known faults', () => {
  assert.equal(new Set(scenarios.map(({ name }) => name)).size, scenarios.length)
  assert.ok(scenarios.length >= 50)
  for (const { steps } of scenarios) for (const { fault } of steps) assert.ok(fault.name in faults, fault.name)
})

describe('real faults', { skip: underTest === 'kafka' && 'the time limits do not apply to Kafka' }, () => {
  const campaign = new Campaign({ seed: Number(process.env.ODRADEK_PROPERTY_SEED ?? 1), patience })
  after(() => campaign.end())
  const list = pickScenarios()
  /** Stock clients take part in scenarios that use network namespaces. */
  const hasStock = (/** @type {import('./scenarios/scenario.mjs').Scenario} */ it) => testbedKind(it).startsWith('kernel')
  const stock = list.some(hasStock) && missingForStock(stockNames) === undefined ? stockNames : []

  for (const scenario of list) {
    test(scenario.about, async (t) => {
      campaign.stock = hasStock(scenario) ? stock : []
      const outcome = await campaign.round(scenario)
      t.diagnostic(formatOutcome(outcome))
      for (const line of outcome.excess) t.diagnostic(line)
      assert.deepEqual(outcome.findings, [])
    })
  }
})
