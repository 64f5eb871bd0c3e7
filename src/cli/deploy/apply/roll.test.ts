// The invariants of a roll, one by one. Node 1 is the active controller, so the order is 2, 3, 1.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { faultKey, World } from './model-fixture.test.ts'

const change = { set: ['num.partitions=2'] }

async function installed(count = 3): Promise<World> {
  const world = new World(count)
  assert.equal(await world.apply(), 'ok', world.output)
  return world
}

/** Runs `fault` once, a second after node 2 is in sync with the change. */
function whileSettling(world: World, fault: () => unknown): void {
  const node = world.node(2)
  world.onTime = () => {
    if (!world.restarts.includes(2) || world.now < (node.started?.at ?? 0) + node.startMs + 1_000) return
    world.onTime = () => {}
    fault()
  }
}

test('a node that exits a second after it is in sync is reverted, and no other node is changed', async () => {
  const world = await installed()
  whileSettling(world, () => (world.node(2).started = null))
  assert.equal(await world.apply(change), 'failed')
  assert.deepEqual([world.restarts, world.isUp(world.node(2)), world.node(2).running('num.partitions')], [[2], true, undefined])
})

test('a node that systemd has restarted between two polls is reverted', async () => {
  const world = await installed()
  whileSettling(world, () => world.start(world.node(2)))
  assert.equal(await world.apply(change), 'failed')
  assert.match(world.output, /node 2 exited after its start. It has its previous release/)
})

test('a node that falls out of sync must stay in sync for two seconds again', async () => {
  const world = await installed()
  const node = world.node(2)
  let inSyncMs = 0
  whileSettling(world, () => (node.startMs = 4_000))
  world.onEvent = (event) => void (event === 'confirm 2' && (inSyncMs = world.now - (node.started?.at ?? 0) - node.startMs))
  assert.equal(await world.apply(change), 'ok')
  assert.ok(inSyncMs >= 2_000, `confirmed after ${inSyncMs} ms`)
})

test('one node starts at a time, even if the cluster could spare two', async () => {
  const world = await installed(5)
  assert.equal(await world.apply(change), 'ok')
  assert.match(world.events.filter((it) => /^(?:restart|confirm)/.test(it)).join(), /^(?:restart (\d),confirm \1,?){5}$/)
})

test('a node with an unconfirmed change goes first', async () => {
  const world = await installed()
  const node = world.node(3)
  node.undo = { files: node.files, release: node.release }
  assert.equal(await world.apply(change), 'ok')
  assert.deepEqual(world.restarts, [3, 2, 1])
})

test('--allow-downtime does not accept an obstacle that waiting can remove', async () => {
  const world = await installed()
  world.node(3).started = null
  assert.equal(await world.apply({ ...change, host: ['h2'], allowDowntime: true }), 'failed')
  assert.match(world.output, /node 2 is not safe to stop/)
  assert.deepEqual(world.restarts, [])
})

test('a running node is not reverted while it is unsafe to stop', async () => {
  const world = await installed()
  whileSettling(world, () => (world.node(1).started = world.node(3).started = null))
  assert.equal(await world.apply({ ...change, host: ['h2'] }), 'failed')
  assert.match(world.output, /It keeps the change, because it is not safe to stop/)
})

test('an edit during the run is kept on a host that needs no restart', async () => {
  const world = await installed()
  const node = world.node(3)
  node.edit('num.partitions', '2')
  world.start(node)
  world.onEvent = (event) => void (event === 'write 1' && node.edit('log.retention.hours', '-1'))
  assert.equal(await world.apply(change), 'failed')
  assert.match(world.output, /h3: server.properties was edited during this run/)
  assert.match(node.config, /log.retention.hours=-1/)
})

test('the model fails a run that does not end', async () => {
  const world = await installed()
  await assert.rejects(world.apply({ set: [`${faultKey}=hang`], timeout: Infinity }), /the run has not ended/)
})
