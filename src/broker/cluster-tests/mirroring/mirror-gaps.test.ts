// @tier integration
// @needs only-cpu
// Gaps at both ends of a mirror's log (M-2, M-23).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { describeMirrors } from '../../../admin/mirrors/describe-mirrors.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { changeLink, createLink } from '../../../admin/mirrors/links.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { mirrorOf } from '../../../metadata/mirrors.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildEmptyBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'

/** A round of every job. */
const syncMs = 5_000

/** Returns the first record's offset. */
function write(world: ClusterWorld, length: number) {
  const records = Array.from({ length }, () => ({ value: Buffer.from('v') }))
  return world.run(world.client().produce({ topic: 't', partition: 0 }, records, { timeoutMs: 30_000 }))
}

function offsetsOn(world: ClusterWorld, id: number) {
  return world.recordsOf(id, 't', 0).flatMap((it) => (String(it.value) === 'v' ? it.offset : []))
}

async function restart(world: ClusterWorld) {
  for (const id of world.nodes.keys()) world.kill(id)
  await world.startAll()
}

async function sites(keepsDeletedRecords: boolean, nodes = 1) {
  const { east, west } = await startSites({ west: { nodes, properties: { 'default.replication.factor': String(nodes) } } })
  await createTopic(east, 't', 1)
  const link = async (waitMs = syncMs) => {
    await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['t'], keepsDeletedRecords }))
    await west.clock.advance(waitMs)
  }
  const writeAndDelete = async (count: number, offset: number) => {
    await write(east, count)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
    const response = await ask(east, 1, apis.deleteRecords, { topics, timeoutMs: 1_000 })
    assert.equal(response.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  }
  const change = async (operation: 'pause' | 'resume') => {
    await west.run(changeLink(west.admin(), operation, 'east'))
    await west.clock.advance(syncMs)
  }
  const status = async () => {
    const { links, topics } = await west.run(describeMirrors(west.admin()))
    const { logStartOffset, highWatermark } = topics[0]?.partitions[0] ?? assert.fail()
    return [logStartOffset, highWatermark, ...links.flatMap((it) => it.problems).map((it) => it.detail)]
  }
  return { east, west, link, writeAndDelete, change, status }
}

test('records that were deleted before the link are no gap', async () => {
  const { link, writeAndDelete, status } = await sites(false)
  await writeAndDelete(7, 6)
  await link()
  assert.deepEqual(await status(), [6, 7])
})

for (const keepsDeletedRecords of [false, true]) {
  for (const isRestarted of [false, true]) {
    const when = isRestarted ? 'after a restart' : 'in its first second'
    test(`an empty mirror reports a gap ${when}, with keepsDeletedRecords=${keepsDeletedRecords}`, async () => {
      const { west, link, writeAndDelete, change, status } = await sites(keepsDeletedRecords)
      await link(isRestarted ? syncMs : 1_000)
      await change('pause')
      await writeAndDelete(7, 6)
      if (isRestarted) await restart(west)
      await change('resume')
      assert.deepEqual(await status(), [6, 7, 'The source deleted offsets 0 to 5 of partition 0 before they were copied.'])
    })
  }
}

for (const switchOver of [promote, failover]) {
  test(`${switchOver.name} reuses no offset of a gap at the end of the log`, async () => {
    const { east, west, link, writeAndDelete, change } = await sites(true, 3)
    await write(east, 3)
    await link()
    await change('pause')
    await writeAndDelete(7, 10)
    await change('resume')
    assert.deepEqual(mirrorOf(west.image(), 't')?.gaps, [{ partition: 0, from: 3, to: 10 }])
    await west.run<unknown>(switchOver(west.admin(), 'east', {}))
    // The reset marker has offset 10.
    assert.equal(await write(west, 1), 11)
    await restart(west)
    assert.equal(await write(west, 1), 12)
    await west.clock.advance(syncMs)
    for (const id of west.nodes.keys()) assert.deepEqual(offsetsOn(west, id), [0, 1, 2, 11, 12])
  })
}

test('a gap that is wider than a segment survives replication, a failback and a second switch', async () => {
  const { east, west, link, writeAndDelete, change } = await sites(true, 3)
  await write(east, 3)
  await link()
  await change('pause')
  const source = [...(east.node(1).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't') ?? assert.fail()
  for (let count = 0; count < 3; count += 1)
    source.appendAsLeader(buildEmptyBatch({}, 2e9), east.clock.wall(), false, { kind: 'coordinator', transactionVersion: 0 })
  const end = 6e9 + 10
  await writeAndDelete(7, end)
  await change('resume')
  await west.run(promote(west.admin(), 'east'))
  await write(west, 1)
  for (const id of west.nodes.keys()) assert.deepEqual(offsetsOn(west, id), [0, 1, 2, end + 1])

  const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
  await east.run(failback(east.admin(), plan))
  await east.clock.advance(syncMs)
  assert.deepEqual(mirrorOf(east.image(), 't')?.gaps, [])
  await east.run(promote(east.admin(), 'west'))
  await write(east, 1)
  assert.deepEqual(offsetsOn(east, 1), [0, 1, 2, end + 1, end + 3])
})

test('the reset marker also follows a gap in a log without any copies', async () => {
  const { east, west, link, writeAndDelete, change } = await sites(false)
  await link()
  await change('pause')
  await writeAndDelete(7, 7)
  await west.run(changeLink(west.admin(), 'resume', 'east'))
  await west.until(() => mirrorOf(west.image(), 't')?.gaps.length === 1, syncMs)
  east.kill(1)
  await west.run(failover(west.admin(), 'east', {}))
  assert.equal(await write(west, 1), 8)
  await restart(west)
  assert.equal(await write(west, 1), 9)
})
