import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { alterConfigs } from './configs.ts'
import { scriptedCluster } from './fixture.test.ts'

test("one broker's refusal is reported after the other brokers have finished their changes", async () => {
  const { cluster, b1, b2 } = await scriptedCluster()
  let hasFinished = false
  b1.on(apis.incrementalAlterConfigs, ({ resources }) => ({
    responses: resources.map((it) => ({ ...it, errorCode: ErrorCode.INVALID_CONFIG })),
  }))
  b2.on(apis.incrementalAlterConfigs, async ({ resources }) => {
    hasFinished = await cluster.after(500, true)
    return { responses: resources }
  })
  const resources = ['1', '2'].map((name) => ({ type: 'broker' as const, name, changes: [] }))
  await assert.rejects(cluster.run(alterConfigs(cluster.client(), resources)), { code: 'INVALID_CONFIG' })
  assert.ok(hasFinished)
})
