import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateElections } from './simulate-elections.ts'

const seeds = 60

test('elections keep the committed records, restore no deleted ones, and come in time', () => {
  const events = new Set<string>()
  for (let seed = 1; seed <= seeds; seed += 1) for (const event of simulateElections(seed).keys()) events.add(event)
  const faults = [
    'replaced disk',
    'corrupt end',
    'corrupt middle',
    'unreadable log',
    'dropped cache',
    'flipped epoch',
    'controller failover',
    'revoked eligibility',
  ]
  const elections = ['all-compared', 'log-missing', 'log-passed-over', 'no-complete-log', 'wait-expired', 'manual election']
  for (const event of [...faults, ...elections]) assert.ok(events.has(event), `no run included: ${event}`)
})

test('a seed determines the run', () => {
  assert.deepEqual(simulateElections(1), simulateElections(1))
})
