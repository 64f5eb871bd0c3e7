// @tier integration, full
// @alone keeps both cores busy
// @seconds 75
// Failover, failback and promotion between two clusters. The first uses KRaft, and each is the source once.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { startSites, testSiteLoss } from './site-loss.mjs'

for (const destinationQuorum of ['kraft', 'zookeeper']) {
  const skip = without('java', 'python', ...(destinationQuorum === 'zookeeper' ? ['zookeeper'] : []))
  test(`the loss of a site whose mirror uses ${destinationQuorum}`, { skip }, async (t) => {
    await testSiteLoss(t, await startSites(t, { destinationQuorum }))
  })
}
