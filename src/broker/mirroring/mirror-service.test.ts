// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeLink, createLink } from '../../admin/mirrors/links.ts'
import { MetricWriter } from '../../base/metrics/writer.ts'
import { type Access, accessOf } from '../../network/server/authorization/access.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { bootstrapServersOf, startSites } from '../../sim/scenario/sites.ts'
import { describeMirrors } from './describe-mirrors.ts'

test('mirroring survives a gap and a leader change on both sides, and reports its state', async () => {
  const { east, west } = await startSites({ east: { nodes: 3 }, west: { nodes: 3 } })
  const leader = () => west.node(west.leaderOf('t', 0)).incarnation?.broker ?? assert.fail('no leader')
  const produce = async (...values: string[]) => {
    for (const value of values)
      assert.equal((await produceRaw(east, east.leaderOf('t', 0), { topic: 't', partition: 0 }, batchOf(value))).errorCode, 0)
  }
  const untilCommitted = (offset: number) =>
    west.until(
      () => west.leaderOf('t', 0) > 0 && [...leader().partitions].some((it) => it.topic === 't' && it.replica.highWatermark === offset),
      3_000,
    )
  const deleteBelow = (offset: number) =>
    ask(east, east.leaderOf('t', 0), apis.deleteRecords, {
      topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }],
      timeoutMs: 5_000,
    })
  await createTopic(east, 't', 3)
  await produce('deleted', 'a')
  await deleteBelow(1)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['t'] }))
  await untilCommitted(2)

  await west.run(changeLink(west.admin(), 'pause', 'east'))
  await west.clock.advance(100)
  await produce('missed', 'b')
  await deleteBelow(3)
  await west.run(changeLink(west.admin(), 'resume', 'east'))
  await untilCommitted(4)

  for (const site of [east, west]) await site.stop(site.leaderOf('t', 0))
  await west.until(() => east.activeController() !== null && west.activeController() !== null, 5_000)
  await produce('c')
  await untilCommitted(5)
  const id = west.leaderOf('t', 0)
  assert.deepEqual(
    west.recordsOf(id, 't', 0).map((it) => `${it.offset} ${String(it.value)}`),
    ['1 a', '3 b', '4 c'],
  )
  const [topic] = (await ask(west, id, apis.describeMirrors, { includeReplicas: true })).topics
  assert.deepEqual(
    topic?.gaps.map((it) => [it.from, it.to]),
    [[2, 3]],
  )
  assert.deepEqual(
    topic.replicas.map((it) => [it.sourceHighWatermark, it.problem]),
    [[5, '']],
  )
  const visibleWith = (granted: string) => {
    const access: Access = { ...accessOf({}), has: (right, name = 'cluster') => `${right.operation} ${name}` === granted }
    const request = { topics: ['t'], includeReplicas: false, includeEpochs: false }
    return describeMirrors(request, access, west.image(), { get: () => undefined }, null).topics?.length
  }
  assert.deepEqual(['DESCRIBE other', 'DESCRIBE t', 'ALTER cluster', 'CLUSTER_ACTION cluster'].map(visibleWith), [0, 1, 1, 1])
  const writer = new MetricWriter()
  await west.run(leader().collectMetrics(writer))
  const metrics = writer.finish()
  assert.match(metrics, /^odradek_mirror_lag_records\{link="east",topic="t"\} 0$/m)
  assert.match(metrics, /^odradek_mirror_partitions\{link="east",state="mirroring"\} 1$/m)
})
