import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../base/units.ts'
import { imageOf, restoreImage } from '../../sim/disk-image.ts'
import { QuorumWorld } from '../../sim/quorum-world.ts'
import { slowSyncs } from '../../sim/slowness.ts'

async function elected(world: QuorumWorld, limitMs = 2_000) {
  await world.until(() => world.leader() !== null, limitMs)
  const leader = world.leader()
  assert.ok(leader !== null)
  return leader
}

async function startAll(world: QuorumWorld, ids: readonly number[]) {
  for (const id of ids) await world.start(id)
}

function append(world: QuorumWorld, text: string): number {
  const leader = world.leader()
  assert.ok(leader !== null, 'there is a leader')
  const offset = leader.node.append(leader.listener.leading, [Buffer.from(text)])
  assert.ok(offset !== null, 'the leader appends')
  return offset
}

const everyoneHas = (world: QuorumWorld, count: number) => () =>
  [...world.members.values()].every((member) => member.server === null || member.listener.values.length === count)

test('a single voter becomes leader immediately and commits alone', async () => {
  const world = new QuorumWorld(1, 1)
  await world.start(1)
  const leader = await elected(world, 50)
  append(world, 'a')
  await world.until(() => leader.listener.values.length === 1, 20)
})

test('a leader is elected soon after the second of three voters starts, and all voters and an observer see the committed records', async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const world = new QuorumWorld(3, seed)
    await world.start(1)
    await world.clock.advance(1_000)
    await world.start(2)
    const took = await world.until(() => world.leader() !== null, 400)
    assert.ok(took <= 150, `a leader after ${took} ms with seed ${seed}`)
    await world.start(3)
    const observer = await world.start(4)
    for (let i = 0; i < 20; i += 1) append(world, `value ${i}`)
    await world.until(() => observer.listener.values.length === 20 && everyoneHas(world, 20)(), 1_000)
    assert.equal(observer.listener.leaders.at(-1)?.id, world.leader()?.id)
    assert.equal(observer.listener.leaders.at(-1)?.endpoint?.port, 9190 + (world.leader()?.id ?? 0))
  }
})

test('a killed leader is replaced within a quarter of a second, and rejoins as a follower', async () => {
  const gaps: number[] = []
  for (let seed = 1; seed <= 15; seed += 1) {
    const world = new QuorumWorld(3, seed)
    await startAll(world, [1, 2, 3])
    const old = await elected(world)
    append(world, 'before')
    await world.until(everyoneHas(world, 1), 500)
    await world.clock.advance(3_000)
    world.kill(old.id, true)
    gaps.push(await world.until(() => world.leader() !== null, 3_000))
    append(world, 'after')
    await world.start(old.id)
    await world.until(everyoneHas(world, 2), 2_000)
  }
  gaps.sort((a, b) => a - b)
  assert.ok((gaps[7] ?? Infinity) <= 150, `half of the gaps within 150 ms: ${gaps.join(' ')}`)
  assert.ok((gaps.at(-1) ?? Infinity) <= 500, `all of the gaps within 500 ms: ${gaps.join(' ')}`)
})

test('a frozen leader is replaced after about a fetch timeout, and steps down when it resumes', async () => {
  for (let seed = 1; seed <= 5; seed += 1) {
    const world = new QuorumWorld(3, seed)
    await startAll(world, [1, 2, 3])
    const old = await elected(world)
    await world.clock.advance(2_000)
    world.freeze(old.id)
    const took = await world.until(() => [...world.members.values()].some((it) => it !== old && it.listener.leading >= 0), 3_000)
    assert.ok(took <= 1_500, `a leader after ${took} ms`)
    world.thaw(old.id)
    await world.until(() => old.listener.leading < 0 && old.node.leader.id !== old.id && old.node.leader.id > 0, 2_000)
  }
})

test('a leader transfers leadership immediately on shutdown', async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const world = new QuorumWorld(3, seed)
    await startAll(world, [1, 2, 3])
    const old = await elected(world)
    await world.clock.advance(1_000)
    const start = world.clock.mono()
    const stopping = old.node.stop()
    await world.until(() => [...world.members.values()].some((it) => it !== old && it.listener.leading >= 0), 1_000)
    const took = world.clock.mono() - start
    assert.ok(took <= 40, `leadership was transferred in ${took} ms`)
    await world.until(() => old.node.describe() !== '', 10)
    await world.clock.advance(1_500)
    await stopping
  }
})

test('a leader commits its pending records before it shuts down', async () => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const world = new QuorumWorld(3, seed)
    await startAll(world, [1, 2, 3])
    const old = await elected(world)
    await world.clock.advance(1_000)
    append(world, 'in flight')
    await world.stop(old.id)
    assert.deepEqual(old.listener.values, ['in flight'], `seed ${seed}`)
  }
})

test('an append from a listener callback is accepted, and an append for an old epoch is rejected', async () => {
  const world = new QuorumWorld(3, 5)
  await startAll(world, [1, 2, 3])
  for (const member of world.members.values()) {
    member.listener.onLeading = (epoch) => {
      assert.equal(member.node.append(epoch, [Buffer.from('x'), Buffer.from('y')]), member.node.logEndOffset - 1)
    }
  }
  const leader = await elected(world)
  assert.equal(leader.node.append(leader.listener.leading - 1, [Buffer.from('z')]), null)
  await world.until(everyoneHas(world, 2), 500)
  leader.node.resign(leader.listener.leading)
  await world.until(() => leader.listener.leading < 0, 50)
  leader.node.redeliver()
  assert.deepEqual(leader.listener.values.slice(0, 2), ['x', 'y'])
})

test('a voter that is far behind and a new observer both fetch a snapshot and then the log', async () => {
  const world = new QuorumWorld(3, 7)
  await startAll(world, [1, 2, 3])
  const leader = await elected(world)
  const lagging = [1, 2, 3].find((id) => id !== leader.id) ?? 0
  append(world, 'value 0')
  await world.until(everyoneHas(world, 1), 500)
  world.kill(lagging, true)
  for (let round = 0; round < 3; round += 1) {
    for (let i = 0; i < 50; i += 1) append(world, `round ${round} value ${i}`)
    await world.until(() => leader.listener.endOffset === leader.node.logEndOffset, 500)
    const values = leader.listener.values.map((value) => Buffer.from(value))
    let written = false
    void leader.node.writeSnapshot(leader.listener.endOffset, [values.slice(0, 10), values.slice(10)]).then(() => (written = true))
    await world.until(() => written, 500)
    assert.equal(leader.node.bytesSinceSnapshot, 0)
  }
  append(world, 'last')
  const restarted = await world.start(lagging)
  const observer = await world.start(9)
  await world.until(() => restarted.listener.values.length === 152 && observer.listener.values.length === 152, 2_000)
  assert.equal(restarted.listener.snapshots, 1)
  assert.equal(observer.listener.snapshots, 1)
  assert.deepEqual(restarted.listener.values, leader.listener.values)
  leader.node.redeliver()
  assert.equal(leader.listener.values.length, 152)
})

test('committed records and snapshots survive a simultaneous power loss of all three voters', async () => {
  for (let seed = 1; seed <= 5; seed += 1) {
    const world = new QuorumWorld(3, seed)
    await startAll(world, [1, 2, 3])
    const leader = await elected(world)
    for (let i = 0; i < 30; i += 1) append(world, `value ${i}`)
    await world.until(() => leader.listener.values.length === 30, 500)
    let written = false
    void leader.node
      .writeSnapshot(leader.listener.endOffset, [leader.listener.values.map((value) => Buffer.from(value))])
      .then(() => (written = true))
    await world.until(() => written, 500)
    append(world, 'one more')
    await world.until(() => leader.listener.values.length === 31, 500)
    for (const id of [1, 2, 3]) world.kill(id, true)
    await startAll(world, [1, 2, 3])
    await elected(world)
    await world.until(everyoneHas(world, 31), 2_000)
  }
})

test('a voter stops and keeps its log if restored voters have repeated its epoch, and end within one of its batches', async () => {
  const world = new QuorumWorld(3, 1)
  await startAll(world, [1, 2, 3])
  await elected(world)
  append(world, 'shared')
  await world.until(everyoneHas(world, 1), 500)
  for (const id of [1, 2, 3]) world.kill(id)
  const backups = new Map([1, 2].map((id) => [id, imageOf(world.member(id).disk, `/data/${id}`)]))

  await startAll(world, [1, 2])
  const first = await elected(world)
  const epoch = first.listener.leading
  const other = first.id === 1 ? 2 : 1
  world.kill(other)
  const uncommitted = ['a', 'b'].map((it) => Buffer.from(it))
  const lastOffset = first.node.append(epoch, uncommitted) ?? assert.fail()
  await world.clock.advance(10)
  world.kill(first.id)

  restoreImage(world.member(other).disk, `/data/${other}`, backups.get(other) ?? assert.fail())
  await startAll(world, [other, 3])
  assert.equal((await elected(world)).listener.leading, epoch)
  assert.equal(append(world, 'shorter'), lastOffset - 1)

  const segment = `/data/${first.id}/__cluster_metadata-0/00000000000000000000.log`
  const stored = first.disk.readSmall(segment)
  await world.start(first.id)
  await assert.rejects(world.clock.advance(2_000), new RegExp(`lacks records that this node holds below offset ${lastOffset + 1}`))
  assert.deepEqual(first.disk.readSmall(segment), stored)
})

test('a disk failure is reported once, and the node leaves the quorum', async () => {
  const failures: string[] = []
  const world = new QuorumWorld(3, 3, { onFailure: (error) => failures.push(error.code) })
  await startAll(world, [1, 2, 3])
  const leader = await elected(world)
  leader.disk.fault = (action) => (action === 'sync' ? 'EIO' : null)
  append(world, 'lost')
  await world.until(() => failures.length === 1, 100)
  assert.equal(leader.node.append(leader.listener.leading, [Buffer.from('more')]), null)
  await world.until(() => [...world.members.values()].some((it) => it !== leader && it.listener.leading >= 0), 3_000)
  assert.deepEqual(failures, ['EIO'])
})

test('slow disks cause no election, and a commit waits only for the disks of a majority', async () => {
  const syncMs = 4_000
  for (const slow of [[0], [1], [0, 1], [1, 2], [0, 1, 2]]) {
    const world = new QuorumWorld(3, 1)
    await startAll(world, [1, 2, 3])
    const leader = await elected(world)
    await world.clock.advance(1_000)
    const linesBefore = world.lines.length
    for (const afterLeader of slow) world.slowDown(((leader.id - 1 + afterLeader) % 3) + 1, () => syncMs)
    append(world, 'a')
    const took = await world.until(() => leader.listener.values.length === 1, syncMs + 50)
    assert.ok(slow.length === 1 ? took < 50 : took >= syncMs, `${took} ms with ${slow.join()}`)
    append(world, 'b')
    await world.until(everyoneHas(world, 2), 3 * syncMs)
    assert.deepEqual(world.lines.slice(linesBefore), [])
  }
})

test('records appended during an fsync wait for the next fsync', async () => {
  const world = new QuorumWorld(1, 1)
  await world.start(1)
  const { listener } = await elected(world)
  world.slowDown(1, () => 100)
  append(world, 'a')
  await world.clock.advance(50)
  append(world, 'b')
  await world.clock.advance(140)
  assert.deepEqual(listener.values, ['a'])
  await world.clock.advance(20)
  assert.deepEqual(listener.values, ['a', 'b'])
})

test('a rounding error in the stopped clock of a voter does not make its timer spin', async (t) => {
  const syncMs = 100_000
  const keyOf = (id: number) => ({ id, directoryId: NO_UUID })
  const vote = { kind: 'vote', epoch: 1, candidate: keyOf(2), voter: keyOf(1), lastEpoch: 0, lastOffset: 0, preVote: false } as const
  // The vote sets an election deadline, and its fsync stops the voter's clock. The world's time is then much larger than the deadline, and
  // has fewer fractional bits. For some of these fractions, the timer is rounded down and fires just before the deadline.
  for (const fractionMs of [0.1, 0.2, 0.3, 0.4, 0.6, 0.7, 0.8, 0.9]) {
    const world = new QuorumWorld(3, 1)
    const { node, disk, process } = await world.start(1)
    await world.clock.advance(fractionMs)
    disk.slowSyncs = slowSyncs(
      () => process,
      () => (process.isBlocked ? 0 : syncMs),
    )
    void node.handleRequest(vote, 0)
    await world.clock.settle()
    assert.ok(process.isBlocked)
    disk.slowSyncs = null
    await world.clock.advance(syncMs)

    // The clock throws if timers keep firing while no time passes.
    const dials = t.mock.method(process, 'dial')
    await world.clock.advance(syncMs)
    assert.ok(dials.mock.callCount() > 0, 'the voter asks for votes after its deadline')
  }
})
