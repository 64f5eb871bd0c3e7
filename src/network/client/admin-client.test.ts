import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { alias, scriptedCluster } from './fixture.test.ts'

const deletion = { groupsNames: ['g'] }

test('a wrong bootstrap address fails without a retry', async () => {
  const { cluster } = await scriptedCluster()
  const client = cluster.client({ bootstrap: [{ host: 'b1', port: 9 }] })
  await assert.rejects(cluster.run(client.metadata([]), 100), { code: 'UNREACHABLE' })
})

test('a fork stays in its cluster, although the bootstrap name now leads to another', async () => {
  const { cluster, b1, b2 } = await scriptedCluster()
  const client = await cluster.connect({ bootstrap: [alias] })
  cluster.routes.set(alias.host, b2)
  b2.metadata = { clusterId: 'other' }
  await cluster.run(client.fork().toAny(apis.deleteGroups, deletion))
  assert.deepEqual([b1.count(apis.deleteGroups), b2.count(apis.deleteGroups)], [1, 0])
})

test('another broker forwards a request if the one that Metadata names as controller is down', async () => {
  const { cluster, b1, b2 } = await scriptedCluster()
  b1.metadata = { controllerId: 2 }
  cluster.network.kill(b2.endpoint.host, b2.endpoint.port)
  await cluster.run(cluster.client().toController(apis.deleteGroups, deletion))
  assert.equal(b1.count(apis.deleteGroups), 1)
})

test('the last attempt has enough time to return the real error', async () => {
  const { cluster, b1 } = await scriptedCluster()
  const client = await cluster.connect({ retryBackoffMs: 100, timeoutMs: 200 })
  b1.on(apis.listGroups, () => cluster.after(80, { errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }))
  const { errorCode } = await cluster.run(client.toAny(apis.listGroups, {}, { errorCodes: (it) => [it.errorCode] }))
  assert.equal(errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
})

test('an unknown partition is retried only if the metadata has it', async () => {
  const { cluster } = await scriptedCluster()
  cluster.setLeader(1, 0)
  const known = { topic: 't', partition: 0 }
  const codes: number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
  const send = () => Promise.resolve([{ ...known, errorCode: codes.shift() ?? ErrorCode.NONE }])
  const results = await cluster.run(cluster.client().toLeaders([known, { topic: 't', partition: 1 }], send))
  assert.deepEqual(
    results.map((it) => it.errorCode),
    [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
  )
})

for (const version of [3, 4]) {
  test(`FindCoordinator ${version} finds the coordinators of groups and transactions, and reports a refusal`, async () => {
    const { cluster, b1, b2, b3 } = await scriptedCluster()
    b1.on(
      apis.findCoordinator,
      ({ keyType, key, coordinatorKeys: [wanted = key] }) => {
        const found = wanted === 'denied' ? { errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED } : (keyType === 0 ? b2 : b3).address
        if (wanted === 'omitted') return {}
        return version < 4 ? found : { coordinators: [found] }
      },
      version,
    )
    const client = cluster.client()
    for (const key of ['g', 'g', { transactionalId: 'x' }]) await cluster.run(client.toCoordinator(key, apis.listGroups, {}))
    assert.deepEqual([b2.count(apis.listGroups), b3.count(apis.listGroups)], [2, 1])
    await assert.rejects(cluster.run(client.toCoordinator('denied', apis.listGroups, {})), { code: 'GROUP_AUTHORIZATION_FAILED' })
    await assert.rejects(cluster.run(client.toCoordinator('omitted', apis.listGroups, {})), { code: 'UNKNOWN_SERVER_ERROR' })
  })
}
