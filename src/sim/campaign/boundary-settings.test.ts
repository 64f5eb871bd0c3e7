// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { drawAnyTopicSettings, drawBrokerSettings, drawLosslessTopicSettings } from './boundary-settings.ts'
import { drawShare, shareTopicSettings } from './share/options.ts'

test('the settings of checked topics put no low limit on the size of a record', () => {
  const seeds = Array.from({ length: 50 }, (_unused, seed) => seed + 1)
  const limits = seeds
    .flatMap((seed) => Object.entries({ ...drawLosslessTopicSettings(new Prng(seed)), ...drawBrokerSettings(new Prng(seed)) }))
    .filter(([name]) => /message\.(max\.)?bytes$/.test(name))
  assert.ok(limits.length > 0)
  for (const [name, value] of limits) assert.ok(Number(value) >= 1024 * 1024, `${name}=${value}`)
})

test('no topic gets settings under which a permitted fault causes an unclean election', () => {
  const prng = new Prng(1)
  const drawn = Array.from({ length: 200 }, () => drawAnyTopicSettings(prng))
  const valuesOf = (name: string) => drawn.flatMap((settings) => settings[name] ?? [])
  assert.equal(Math.min(...valuesOf('min.insync.replicas').map(Number)), 2)
  assert.deepEqual([...valuesOf('flush.messages'), ...valuesOf('unclean.leader.election.enable')], [])
})

test('a topic gets boundary values for the settings of the share workload only in runs without a share group', () => {
  const prng = new Prng(1)
  const namesIn = (hasShareGroup: boolean): Set<string> =>
    new Set(Array.from({ length: 100 }, () => Object.keys(drawLosslessTopicSettings(prng, { hasShareGroup }))).flat())
  const [withGroup, withoutGroup] = [namesIn(true), namesIn(false)]
  const fixed = Object.keys(shareTopicSettings({ ...drawShare(1), deliveryDelayMs: 1, finishedRetentionMs: 1 }))
  assert.ok(fixed.length > 0)
  for (const name of fixed) assert.deepEqual([withGroup.has(name), withoutGroup.has(name)], [false, true], name)
})
