import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { drawBrokerSettings, drawLosslessTopicSettings } from './boundary-settings.ts'

test('the settings of checked topics put no low limit on the size of a record', () => {
  const seeds = Array.from({ length: 50 }, (_unused, seed) => seed + 1)
  const limits = seeds
    .flatMap((seed) => Object.entries({ ...drawLosslessTopicSettings(new Prng(seed)), ...drawBrokerSettings(new Prng(seed)) }))
    .filter(([name]) => /message\.(max\.)?bytes$/.test(name))
  assert.ok(limits.length > 0)
  for (const [name, value] of limits) assert.ok(Number(value) >= 1024 * 1024, `${name}=${value}`)
})
