// @tier full
// Migration from Kafka 4.3.1 at its default feature levels. The way back stays open until the operator upgrades them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../rig/build.mjs'
import { without } from '../../rig/peers.mjs'
import { LoadedCluster } from './loaded-cluster.mjs'

const upgradeType = 1
const levelsOfKafka44 = [
  { feature: 'metadata.version', maxVersionLevel: 33, upgradeType },
  { feature: 'share.version', maxVersionLevel: 2, upgradeType },
]

test(
  'three Kafka 4.3.1 nodes become Odradek under load, and only then upgrade to the feature levels of 4.4',
  { skip: without('java', 'kafka43'), timeout: 600_000 },
  (t) =>
    LoadedCluster.run(t, { kinds: ['kafka43', 'kafka43', 'kafka43'] }, async (loaded) => {
      const { cluster } = loaded
      const upgrade = () => cluster.ask('updateFeatures', 2, { timeoutMs: 30_000, featureUpdates: levelsOfKafka44 })
      const controller = await cluster.activeController()
      for (const node of [...cluster.nodes.filter((it) => it !== controller), controller]) await loaded.swap(node, 'odradek')

      await loaded.swap(controller, 'kafka43')
      assert.equal((await upgrade()).errorCode, ErrorCode.INVALID_UPDATE_VERSION)

      await loaded.swap(controller, 'odradek')
      const { errorCode, errorMessage } = await upgrade()
      assert.equal(errorCode, ErrorCode.NONE, errorMessage)
      await loaded.report('the upgrade of the feature levels')
    }),
)
