import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { BrokerChannel } from './broker-channel.ts'

const options = { timeoutMs: 60_000 }

test('a held request delays no other request, and fails as soon as its broker is fenced', async () => {
  const world = new ClusterWorld(3, 1)
  await world.startAll()
  await createTopic(world, 't', 1)
  const leader = world.leaderOf('t', 0)
  let onMetadata = (): void => {}
  const view = {
    config: { nodeId: 1 },
    get image() {
      return world.image()
    },
    interBrokerEndpoint: (id: number) => world.endpoint(id),
    subscribe: (listener: () => void) => ((onMetadata = listener), () => {}),
  }
  const channel = new BrokerChannel(
    { ports: world.clientPorts(), view, links: { watch: (_broker, _waitMs, response) => response, onUnreachable: () => {} } },
    'broker',
  )
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1024 }]
  const topics = [{ topicId: world.image().topics.byName('t')?.id ?? assert.fail('no topic'), partitions }]
  const held = channel.request(leader, apis.fetch, { maxWaitMs: 50_000, minBytes: 1, topics }, options)
  const rejection = assert.rejects(held, { code: 'ESHUTDOWN' })
  await world.clock.advance(20)
  const metadata = await world.run(channel.request(leader, apis.metadata, { topics: [] }, options), 1_000)
  assert.equal(metadata.brokers.length, 3)

  world.freeze(leader)
  await world.until(() => world.activeController() !== null && world.image().brokers.byId(leader)?.fenced === true, 20_000)
  onMetadata()
  await world.run(rejection, 10)
  await assert.rejects(channel.request(9, apis.metadata, { topics: [] }, options), { code: 'EUNREACHABLE' })
})
