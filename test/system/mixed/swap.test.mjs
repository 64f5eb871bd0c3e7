// @tier full
// A Kafka cluster with default timeouts becomes an Odradek cluster and then Kafka again, one node at a time, on the same directories and
// server.properties. swap-short.test.mjs is the form for CI.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { LoadedCluster } from './loaded-cluster.mjs'

const cases = /** @type {const} */ ([
  ['in plaintext, with a dynamic quorum', { security: 'plaintext', dynamicQuorum: true }],
  ['with SASL_SSL and ACLs, and a static quorum', { security: 'sasl_ssl' }],
])

for (const [name, options] of cases) {
  test(`three Kafka nodes become Odradek and then Kafka again under load, ${name}`, { skip: without('java'), timeout: 600_000 }, (t) =>
    LoadedCluster.run(t, { kinds: ['kafka', 'kafka', 'kafka'], ...options }, async (loaded) => {
      for (const kind of /** @type {const} */ (['odradek', 'kafka'])) {
        // The active controller goes last, so that each program's controller serves the other program's brokers.
        const controller = await loaded.cluster.activeController()
        for (const node of [...loaded.cluster.nodes.filter((it) => it !== controller), controller]) await loaded.swap(node, kind)
      }
    }),
  )
}
