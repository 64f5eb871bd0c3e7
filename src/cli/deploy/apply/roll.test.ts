// The invariants of a roll, one by one. Node 1 is the active controller, so the order is 2, 3, 1.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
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
  world.onEvent = (event) => {
    if (event === 'confirm 2') inSyncMs = world.now - (node.started?.at ?? 0) - node.startMs
  }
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
  world.onEvent = (event) => {
    if (event === 'write 1') node.edit('log.retention.hours', '-1')
  }
  assert.equal(await world.apply(change), 'failed')
  assert.match(world.output, /h3: server.properties was edited during this run/)
  assert.match(node.config, /log.retention.hours=-1/)
})

test('the model fails a run that does not end', async () => {
  const world = await installed()
  await assert.rejects(world.apply({ set: [`${faultKey}=hang`], timeout: Infinity }), /the run has not ended/)
})

const crashOfNode2 = /the last log line[^]*a process of node 2 has exited.*--ignore-crashes/
const crashes = {
  node: (world: World) => world.crash(world.node(2)),
  'further broker': (world: World) => void (world.node(2).brokers = ['first', 'second again']),
}

/** Only node 2 has the change. */
async function halfRolled(): Promise<World> {
  const world = await installed()
  world.node(2).brokers = ['first', 'second']
  assert.equal(await world.apply({ ...change, host: ['h2'] }), 'ok', world.output)
  return world
}

for (const [name, crash] of Object.entries(crashes)) {
  test(`the crash of an updated ${name} fails the run, up to its last step`, async () => {
    for (const [moment, restarts] of Object.entries({ 'drain 3': [2], 'restart 3': [2, 3], 'confirm 1': [2, 3, 1] })) {
      const world = await installed(moment === 'drain 3' ? 5 : 3)
      world.node(2).brokers = ['first', 'second']
      world.onEvent = (event) => {
        if (event === moment) crash(world)
      }
      assert.equal(await world.apply(change), 'failed')
      assert.match(world.output, crashOfNode2)
      assert.deepEqual([world.restarts, world.node(3).undo, world.node(3).isDrained], [restarts, null, false])
      world.onEvent = () => {}
      assert.equal(await world.apply(), moment === 'confirm 1' ? 'ok' : 'failed')
    }
  })

  test(`the crash of an updated ${name} between two runs stops each run until it is ignored`, async () => {
    const world = await halfRolled()
    crash(world)
    for (const flags of [{}, change]) {
      assert.deepEqual([await world.apply(flags), world.restarts], ['failed', []])
      assert.match(world.output, crashOfNode2)
    }
    assert.deepEqual([await world.apply({ ignoreCrashes: true }), world.restarts], ['ok', [3, 1]])
  })
}

test('a crash stops the roll, wherever the run before it was killed', async () => {
  for (const moment of ['restart 2', 'undrain 2', 'confirm 2']) {
    const world = await installed()
    world.onEvent = (event) => assert.notEqual(event, moment, 'killed')
    await assert.rejects(world.apply(change), /killed/)
    world.onEvent = () => {}
    world.crash(world.node(2))
    for (const flags of [{}, change]) assert.deepEqual([await world.apply(flags), world.restarts], ['failed', []], moment)
  }
})

test('a rollback or a repair is not stopped by a crash, and reaches the crashed node first', async () => {
  for (const flags of [{ rollback: true }, { set: [`${faultKey}=repaired`] }]) {
    const world = await halfRolled()
    await world.apply({ host: ['h3'] })
    world.crash(world.node(3))
    world.now += world.node(3).startMs
    assert.deepEqual([await world.apply(flags), world.restarts.slice(0, 2)], ['ok', [3, 2]])
  }
})

test('a reboot between two runs, or a crash after a finished roll, stops nothing', async () => {
  const world = await halfRolled()
  world.start(world.node(2))
  assert.equal(await world.apply(), 'ok')
  world.crash(world.node(2))
  world.node(3).edit(faultKey, 'edited')
  assert.deepEqual([await world.apply({ keepEdits: true }), world.restarts], ['ok', [3]])
})

test('the loss of an updated host stops the roll', async () => {
  const world = await installed()
  world.onEvent = (event) => {
    if (event === 'restart 3') world.node(2).isReachable = false
  }
  assert.deepEqual([await world.apply(change), world.restarts, world.node(3).undo], ['failed', [2, 3], null])
  assert.match(world.output, /Node 2 has the change, and may have crashed/)
})

test('a node is reverted if a broker that started after the first one exits', async () => {
  const world = await installed()
  world.onEvent = (event) => {
    if (event === 'undrain 2') world.node(2).brokers = ['first', 'second']
  }
  whileSettling(world, () => (world.node(2).brokers = ['first']))
  assert.equal(await world.apply(change), 'failed')
  assert.match(world.output, /node 2 exited after its start. It has its previous release/)
})

test('fewer brokers are refused while the last one holds replicas', async () => {
  const world = await installed()
  world.node(2).brokers = ['first', 'second', 'third']
  assert.equal(await world.apply({ set: ['odradek.server.brokers=3'] }), 'ok')
  assert.deepEqual([await world.apply({ set: ['odradek.server.brokers=2'] }), world.events], ['failed', []])
  assert.deepEqual(world.output.match(/node drain \d+/g), ['node drain 2002'])
})

test('one broker for each directory needs all its brokers, and is refused where a broker would lose a directory', async () => {
  const mode = 'odradek.server.brokers=per-directory'
  const world = await installed()
  const file = join(world.directory, 'admin/cluster.json')
  writeFileSync(file, readFileSync(file, 'utf8').replace('"/data"', '"/data,/b"'))
  assert.equal(await world.apply({ set: [mode] }), 'failed', world.output)
  assert.deepEqual([world.restarts, world.node(2).running('log.dirs')], [[2], '/data'], world.output)
  for (const id of [1, 2, 3]) world.node(id).brokers = ['first', 'second']
  assert.equal(await world.apply({ set: [mode] }), 'ok', world.output)
  await world.apply({ set: ['odradek.server.brokers=1'] })
  assert.match(world.output, /Broker 1001 would no longer run/)
  assert.equal(await world.apply({ set: ['odradek.server.brokers=2'] }), 'ok', world.output)
  await world.apply({ set: [mode] })
  assert.match(world.output, /each broker keeps only one directory/)
})
