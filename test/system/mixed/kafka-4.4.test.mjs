// Kafka 4.4.0 works with Odradek at the feature levels of 4.3, and not at its own default levels.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../rig/build.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { assertMixedCluster } from './other-release.mjs'

const timeoutMs = 30_000
const skip = without('java', 'kafka44')

test('Kafka 4.4.0 at the feature levels of 4.3 works in a mixed cluster, as a broker and as the active controller', { skip }, (t) =>
  assertMixedCluster(t, 'kafka44', '4.3'),
)

test('an Odradek broker cannot join a cluster at the default feature levels of 4.4.0, and says why', { skip }, async (t) => {
  const perNode = async ([controller, broker]) => {
    const voters = { 'controller.quorum.voters': `1@127.0.0.1:${controller.controllerPort}` }
    return [voters, { ...voters, 'process.roles': 'broker', listeners: `PLAINTEXT://127.0.0.1:${broker.port}` }]
  }
  const cluster = await startCluster({ kinds: ['kafka44', 'odradek'], security: 'plaintext', perNode, start: false })
  t.after(() => cluster.stop())
  const [kafka, broker] = cluster.nodes
  await kafka.restart()
  broker.spawn()
  await broker.waitDown(60_000)
  assert.match(broker.logTail(), /UNSUPPORTED_VERSION.*finalized a feature level that this release does not support/)

  // The manual says that there is no way back from these levels.
  const safeDowngrade = 2
  const featureUpdates = [{ feature: 'metadata.version', maxVersionLevel: 30, upgradeType: safeDowngrade }]
  const { errorCode, errorMessage } = await ask(kafka.port, 'updateFeatures', 2, { timeoutMs, featureUpdates }, timeoutMs)
  assert.equal(errorCode, ErrorCode.INVALID_UPDATE_VERSION)
  assert.match(errorMessage, /might delete metadata information/)
})
