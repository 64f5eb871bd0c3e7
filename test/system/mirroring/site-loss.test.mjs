// @tier integration, full
// @alone keeps both cores busy
// @seconds 60
// Failover, failback and promotion between two clusters. The first uses KRaft, and each is the source once.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { startSites, testSiteLoss } from './site-loss.mjs'

const skip = without('java', 'python', 'zookeeper')

for (const destinationQuorum of runsAllVariants ? ['zookeeper', 'kraft'] : ['zookeeper']) {
  test(`the loss of a site whose mirror uses ${destinationQuorum}`, { skip }, async (t) => {
    await testSiteLoss(t, await startSites(t, { destinationQuorum }))
  })
}
