// @tier integration
// @seconds 20
// librdkafka commits offsets in a transaction after the group's coordinator has stopped. Without help it waits for the stopped broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyLayout, createOffsetsTopic } from '../../system/chaos/layout.mjs'
import { startCluster, underTest, until } from '../../rig/cluster.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { pythonProgram, without } from '../../rig/peers.mjs'

const topic = 'orders'
const skip = underTest === 'kafka' ? 'Kafka leaves librdkafka with its old coordinator' : without('python')
/** These ids hash to three different partitions, so one producer also loses its transaction coordinator. */
const transactionalIds = ['writer-0', 'writer-1', 'writer-2']

for (const signal of ['SIGKILL', 'SIGTERM']) {
  void test(`after ${signal} of the group coordinator, the next transaction commits its offsets`, { skip }, async (t) => {
    const cluster = await startCluster({ properties: { 'offsets.topic.num.partitions': 3, 'transaction.state.log.num.partitions': 3 } })
    const producers = []
    t.after(async () => {
      await Promise.allSettled(producers.map((it) => it.stop()))
      await cluster.stop()
    })
    await createOffsetsTopic(cluster)
    const { group, roles } = await applyLayout(cluster, 'apart', [topic])
    producers.push(
      ...transactionalIds.map((id) => new CommandProcess(pythonProgram('send_offsets.py', cluster.bootstrap, topic, group, id))),
    )
    const commit = (offset) => Promise.all(producers.map((it) => it.run('commit', { offset })))
    assert.deepEqual(await commit(1), [1, 1, 1])

    roles.coordinator.kill(signal)
    await roles.coordinator.waitDown()
    await until('Metadata omits the broker', async () => (await cluster.ask('metadata', 12, { topics: [] })).brokers.length === 2)
    assert.deepEqual(await commit(2), [2, 2, 2])
  })
}
