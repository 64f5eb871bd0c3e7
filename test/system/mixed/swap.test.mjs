// @tier integration, full
// @always upgrades
// @alone keeps both cores busy
// @seconds 95
// A Kafka cluster with default timeouts becomes an Odradek cluster and then Kafka again, one node at a time, on the same directories and
// server.properties.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../rig/build.mjs'
import { without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { LoadedCluster } from './loaded-cluster.mjs'

const options = { skip: without('java', 'kafka43'), timeout: 600_000 }
const upgradeType = 1
const levelsOfKafka44 = [
  { feature: 'metadata.version', maxVersionLevel: 33, upgradeType },
  { feature: 'share.version', maxVersionLevel: 2, upgradeType },
]

test(
  'Kafka 4.3.1 with SASL_SSL and ACLs becomes Odradek under load, and a node can go back until the features are upgraded',
  options,
  (t) =>
    LoadedCluster.run(t, { kinds: ['kafka43', 'kafka43', 'kafka43'], security: 'sasl_ssl' }, async (loaded) => {
      const { cluster } = loaded
      const upgrade = () => cluster.ask('updateFeatures', 2, { timeoutMs: 30_000, featureUpdates: levelsOfKafka44 })
      await loaded.swapAll('odradek')

      await loaded.swap(cluster.node(1), 'kafka43')
      assert.equal((await upgrade()).errorCode, ErrorCode.INVALID_UPDATE_VERSION)

      await loaded.swap(cluster.node(1), 'odradek')
      const { errorCode, errorMessage } = await upgrade()
      assert.equal(errorCode, ErrorCode.NONE, errorMessage)
      await loaded.report('the upgrade of the feature levels')
    }),
)

const variants = /** @type {const} */ ([
  ['in plaintext, with a dynamic quorum', { security: 'plaintext', dynamicQuorum: true }],
  ['with SASL_SSL and ACLs, and a static quorum', { security: 'sasl_ssl' }],
])

for (const [name, settings] of runsAllVariants ? variants : []) {
  test(`three Kafka nodes become Odradek and then Kafka again under load, ${name}`, options, (t) =>
    LoadedCluster.run(t, { kinds: ['kafka', 'kafka', 'kafka'], ...settings }, async (loaded) => {
      await loaded.swapAll('odradek')
      await loaded.swapAll('kafka')
    }),
  )
}
