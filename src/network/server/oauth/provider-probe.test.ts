import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NetworkError } from '../../../base/ports.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { probeIntervalMsMin, ProviderProbe } from './provider-probe.ts'

test('callers share one request in each interval, and none gets an earlier result', async () => {
  const clock = new ManualClock()
  const statuses = [200, 503, 404]
  const sentAt: number[] = []
  const fetch = () => {
    sentAt.push(clock.mono())
    const status = statuses.shift()
    return status === undefined ? Promise.reject(new NetworkError('ECONNREFUSED', 'refused')) : Promise.resolve({ status, body: '' })
  }
  const probe = new ProviderProbe(
    { clock, http: { fetch } },
    { url: 'https://id.test', tls: undefined, timeoutMs: 1_000, responseBytesMax: 1_000 },
  )
  for (const expected of [true, false, true, false]) {
    const results = Promise.all([probe.isUp(), probe.isUp()])
    await clock.advance(sentAt.length === 0 ? 1 : probeIntervalMsMin)
    assert.deepEqual(await results, [expected, expected])
  }
  assert.deepEqual(
    sentAt.slice(1).map((it, at) => it - (sentAt[at] ?? 0)),
    [probeIntervalMsMin, probeIntervalMsMin, probeIntervalMsMin],
  )
})
