// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type InjectedBug, injectedBugs, optionsFor } from './injected-bugs.ts'
import { violatedRule, simulateGroups } from './simulate-groups.ts'

const seeds = Number(process.env['GROUPS_SEEDS'] ?? 40)
const firstSeed = Number(process.env['GROUPS_FIRST_SEED'] ?? 1)

test('groups keep their guarantees under random faults', () => {
  const counts = new Map<string, number>()
  for (let seed = firstSeed; seed < firstSeed + seeds; seed += 1)
    for (const [what, count] of simulateGroups(seed).counts) counts.set(what, (counts.get(what) ?? 0) + count)
  for (const what of requiredEvents)
    assert.ok((counts.get(what) ?? 0) >= Math.ceil(seeds / 10), `${what} happened only ${counts.get(what) ?? 0} times`)
})

/** Events that the runs must cover for the test to be meaningful. */
const requiredEvents = [
  'joinGroup',
  'syncGroup',
  'heartbeat',
  'leaveGroup',
  'consumerGroupHeartbeat',
  'offsetCommit',
  'offsetFetch',
  'offsetDelete',
  'deleteGroups',
  'expire',
  'topicsChanged',
  'moves',
  'tails lost',
  'batches of deposed leaders',
  'broker crashes',
  'broker freezes',
  'stalls',
  'member crashes',
  'member freezes',
  'member leaves',
  'member starts',
  'topic changes',
]

test('the same seed gives the same run', () => {
  for (const seed of [3, 4, 5]) assert.deepEqual(simulateGroups(seed), simulateGroups(seed), `seed ${seed}`)
})

/** The first seed that detects the bug, through a rule or an assertion in the state machine. */
function firstThatFinds(bug: InjectedBug): { readonly seed: number; readonly by: string } | null {
  for (let seed = 1; seed <= bug.seedsMax; seed += 1) {
    const options = optionsFor(bug, seed)
    if (options === null) continue
    try {
      simulateGroups(seed, bug.bugs, options)
    } catch (error) {
      return { seed, by: violatedRule(error) }
    }
  }
  return null
}

for (const [name, bug] of Object.entries(injectedBugs)) {
  test(`detects an injected bug: ${name}`, (context) => {
    const found = firstThatFinds(bug)
    assert.ok(found !== null, `not detected in ${bug.seedsMax} seeds`)
    assert.match(found.by, /^(G-[1-8]|replay|AssertionError)$/)
    context.diagnostic(`detected in seed ${found.seed} by ${found.by}`)
  })
}
