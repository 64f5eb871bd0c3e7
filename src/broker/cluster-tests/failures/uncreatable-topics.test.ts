// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { type Settings, startCluster } from '../../../client/fixture.test.ts'
import type { Client, ClientError } from '../../../client/types.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { hasLastingTag } from '../../../protocol/lasting-cause.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { joinWaitMs } from '../../../controller/state/cluster/node-joins.ts'
import { refusalKeptMs } from '../../channels/creation-obstacles.ts'

const ignore = (): void => {}

async function problemsOf(world: ClusterWorld): Promise<string[]> {
  const { problems } = evaluateHealth(await world.run(readHealthState(world.admin())))
  return problems.filter((it) => it.kind === 'topic-not-creatable').map((it) => it.message)
}

async function findCoordinator(world: ClusterWorld) {
  const { coordinators } = await world.run(world.admin().toNode(1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] }))
  assert.ok(coordinators[0] !== undefined)
  return coordinators[0]
}

const uses: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  'offsets.topic.replication.factor': (client) => client.consume({ group: 'g', topics: ['t'] }, ignore).ready,
  'transaction.state.log.replication.factor': (client) => client.transaction((it) => it.send('t', { value: 'a' })),
  'share.coordinator.state.topic.replication.factor': (client) => client.work({ group: 'w', topics: ['t'] }, ignore).ready,
  'default.replication.factor': (client) => client.send('new', { value: 'a' }),
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  for (const [key, use] of Object.entries(uses))
    test(`a client and health name ${key} once the client needs it (${quorum})`, async () => {
      const { world, open, createTopic } = await startCluster({ quorum, properties: { [key]: '3' } })
      await createTopic('t')
      await world.clock.advance(joinWaitMs)
      assert.deepEqual(await problemsOf(world), [])
      const { client, errors } = await open()
      use(client).catch((error: ClientError) => errors.push(error))
      await world.clock.advance(3_000)
      assert.match(errors[0]?.message ?? '', new RegExp(`${key} exceeds`))
      assert.match((await problemsOf(world)).join(), new RegExp(`^${key} exceeds the number of usable brokers \\(1\\).* set ${key}=1`))
    })

  const threeReplicas: Settings = { 'offsets.topic.replication.factor': '3', 'offsets.topic.num.partitions': '1' }

  test(`a starting cluster is not called lasting, and the next broker ends the problem (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, threeReplicas, { quorum })
    for (const id of [1, 2]) world.start(id)
    await world.clock.advance(10_000)
    const early = await findCoordinator(world)
    assert.match(early.errorMessage ?? '', /usable brokers \(2\)/)
    assert.equal(hasLastingTag(early), false)
    assert.deepEqual(await problemsOf(world), [])
    await world.clock.advance(joinWaitMs)
    assert.equal(hasLastingTag(await findCoordinator(world)), true)
    assert.equal((await problemsOf(world)).length, 1)
    world.start(3)
    await world.untilAllServe()
    await world.clock.advance(1_000)
    assert.deepEqual(await problemsOf(world), [])
    assert.equal((await findCoordinator(world)).errorCode, ErrorCode.NONE)
  })

  test(`a broker that is away does not prevent the creation (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, threeReplicas, { quorum })
    await world.startAll()
    world.kill(3)
    await world.clock.advance(2 * joinWaitMs)
    assert.equal((await findCoordinator(world)).errorCode, ErrorCode.NONE)
    assert.deepEqual(await problemsOf(world), [])
  })
}

test('a single node names the cause at its start, and forgets it when no client asks', async () => {
  const { world } = await startCluster({ properties: { 'offsets.topic.replication.factor': '3' } })
  assert.equal(hasLastingTag(await findCoordinator(world)), true)
  assert.equal((await problemsOf(world)).length, 1)
  await world.clock.advance(refusalKeptMs)
  assert.deepEqual(await problemsOf(world), [])
})
