// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic } from './cluster-requests.ts'
import { ClusterWorld } from './cluster-world.ts'

const partitionCount = 30

async function cluster(quorum: 'kraft' | 'zookeeper') {
  const world = new ClusterWorld(3, 7, {}, { quorum, metadataPerSlice: 1 })
  await world.startAll()
  await world.until(() => [...world.image().controllers.all()].length === 3, 10_000)
  await createTopic(world, 't', 3, {}, partitionCount)
  const controller = world.activeController()
  const [other, witness] = [1, 2, 3].filter((id) => id !== controller)
  assert.ok(controller !== null && other !== undefined && witness !== undefined)
  const partitions = () => world.node(witness).incarnation?.broker.metadata.image.topics.byName('t')?.partitions ?? []
  const isrCount = (id: number): number => partitions().filter((it) => it?.isr.includes(id)).length
  const client = world.client()
  const write = (partition: number) => client.produce({ topic: 't', partition }, [{ value: Buffer.from('v') }], { timeoutMs: 30_000 })
  const writeLastThree = () => world.run(Promise.all([1, 2, 3].map((it) => write(partitionCount - it))))
  await writeLastThree()
  return { world, controller, other, isrCount, writeLastThree }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`busy partitions fail over before idle ones, even if the controller dies with the broker (${quorum})`, async () => {
    const { world, controller, isrCount, writeLastThree } = await cluster(quorum)
    world.kill(controller)
    await writeLastThree()
    assert.ok(isrCount(controller) > 0)
    await world.until(() => isrCount(controller) === 0, 10_000)
  })

  test(`the next controller completes a failover that was interrupted between slices (${quorum})`, async () => {
    const { world, controller, other, isrCount, writeLastThree } = await cluster(quorum)
    world.kill(other)
    await world.until(() => isrCount(other) < partitionCount - 5, 10_000)
    assert.ok(isrCount(other) > 5)
    world.kill(controller)
    world.start(controller)
    await world.until(() => isrCount(other) === 0, 30_000)
    await writeLastThree()
  })
}
