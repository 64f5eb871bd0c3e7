import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { scriptedCluster } from './fixture.test.ts'
import { fetchOffsets, fetchOffsetsFrom, offsetsIn } from './group-offsets.ts'

const committed = { topic: 't', partition: 0, offset: 5, leaderEpoch: 2, metadata: '' }

/** Broker 2 coordinates, and is the only one whose OffsetFetch ends at `maxVersion`. Each response takes one of `partitionErrors`. */
async function started(maxVersion: number, partitionErrors: number[] = []) {
  const { cluster, b1, b2 } = await scriptedCluster()
  const requests: { requireStable: boolean; topics: string[] | undefined }[] = []
  const resultOf = (groupId: string) => {
    if (groupId === 'denied') return { errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED }
    const partitions = [
      { partitionIndex: 0, committedOffset: 5, committedLeaderEpoch: 2, metadata: null },
      { partitionIndex: 1, committedOffset: -1, errorCode: partitionErrors.shift() ?? ErrorCode.NONE },
    ]
    return { topics: [{ name: 't', partitions }] }
  }
  cluster.coordinator = b2
  b1.on(apis.offsetFetch, () => ({}))
  b2.on(
    apis.offsetFetch,
    (request, version) => {
      requests.push({ requireStable: request.requireStable, topics: (request.groups[0] ?? request).topics?.map((it) => it.name) })
      return version < 8 ? resultOf(request.groupId) : { groups: request.groups.map(({ groupId }) => ({ groupId, ...resultOf(groupId) })) }
    },
    maxVersion,
  )
  return { cluster, requests, client: await cluster.connect() }
}

for (const version of [6, 7, 10]) {
  test(`up to version ${version}, a batch has the offsets or the error of each group`, async () => {
    const { cluster, client, requests } = await started(version)
    const groups = await cluster.run(fetchOffsetsFrom(client, 2, ['a', 'denied', 'b'], { requireStable: true }))
    assert.deepEqual(
      groups.map((it) => [it.groupId, it.errorCode, offsetsIn(it)]),
      [
        ['a', ErrorCode.NONE, [committed]],
        ['denied', ErrorCode.GROUP_AUTHORIZATION_FAILED, []],
        ['b', ErrorCode.NONE, [committed]],
      ],
    )
    assert.deepEqual(requests, Array(version < 8 ? 3 : 1).fill({ requireStable: version >= 7, topics: undefined }))
  })

  test(`up to version ${version}, a refused group or topic is an error, and not a missing offset`, async () => {
    const { cluster, client } = await started(version, [ErrorCode.TOPIC_AUTHORIZATION_FAILED])
    await assert.rejects(cluster.run(fetchOffsets(client, 'denied')), { code: 'GROUP_AUTHORIZATION_FAILED' })
    await assert.rejects(cluster.run(fetchOffsets(client, 'a')), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    assert.deepEqual(await cluster.run(fetchOffsets(client, 'a')), [committed])
  })
}

test('a stable read waits for an open transaction', async () => {
  const { cluster, client, requests } = await started(10, [ErrorCode.UNSTABLE_OFFSET_COMMIT])
  assert.deepEqual(await cluster.run(fetchOffsets(client, 'a', { partitions: [committed], requireStable: true })), [committed])
  assert.deepEqual(requests, Array(2).fill({ requireStable: true, topics: ['t'] }))
})

test('a stable read of one group fails if the coordinator cannot report open transactions', async () => {
  const { cluster, client } = await started(6)
  await assert.rejects(cluster.run(fetchOffsets(client, 'a', { requireStable: true })), { code: 'UNSUPPORTED_VERSION' })
})

test('an empty list of partitions does not request all of them', async () => {
  const { cluster, client, requests } = await started(10)
  await cluster.run(fetchOffsets(client, 'a', { partitions: [] }))
  assert.deepEqual(requests, [{ requireStable: false, topics: [] }])
})
