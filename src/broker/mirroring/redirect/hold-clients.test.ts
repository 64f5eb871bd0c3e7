import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { scriptedRound } from '../round-fixture.test.ts'
import { holdClients } from './hold-clients.ts'

const attempt = 7
const holding = { redirect: { phase: 'holding', attempt }, isBusy: false }

for (const [name, status, problems] of [
  ['is complete when every broker holds its clients', {}, []],
  ['waits for a broker with unfinished writes', { isBusy: true }, ['waiting']],
  ['waits for a broker in the earlier phase', { redirect: { phase: 'draining', attempt } }, ['waiting']],
  ['waits for a broker that reports an earlier promotion', { redirect: { phase: 'holding', attempt: attempt - 1 } }, ['waiting']],
] as const) {
  test(`a hold ${name}`, async () => {
    const { round, clock, source } = scriptedRound(['t'], { state: 'promoting' })
    source.on(apis.alterMirror, () => ({}))
    source.on(apis.syncRedirect, (_, broker) => (broker === 1 ? holding : { ...holding, ...status }))
    const hold = holdClients({ ...round, link: { ...round.link, redirects: true } }, attempt)
    await clock.advance(5_000)
    assert.deepEqual(
      (await hold).map((it) => it.problem),
      problems,
    )
  })
}
