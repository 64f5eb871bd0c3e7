import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NEVER } from '../../base/units.ts'
import { LinkState, type ProbeResult } from './link-state.ts'

/** Runs probes that take `ms` each. Returns whether the broker is unreachable afterwards. */
function probed(link: LinkState, ms: number, ...results: readonly ProbeResult[]): boolean {
  let now = 0
  for (const result of results) {
    link.onOverdue()
    now = Math.max(now, link.nextProbeAt())
    link.onProbeStarted(now)
    link.onProbeResult((now += ms), result)
  }
  return link.isUnreachable
}

test('only a lasting series of failed probes makes a broker unreachable', () => {
  assert.equal(probed(new LinkState(), 500, 'no connection', 'no connection'), true)
  assert.equal(probed(new LinkState(), 5_000, 'no connection'), false)
  assert.equal(probed(new LinkState(), 1, 'no connection', 'no connection', 'no connection'), false)
  assert.equal(probed(new LinkState(), 500, 'no connection', 'inconclusive', 'no connection'), false)
  assert.equal(probed(new LinkState(), 2_000, 'no response', 'no response', 'no connection'), false)
  assert.equal(probed(new LinkState(), 2_000, 'no response', 'no response', 'no response'), true)
})

test('a late response ends the probes, but after a failure only a probe does', () => {
  const link = new LinkState()
  probed(link, 500, 'no connection')
  link.onResponse()
  assert.equal(link.nextProbeAt(), NEVER)
  link.onFailure()
  link.onResponse()
  assert.notEqual(link.nextProbeAt(), NEVER)
  assert.equal(probed(link, 500, 'no connection', 'no connection', 'responded'), false)
  assert.equal(link.nextProbeAt(), NEVER)
})
