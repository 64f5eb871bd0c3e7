import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic } from '../../../admin/topic-changes.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Peer } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ClusterWorld } from '../../cluster-world.ts'
import type { ClientContext } from '../clients/client.ts'
import { DefaultClient } from './default-client.ts'

test('a client whose metadata has only dead brokers returns to its bootstrap servers', async () => {
  const world = new ClusterWorld(3, 1, {}, { quorum: 'kraft' })
  await world.startAll()
  await world.run(createTopic(world.admin(), { name: 't', assignment: [[2, 1]] }))
  await world.clock.advance(200)
  const context = { world, topic: 't', seed: 1, eventLog: { record() {} } } as unknown as ClientContext
  const client = new DefaultClient('client', 0, context)
  const portOfLeader = async (leader: Peer) => {
    await leader.requestNegotiated(apis.metadata, { topics: [] }, { timeoutMs: 1_000 })
    return { errorCode: ErrorCode.NONE, port: leader.port }
  }
  await world.run(client.send(portOfLeader))

  // Metadata from a moment at which the other brokers were fenced.
  Object.assign(client, { brokers: [2] })
  world.kill(2)
  assert.equal((await world.run(client.send(portOfLeader))).port, world.endpoint(1).port)
})
