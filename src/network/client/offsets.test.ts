import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { scriptedCluster } from './fixture.test.ts'
import { possiblyRemote } from './offsets.ts'

test('a position may be remote unless the leader has it locally or lacks tiered storage', async () => {
  const { cluster, b1 } = await scriptedCluster()
  cluster.setLeader(1, 0)
  const client = cluster.client()
  for (const [localStart, count] of [
    [{ offset: 5 }, 0],
    [{ offset: 6 }, 1],
    [{ errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }, 1],
    [{ errorCode: ErrorCode.UNSUPPORTED_VERSION }, 0],
  ] as const) {
    b1.on(apis.listOffsets, () => ({ topics: [{ name: 't', partitions: [localStart] }] }))
    assert.equal((await cluster.run(possiblyRemote(client, [{ topic: 't', partition: 0, offset: 5 }]))).size, count)
  }
})
