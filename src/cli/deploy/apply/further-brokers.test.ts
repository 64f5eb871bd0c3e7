// Brokers 4, 5 and 6 are the further brokers of nodes 1, 2 and 3.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { furtherBrokers } from '../../../admin/health/cluster-state.ts'
import { readRollState } from '../../../admin/health/read-state.ts'
import { brokersInMaintenance } from '../../../metadata/maintenance.ts'
import { apis } from '../../../protocol/apis.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { openContext } from '../../cluster/run.ts'
import { minReadyMs, neededPods, planStep } from '../../kubernetes/guard/plan.ts'
import { readDescriptionIn } from '../cluster-directory.ts'
import { Journal } from './journal.ts'
import { LiveCluster } from './live-cluster.ts'
import { World } from './model-fixture.test.ts'

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: apply and the guard treat the brokers of a host as one node`, async () => {
    const world = new ClusterWorld(6, 1, {}, { quorum, ...(quorum === 'kraft' && { controllers: 3 }) })
    for (const { id, config } of world.nodes.values()) if (id > 3) Object.assign(config, { hostId: id - 3 })
    await world.startAll()
    const client = world.admin()
    const stream = new PassThrough()
    const terminal = { stdin: stream, stdout: stream, stderr: stream, env: {}, onInterrupt: () => {}, exit: () => {} }
    const context = await openContext(terminal, { output: 'table', timeout: 10_000 }, new AbortController().signal)
    const { directory } = new World()
    const { clusterId } = await world.run(readRollState(client))
    const cluster = new LiveCluster(
      Object.assign(context, { client }),
      directory,
      clusterId,
      new Journal(directory, readDescriptionIn(directory), [], () => {}),
    )
    const observe = () => world.run(cluster.observe())
    const syncProblem = async (id: number, brokers: number) =>
      world.run((await observe()).syncProblem(readDescriptionIn(directory).nodes[id - 1] ?? assert.fail(), brokers))
    const assignments = [{ partitionIndex: 0, brokerIds: [5, 4, 3] }]
    const topic = {
      name: 't',
      numPartitions: -1,
      replicationFactor: -1,
      assignments,
      configs: [{ name: 'min.insync.replicas', value: '2' }],
    }
    await world.run(client.toAny(apis.createTopics, { topics: [topic], timeoutMs: 5_000 }))
    await world.clock.advance(1_000)

    assert.equal(await world.run(cluster.drain(2)), null)
    const drained = await observe()
    assert.deepEqual([drained.held, drained.stopObstacles(2), world.leaderOf('t', 0)], [[5], [], 4])
    assert.deepEqual([drained.neededBrokers(2), drained.neededBrokers(3)], [[5], []])
    assert.equal(await world.run(cluster.undrain(2)), null)
    assert.deepEqual(brokersInMaintenance(world.image()), [])

    await world.stop(6)
    await world.clock.advance(5_000)
    assert.deepEqual([await syncProblem(3, 0), await syncProblem(3, 2)], [null, 'only 1 of its 2 brokers are up'])

    await world.stop(4)
    await world.clock.advance(5_000)
    assert.deepEqual([await syncProblem(1, 0), await syncProblem(2, 2)], ['broker 4: it is fenced', null])
    assert.match((await observe()).stopObstacles(2)[0]?.message ?? '', /t-0.*under min ISR: broker 4 is fenced/)

    const state = await world.run(readRollState(client))
    const pod = { name: 'pod', phase: 'ready', createdAt: 0, restarts: 0, unchangedMs: minReadyMs } as const
    const stepAfter = (updated: number) =>
      JSON.stringify(
        planStep(
          [1, 2, 3].map((id) => ({ ...pod, id, isOutdated: id !== updated })),
          state,
        ),
      )
    assert.match(stepAfter(3), /not safe to stop.*broker 4 is fenced/)
    assert.match(stepAfter(1), /Waiting for broker 4/)
    assert.equal(neededPods({ ...state, quorum: { kind: 'kraft', leader: 0, epoch: 1, voters: [] } }, 3), 3)

    const apart = state.brokers.map((it) => ({ ...it, address: `vm${it.id}:9092` }))
    assert.deepEqual(furtherBrokers({ ...state, brokers: apart }, 2), [])
  })
}
