import assert from 'node:assert/strict'
import { test } from 'node:test'
import { durablePointFileName } from '../metadata/quorum/durable-point.ts'
import { QuorumWorld } from './quorum-world.ts'

const directory = (id: number): string => `/data/${id}/__cluster_metadata-0`

async function filled(voters: number): Promise<QuorumWorld> {
  const world = new QuorumWorld(voters, 1)
  for (let id = 1; id <= voters; id += 1) await world.start(id)
  await world.until(() => world.leader() !== null, 5_000)
  for (let value = 0; value < 20; value += 1) {
    const leader = world.leader()
    leader?.node.append(leader.listener.leading, [Buffer.from(`value ${value} ${'x'.repeat(100)}`)])
    await world.clock.advance(20)
  }
  return world
}

/** Flips a bit in the middle of a flushed log or snapshot. */
function corrupt(world: QuorumWorld, id: number, kind: '.log' | '.checkpoint' = '.log'): void {
  const { disk } = world.member(id)
  const name = disk.list(directory(id)).find((it) => it.endsWith(kind)) ?? ''
  const file = disk.fileAt(`${directory(id)}/${name}`)
  assert.ok(file !== undefined && file.size > 1_000)
  const at = file.size >> 1
  const byte = Buffer.alloc(1)
  file.read(at, byte)
  file.corrupt(at, Buffer.of((byte[0] ?? 0) ^ 4))
}

test('a voter with corruption below its durable point does not vote until it has recovered its log', async () => {
  const world = await filled(3)
  const leader = world.leader()?.id ?? 1
  const [corrupted = 2, other = 3] = [1, 2, 3].filter((it) => it !== leader)
  world.kill(corrupted)
  corrupt(world, corrupted)
  world.kill(leader)
  await world.start(corrupted)
  await world.clock.advance(8_000)
  assert.equal(world.leader(), null, 'a voter that lost records must not help to elect a leader')
  assert.equal(world.member(corrupted).listener.values.length, 0)
  await world.start(leader)
  await world.until(() => world.member(corrupted).listener.values.length === 20, 8_000)
  await world.until(() => world.lines.some((it) => it.includes('metadata-log-restored')), 8_000)
  const now = world.leader()?.id ?? 0
  world.kill(now)
  await world.until(() => world.leader() !== null, 8_000)
  assert.ok([corrupted, other, leader].includes(world.leader()?.id ?? 0), 'the recovered voter votes again')
})

test('with two voters, the corrupt one votes for the intact one and recovers its log from it', async () => {
  const world = await filled(2)
  for (const id of [1, 2]) world.kill(id)
  corrupt(world, 2)
  await world.start(1)
  await world.start(2)
  await world.until(() => world.leader() !== null, 8_000)
  assert.equal(world.leader()?.id, 1)
  await world.until(() => world.member(2).listener.values.length === 20, 8_000)
})

test('a torn tail above the durable point is truncated and is not treated as corruption', async () => {
  const world = await filled(3)
  world.kill(2)
  const { disk } = world.member(2)
  const name = disk.list(directory(2)).find((it) => it.endsWith('.log')) ?? ''
  const file = disk.fileAt(`${directory(2)}/${name}`)
  file?.write(file.size, Buffer.alloc(40, 7))
  await world.start(2)
  assert.ok(!world.lines.some((it) => it.includes('metadata-log-rotten')))
})

test('a leader does not serve a corrupt snapshot, and requests a new one', async () => {
  const world = await filled(3)
  const leader = world.leader()
  assert.ok(leader !== null)
  const { node, listener } = leader
  const write = async (): Promise<void> => {
    let written = false
    const values = listener.values.map((value) => Buffer.from(value))
    void node.writeSnapshot(listener.endOffset, [values]).then(() => (written = true))
    await world.until(() => written, 1_000)
  }
  await write()
  corrupt(world, leader.id, '.checkpoint')
  const observer = await world.start(4)
  await world.until(() => world.lines.some((it) => it.includes('metadata-snapshot-rotten')), 1_000)
  assert.equal(node.bytesSinceSnapshot, Infinity)
  await write()
  assert.equal(node.bytesSinceSnapshot, 0)
  await world.until(() => observer.listener.values.length === 20, 1_000)
})

test('a single voter with a corrupt log refuses to start, keeps its files and names a remedy', async () => {
  const world = await filled(1)
  world.kill(1)
  corrupt(world, 1)
  const { disk } = world.member(1)
  const logs = (): readonly string[] => disk.list(directory(1)).filter((it) => it.endsWith('.log'))
  const before = logs().map((name) => disk.readSmall(`${directory(1)}/${name}`))
  await assert.rejects(world.start(1), /only voter.*restore/)
  const after = logs().map((name) => disk.readSmall(`${directory(1)}/${name}`))
  assert.deepEqual(after, before)
  assert.ok(disk.exists(`${directory(1)}/${durablePointFileName}`))
})
