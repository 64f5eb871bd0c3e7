// @tier integration
// @alone forbids elections
// @seconds 20
// Brokers, controllers and a Java client all log in with OAUTHBEARER, with tokens that expire during the test.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster } from '../../rig/cluster.mjs'
import { IdentityProvider } from '../../rig/identity-provider.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'

test('a cluster replicates and keeps its leaders while its tokens are replaced', { skip: without('java') }, async (t) => {
  const provider = await IdentityProvider.start()
  provider.tokenLifetimeSeconds = 8
  const java = new Java([provider.allowedUrlsFlag])
  t.after(() => java.stop())
  const properties = {
    ...provider.listenerProperties('SASL_SSL'),
    ...provider.listenerProperties('CONTROLLER'),
    'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
    'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER',
    'sasl.mechanism.controller.protocol': 'OAUTHBEARER',
  }
  t.after(() => provider.stop())
  const cluster = await startCluster({ security: 'sasl_ssl', properties })
  t.after(() => cluster.stop())
  const firstTokensExpireAt = Date.now() + provider.tokenLifetimeSeconds * 1000
  const props = { ...cluster.clientProperties, ...provider.clientProperties() }
  await java.run('createTopicAssigned', { bootstrap: cluster.bootstrap, topic: 't', assignment: [[1, 2, 3]], props })
  await cluster.waitInSync('t')
  const state = async () => [(await cluster.quorum())?.leaderEpoch, await cluster.partitions('t')]
  const before = await state()
  await java.run('loadStart', { bootstrap: cluster.bootstrap, topic: 't', partitions: [0], intervalMs: 20, props })
  await sleep(Math.max(500, firstTokensExpireAt - Date.now() + 500))
  const { sent, acknowledged } = await java.run('loadStop')
  assert.ok(sent > 0 && acknowledged === sent, `${acknowledged} of ${sent} records are acknowledged`)
  assert.deepEqual(await state(), before)
  for (const node of cluster.nodes) assert.doesNotMatch(node.logTail(1e7), /peer-authentication-failed|admin-secret|eyJ/)
})
