// @tier integration
// @always lost records
// One of a running node's two log directories disappears, as after a pulled disk or an unmount.
import assert from 'node:assert/strict'
import { existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '../rig/cluster.mjs'
import { assertAllStored, busyCluster, directory, names, topic } from './two-directories.mjs'

/** A node that leads a partition in its second log directory, which holds no metadata log. @param {any} cluster */
async function leaderInSecond(cluster) {
  const found = (await cluster.partitions(topic)).find((/** @type {any} */ { leader, partition }) =>
    existsSync(join(directory(cluster.dataDir, leader, 'b'), names[partition] ?? '')),
  )
  assert.ok(found !== undefined, 'some leader is in a second log directory')
  return cluster.node(found.leader)
}

test('a lost log directory takes only its own replicas offline, loses no data, and recovers when it is restored', async () => {
  const { cluster, producers } = await busyCluster({})
  try {
    const node = await leaderInSecond(cluster)
    const path = directory(cluster.dataDir, node.id, 'b')
    const isUnaffected = names.map((name) => !existsSync(join(path, name)))
    renameSync(path, `${path}-gone`)
    await until(
      'the replicas in the lost directory have left the ISR and have no leaderships',
      async () =>
        (await cluster.partitions(topic)).every(
          (/** @type {any} */ { partition, leader, isr }) =>
            leader >= 0 && (isUnaffected[partition] ? isr.length === 3 : leader !== node.id && isr.length === 2 && !isr.includes(node.id)),
        ),
      { timeoutMs: 60_000 },
    )
    assert.ok(node.isUp, 'the node is still running')
    assert.equal(existsSync(path), false, 'the node did not re-create the directory')
    node.kill('SIGTERM')
    await node.waitDown()
    renameSync(`${path}-gone`, path)
    await node.restart()
    await cluster.waitInSync(topic)
    await assertAllStored(producers)
  } finally {
    await producers.stop()
    await cluster.stop()
  }
})
