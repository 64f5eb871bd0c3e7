// Kafka 4.4.0 works with Odradek at the feature levels of 4.3, and not at its own default levels.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../rig/build.mjs'
import { startCluster } from '../rig/cluster.mjs'
import { without } from '../rig/peers.mjs'
import { assertMixedCluster } from './other-release.mjs'

const skip = without('java', 'kafka44')

test('Kafka 4.4.0 at the feature levels of 4.3 works in a mixed cluster, as a broker and as the active controller', { skip }, (t) =>
  assertMixedCluster(t, 'kafka44', '4.3'),
)

test('an Odradek broker cannot join a cluster at the default feature levels of 4.4.0, and names the level', { skip }, async (t) => {
  const cluster = await startCluster({ kinds: ['kafka44'], security: 'plaintext' })
  t.after(() => cluster.stop())
  await assert.rejects(cluster.addBroker('odradek'))
  const broker = cluster.node(2)
  await broker.waitDown()
  t.diagnostic(broker.logTail())
  assert.match(broker.logTail(), /metadata\.version/)

  // The manual says that there is no way back from these levels.
  const safeDowngrade = 2
  const featureUpdates = [{ feature: 'metadata.version', maxVersionLevel: 30, upgradeType: safeDowngrade }]
  const { errorCode, errorMessage } = await cluster.ask('updateFeatures', 2, { timeoutMs: 10_000, featureUpdates })
  assert.equal(errorCode, ErrorCode.INVALID_UPDATE_VERSION)
  assert.match(errorMessage, /might delete metadata information/)
})
