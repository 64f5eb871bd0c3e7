import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../base/units.ts'
import { Peer } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { FakeControllers, fakeControllerHost } from '../../sim/fake-controllers.ts'
import { sendRaftRequest } from './raft-wire.ts'

const sender = { clusterId: 'cluster', listenerName: 'CONTROLLER', endpoint: null }
const keyOf = (id: number) => ({ id, directoryId: NO_UUID })

function setUp() {
  const world = new FakeControllers()
  const received: string[] = []
  const peer = new Peer(world.ports, { host: fakeControllerHost, port: 1, clientId: 'test' })
  /** Starts a voter that refuses every vote, and supports Vote up to `maxVersion`. */
  const listen = (maxVersion: number) =>
    world.listen(1, {
      apiVersions() {
        received.push('ApiVersions')
        return { errorCode: 0, apiKeys: [{ apiKey: apis.vote.key, minVersion: 0, maxVersion }] }
      },
      vote(_, context) {
        received.push(`Vote v${context.apiVersion}`)
        const partition = { partitionIndex: 0, errorCode: 0, leaderId: -1, leaderEpoch: 5, voteGranted: false }
        return { errorCode: 0, topics: [{ topicName: '__cluster_metadata', partitions: [partition] }] }
      },
    })
  const isGranted = async (preVote: boolean) => {
    const request = { kind: 'vote', epoch: 5, candidate: keyOf(2), voter: keyOf(1), lastEpoch: 4, lastOffset: 10, preVote } as const
    const { response } = await world.run(sendRaftRequest(peer, sender, request, 1_000))
    return response.kind === 'vote' && response.epoch === 5 && response.granted
  }
  return { world, peer, received, listen, isGranted }
}

test('a voter without pre-vote grants it without a request, and decides the real vote itself', async () => {
  const { received, listen, isGranted } = setUp()
  await listen(1)
  assert.deepEqual([await isGranted(true), await isGranted(false)], [true, false])
  assert.deepEqual(received, ['ApiVersions', 'Vote v1'])
})

test('versions are negotiated once per connection, and again after the peer has restarted', async () => {
  const { world, received, listen, isGranted } = setUp()
  const server = await listen(2)
  assert.deepEqual([await isGranted(true), await isGranted(false)], [false, false])
  await world.run(server.close({ graceMs: 0 }))
  await world.clock.advance(10)
  await listen(1)
  await isGranted(false)
  assert.deepEqual(received, ['ApiVersions', 'Vote v2', 'Vote v2', 'ApiVersions', 'Vote v1'])
})

test('a request that the peer cannot receive fails with EUNSUPPORTED, and is not sent', async () => {
  const { world, peer, received, listen } = setUp()
  await listen(1)
  const options = { timeoutMs: 1_000 }
  const partition = { partitionIndex: 0, replicaEpoch: 1, replicaId: 2, lastOffsetEpoch: 0, lastOffset: 0, preVote: true }
  const newerField = peer.requestNegotiated(apis.vote, { topics: [{ topicName: 't', partitions: [partition] }] }, options)
  await assert.rejects(world.run(newerField), { code: 'EUNSUPPORTED' })
  await assert.rejects(world.run(peer.requestNegotiated(apis.describeQuorum, { topics: [] }, options)), { code: 'EUNSUPPORTED' })
  assert.deepEqual(received, ['ApiVersions'])
})
