// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { deleteRecords, planDeletion } from '../../../admin/records/delete-records.ts'
import type { NodeId, Offset } from '../../../base/units.ts'
import { MIN_ISR } from '../../../config/default-min-isr.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, batchOf, createTopic, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }
const count = 6
const segment = `/data/t-0/${'0'.repeat(20)}.log`
const valueAt = (offset: Offset): string => `value ${offset}`

/** Writes equal batches of one record each. A clean restart then puts them below the recovery point. Node 1 is the controller. */
async function setUp(replicas = 1, configs: Readonly<Record<string, string>> = {}): Promise<ClusterWorld> {
  const properties = { 'log.dirs': '/data', 'odradek.log.scrub.interval.ms': '1000' }
  const world = new ClusterWorld(replicas + 1, 1, properties, { controllers: 1, hasSeparateRoles: true })
  await world.startAll()
  await createTopic(world, 't', replicas, configs)
  for (let offset = 0; offset < count; offset++) await produce(world, offset)
  if (replicas > 1) await world.stop(3)
  await restart(world, 'stop')
  return world
}

async function produce(world: ClusterWorld, offset: Offset): Promise<void> {
  const client = world.client()
  await world.run(client.produce(at, [{ key: Buffer.of(offset), value: Buffer.from(valueAt(offset)) }], { timeoutMs: requestMs }))
  client.close()
}

async function restart(world: ClusterWorld, how: 'stop' | 'kill' | 'power loss', meanwhile = (): void => {}): Promise<void> {
  if (how === 'stop') await world.stop(2)
  else world.kill(2, how === 'power loss')
  meanwhile()
  const incarnation = world.start(2)
  await world.until(() => incarnation.started && world.leaderOf('t', 0) === 2, 20_000)
}

/** The value at each offset from `from` on; null where the fetch fails. */
async function readEach(world: ClusterWorld, from: Offset, until: Offset, id: NodeId = 2): Promise<readonly (string | null)[]> {
  const values: (string | null)[] = []
  const client = world.client()
  assert.equal(world.leaderOf('t', 0), id)
  for (let offset = from; offset < until; offset++) {
    const fetched = await world.run(client.fetch(at, offset, { timeoutMs: 500, maxWaitMs: 10 })).catch((error: unknown) => {
      assert.match(String(error), /CORRUPT_MESSAGE/)
      return null
    })
    values.push(fetched === null ? null : (textsOf(fetched.records)[0] ?? ''))
  }
  client.close()
  return values
}

function expected(from: Offset, until: Offset, corrupt: readonly Offset[] = []): readonly (string | null)[] {
  return Array.from({ length: until - from }, (_unused, i) => (corrupt.includes(from + i) ? null : valueAt(from + i)))
}

async function problemsOf(world: ClusterWorld): Promise<string> {
  const admin = world.admin()
  const { problems } = evaluateHealth(await world.run(readHealthState(admin)))
  admin.close()
  return problems.map((it) => `${it.kind}: ${it.message}`).join('\n')
}

async function deleteBefore(world: ClusterWorld, offset: Offset): Promise<void> {
  await ask(world, 2, apis.deleteRecords, { topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: requestMs })
}

/** `size` is that of one batch. */
type Damage = (content: Buffer, size: number) => Buffer

function damage(world: ClusterWorld, change: Damage): Buffer {
  const { disk } = world.node(2)
  const content = Buffer.from(disk.readSmall(segment))
  const damaged = change(content, content.readInt32BE(8) + 12)
  disk.replaceSmallSync(segment, damaged)
  return damaged
}

const fill =
  (batch: number, from: number, bytes: number, value: number): Damage =>
  (content, size) =>
    content.fill(value, batch * size + from, batch * size + from + bytes)
const record = (batch: number): Damage => fill(batch, 68, 1, 0x55)

const damages: readonly (readonly [string, Damage, readonly Offset[]])[] = [
  ['a changed record', record(2), [2]],
  ['a changed first batch', record(0), [0]],
  ['a changed last batch', record(5), [5]],
  ['two changed batches', (content, size) => record(1)(record(3)(content, size), size), [1, 3]],
  ['a raised offset', fill(2, 6, 1, 1), [2]],
  ['a raised leader epoch', fill(2, 14, 1, 1), [2]],
  ['a changed length', fill(2, 9, 1, 1), [2]],
  ['zeros across two batches', fill(2, 0, 100, 0), [2, 3]],
  ['a file that ends within a header', (content, size) => content.subarray(0, 4 * size + 20), [4, 5]],
  ['a file that ends between batches', (content, size) => content.subarray(0, 4 * size), [4, 5]],
]
for (const [name, change, corrupt] of damages) {
  test(`a sole replica that starts with ${name} serves the rest, and fails health until the records are deleted`, async () => {
    const world = await setUp()
    const end = Math.max(...corrupt) + 1
    let damaged: Buffer = Buffer.alloc(0)
    // After a crash, the offsets of a batch without a header are unknown, and the log would continue further on.
    await restart(world, name.endsWith('header') ? 'stop' : 'kill', () => (damaged = damage(world, change)))
    await produce(world, count)
    for (const how of ['stop', 'power loss'] as const) {
      assert.deepEqual(await readEach(world, 0, count + 1), expected(0, count + 1, corrupt))
      await restart(world, how)
      assert.match(await problemsOf(world), new RegExp(`^replica-corrupt: .* t-0 on broker 2 .*--partition 0 --before ${end}"\\.$`))
    }
    assert.deepEqual(world.node(2).disk.readSmall(segment), damaged)
    await deleteBefore(world, end)
    // The scrubber runs, and the log start offset is checkpointed.
    await world.clock.advance(6_000)
    assert.equal(await problemsOf(world), '')
    await restart(world, 'kill')
    assert.equal(await problemsOf(world), '')
    assert.deepEqual(await readEach(world, end, count + 1), expected(end, count + 1))
  })
}

test('the corrupt records of a compacted topic can be deleted, and no others', async () => {
  const world = await setUp(1, { 'cleanup.policy': 'compact' })
  await restart(world, 'kill', () => damage(world, record(2)))
  for (const offset of [4, 3]) await deleteBefore(world, offset)
  assert.equal(await problemsOf(world), '')
  assert.deepEqual(await readEach(world, 3, count), expected(3, count))
})

for (const how of ['stop', 'kill'] as const)
  test(`after a ${how}, a missing oldest segment is corruption, and not a deletion`, async () => {
    const world = await setUp(1, { 'segment.ms': '1000' })
    await world.clock.advance(2_000)
    await produce(world, count)
    const { disk } = world.node(2)
    const backup = Buffer.from(disk.readSmall(segment))
    await world.clock.advance(6_000)
    await restart(world, how, () => disk.remove(segment))
    assert.deepEqual(await readEach(world, count - 1, count + 1), [null, valueAt(count)])
    assert.match(await problemsOf(world), /^replica-corrupt: .* at offsets 0 to 5 /)
    await restart(world, 'stop', () => disk.replaceSmallSync(segment, backup))
    assert.deepEqual(await readEach(world, 0, count + 1), expected(0, count + 1))
  })

test('a segment that was deleted just before a kill is not missed', async () => {
  const world = await setUp(1, { 'segment.ms': '1000' })
  await world.clock.advance(2_000)
  await produce(world, count)
  await world.clock.advance(6_000)
  await deleteBefore(world, count)
  await restart(world, 'kill')
  assert.equal(world.node(2).disk.exists(segment), false)
  assert.equal(await problemsOf(world), '')
})

test('a restored file ends the corruption', async () => {
  for (const batch of [2, 5]) {
    const world = await setUp()
    const backup = Buffer.from(world.node(2).disk.readSmall(segment))
    await restart(world, 'kill', () => damage(world, record(batch)))
    await produce(world, count)
    await restart(world, 'stop', () => damage(world, () => backup))
    assert.deepEqual(await readEach(world, 0, count + 1), expected(0, count + 1))
    assert.equal(await problemsOf(world), '')
  }
})

test('the last in-sync replica serves its valid batches until a broker with another replica starts', async () => {
  const world = await setUp(2)
  await restart(world, 'kill', () => damage(world, record(2)))
  await produce(world, count)
  assert.deepEqual(await readEach(world, 0, count + 1), expected(0, count + 1, [2]))
  world.start(3)
  await world.until(() => world.leaderOf('t', 0) === 3 && world.partition('t', 0)?.isr.length === 2, 20_000)
  assert.deepEqual(await readEach(world, 0, count + 1, 3), expected(0, count + 1))
  assert.doesNotMatch(await problemsOf(world), /replica-corrupt/)
})

test('the last in-sync replica does not lead with a corrupt end that another replica has', async () => {
  const world = await setUp(2)
  world.kill(2)
  damage(world, record(5))
  for (const id of [2, 3]) world.start(id)
  await world.until(() => world.partition('t', 0)?.isr.length === 2, 20_000)
  assert.deepEqual(await readEach(world, 0, count, 3), expected(0, count))
})

test('corruption that a read has found is still reported after a clean restart', async () => {
  const world = await setUp()
  const file = world.node(2).disk.fileAt(segment) ?? assert.fail()
  file.corrupt((file.size / count) * 2 + 68, Buffer.of(0x55))
  assert.deepEqual(await readEach(world, 0, count), expected(0, count, [2]))
  assert.match(await problemsOf(world), /^replica-corrupt: .* at offset 2 /)
  await restart(world, 'stop')
  assert.match(await problemsOf(world), /^replica-corrupt: .*--before 3"/)
})

test('a digit that raises the checkpointed log start offset deletes nothing', async () => {
  const world = await setUp()
  await deleteBefore(world, 1)
  const { disk } = world.node(2)
  const path = '/data/log-start-offset-checkpoint'
  for (const [how, digit] of [
    ['stop', 4],
    ['kill', 9],
    ['power loss', 5],
  ] as const) {
    await restart(world, how, () =>
      disk.replaceSmallSync(
        path,
        disk
          .readSmall(path)
          .toString()
          .replace(/t 0 \d/, `t 0 ${digit}`),
      ),
    )
    assert.deepEqual(await readEach(world, 1, count), expected(1, count))
    assert.match(world.lines.join('\n'), new RegExp(`checkpoint-unreadable: The checkpointed log start offset ${digit} `))
  }
})

test('the remedy of health also works for corrupt records that a leader has accepted below the minimum ISR', async () => {
  const properties = { 'log.dirs': '/data', 'odradek.log.scrub.interval.ms': '1000' }
  const world = new ClusterWorld(4, 1, properties, { controllers: 1, hasSeparateRoles: true })
  await world.startAll()
  await createTopic(world, 't', 3)
  for (const id of [3, 4]) await world.stop(id)
  for (let offset = 0; offset < count; offset++) {
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: batchOf(valueAt(offset)) }] }]
    await ask(world, 2, apis.produce, { acks: 1, timeoutMs: requestMs, topicData }, 12)
  }
  await restart(world, 'stop', () => damage(world, record(2)))
  for (const id of [3, 4]) world.start(id)
  await world.clock.advance(10_000)
  assert.match(await problemsOf(world), /--before 3"\. They are not committed yet, so first run ".* --topic t min\.insync\.replicas=1"/)

  const admin = world.admin()
  await world.run(alterConfigs(admin, [{ type: 'topic', name: 't', changes: [{ name: MIN_ISR, operation: 'set', value: '1' }] }]))
  await world.run(deleteRecords(admin, await world.run(planDeletion(admin, { topic: 't' }, { type: 'offset', offset: 3 }))))
  await world.run(alterConfigs(admin, [{ type: 'topic', name: 't', changes: [{ name: MIN_ISR, operation: 'delete' }] }]))
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 30_000)
  assert.deepEqual(await readEach(world, 3, count, world.leaderOf('t', 0)), expected(3, count))
})
