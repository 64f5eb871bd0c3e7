// @tier integration, full
// @always lost records
// @alone keeps both cores busy
// @seconds 35
// Failover, failback and promotion between two clusters. The first uses KRaft, and each is the source once.
import { test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { startSites, testSiteLoss } from './site-loss.mjs'

// In every tier, src/sim/mirroring and src/broker/cluster-tests/mirroring switch sites over ZooKeeper.
for (const destinationQuorum of runsAllVariants ? ['kraft', 'zookeeper'] : ['kraft']) {
  const skip = without('java', 'python', ...(destinationQuorum === 'zookeeper' ? ['zookeeper'] : []))
  test(`the loss of a site whose mirror uses ${destinationQuorum}`, { skip }, async (t) => {
    await testSiteLoss(t, await startSites(t, { destinationQuorum }))
  })
}
