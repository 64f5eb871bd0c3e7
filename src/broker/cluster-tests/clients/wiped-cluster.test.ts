// A producer keeps its id while its cluster is replaced by an empty one with the same cluster id.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

async function start(quorum: 'kraft' | 'zookeeper', seed: number) {
  const world = new ClusterWorld(1, seed, {}, { quorum })
  await world.startAll()
  await createTopic(world, 't', 1)
  const { producerId } = await ask(world, 1, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 1_000 })
  return { world, producerId }
}

async function send(world: ClusterWorld, producerId: number, baseSequence: number, value: string): Promise<void> {
  const batch = buildBatch({ timestamp: world.clock.wall(), producerId, producerEpoch: 0, baseSequence }, [{ value: Buffer.from(value) }])
  assert.equal((await produceRaw(world, 1, { topic: 't', partition: 0 }, batch)).errorCode, ErrorCode.NONE)
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`over ${quorum}, a producer of a wiped cluster loses no record, whether its id is lower or higher than the new ones`, async () => {
    const [one, other] = [await start(quorum, 1), await start(quorum, 2)]
    assert.equal(one.world.clusterId, other.world.clusterId)
    for (const { world, producerId } of [one, other]) {
      const wiped = world === one.world ? other : one
      await send(world, producerId, 0, 'new 0')
      await send(world, producerId, 1, 'new 1')
      await send(world, wiped.producerId, 1, 'old 1')
      assert.deepEqual(textsOf(world.recordsOf(1, 't', 0)), ['new 0', 'new 1', 'old 1'])
    }
  })
}
