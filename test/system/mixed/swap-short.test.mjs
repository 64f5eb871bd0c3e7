// @tier integration
// @alone keeps both cores busy
// @seconds 55
// The form of swap.test.mjs for CI. It skips the last two steps back to Kafka, because most of the time goes into starting JVMs.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { LoadedCluster } from './loaded-cluster.mjs'

test('three Kafka nodes become Odradek under load, and one becomes Kafka again', { skip: without('java'), timeout: 300_000 }, (t) =>
  LoadedCluster.run(t, { kinds: ['kafka', 'kafka', 'kafka'] }, async (loaded) => {
    for (const node of loaded.cluster.nodes) await loaded.swap(node, 'odradek')
    await loaded.swap(loaded.cluster.node(1), 'kafka')
  }),
)
