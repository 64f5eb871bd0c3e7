// @tier integration
// @always lost records
// @alone limits an outage
// @seconds 30
// Stock clients at their default settings leave a broker that they can reach but its peers cannot. Skipped unless run as root.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { measureOutage, missingPrerequisite } from './measure.mjs'

/** Below the clients' own timeouts of 30 s or more, so only the cluster can have ended a shorter stall. */
const maxStallMs = 20_000
const steadyMs = 4000
/** These shorten the start. */
const properties = { 'offsets.topic.num.partitions': 6, 'group.initial.rebalance.delay.ms': 0 }

for (const fault of ['isolated-broker', 'followers-cut']) {
  void test(`${fault}: default clients resume during the fault, and no record is lost`, { skip: missingPrerequisite() }, async (t) => {
    const watchMs = maxStallMs + steadyMs
    const { stalls, lost, violations } = await measureOutage({
      kind: 'odradek',
      fault,
      profiles: ['default'],
      steadyMs,
      watchMs,
      properties,
    })
    t.diagnostic(stalls.map(({ name, write, read }) => `${name} ${write.ms} / ${read.ms} ms`).join(', '))
    assert.deepEqual({ lost, violations }, { lost: [], violations: [] })
    assert.deepEqual(
      stalls.filter(({ write, read }) => [write, read].some(({ ms, isOngoing }) => isOngoing || ms > maxStallMs)),
      [],
    )
  })
}
