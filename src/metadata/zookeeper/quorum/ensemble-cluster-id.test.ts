import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryZooKeeper } from '../../../sim/zookeeper/memory/client.ts'
import { MemoryEnsemble } from '../../../sim/zookeeper/memory/ensemble.ts'
import { paths } from '../znodes/paths.ts'
import { clusterIdIn } from '../znodes/registration.ts'
import { ensembleClusterId } from './ensemble-cluster-id.ts'

function world(seed: number) {
  const clock = new ManualClock()
  const prng = new Prng(seed)
  const ensemble = new MemoryEnsemble(clock, prng, { sessionTimeoutMs: 3_000, latencyMs: 5 })
  const clients: MemoryZooKeeper[] = []
  const open = (): MemoryZooKeeper => {
    const client = new MemoryZooKeeper(ensemble)
    clients.push(client)
    return client
  }
  const propose = (id: string, connectionTimeoutMs = 10_000): Promise<string> =>
    ensembleClusterId({ clock, log: { write: () => {} } }, open, id, connectionTimeoutMs).catch(String)
  return { clock, prng, ensemble, clients, propose }
}

test('nodes that start at once on an empty ensemble get the same cluster id, also across lost connections and sessions', async () => {
  for (let seed = 1; seed <= 40; seed += 1) {
    const { clock, prng, ensemble, clients, propose } = world(seed)
    const ids = Promise.all(['a', 'b', 'c'].map((id) => propose(id)))
    for (const client of clients.slice(0, seed % 4)) {
      await clock.advance(prng.below(60))
      client.disconnect(prng.below(5_000))
    }
    await clock.advance(20_000)
    const late = propose('d')
    await clock.advance(1_000)
    const stored = clusterIdIn(ensemble.get(paths.clusterId).data.toString())
    assert.deepEqual([...(await ids), await late], [stored, stored, stored, stored], `seed ${seed}`)
  }
})

test('the ensemble of a Kafka cluster is refused and not changed', async () => {
  const { clock, ensemble, propose } = world(1)
  ensemble.execute(ensemble.beginSession(), [{ op: 'create', path: paths.controllerEpoch, data: Buffer.from('7'), mode: 'persistent' }])
  const outcome = propose('a')
  await clock.advance(1_000)
  assert.match(await outcome, /holds an Apache Kafka cluster/)
  assert.equal(ensemble.exists('/odradek'), null)
})

test('an ensemble that stays unreachable ends the wait', async () => {
  const { clock, clients, propose } = world(1)
  const outcome = propose('a', 1_000)
  await clock.advance(20)
  clients[0]?.disconnect(2_500)
  await clock.advance(10_000)
  assert.match(await outcome, /No ZooKeeper session was established within 1000 ms/)
})
