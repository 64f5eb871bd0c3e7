// @tier integration
// @always upgrades
// @seconds 15
// Kafka takes no part in the replicas' agreement on retention, and must not hold it up.
import { test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { assertRecordsExpire, expiryProperties } from '../../rig/expiry.mjs'
import { without } from '../../rig/peers.mjs'

for (const kinds of /** @type {const} */ ([
  ['kafka', 'odradek'],
  ['kafka', 'odradek', 'odradek'],
]))
  test(`records expire on every replica of a cluster of ${kinds.join(', ')}`, { skip: without('java') }, async (t) => {
    const cluster = await startCluster({ kinds, properties: expiryProperties })
    t.after(() => cluster.stop())
    const all = cluster.nodes.map((it) => it.id)
    await assertRecordsExpire(cluster, [all, all.toReversed(), [1, 2], [2, 1], [2]])
  })
