// Follows docs/operations/backup.md with real processes. A copy of a paused node stands in for a volume snapshot.
import assert from 'node:assert/strict'
import { cpSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { cliFor, runCli } from '../rig/cli.mjs'
import { quorumMode, startCluster, until } from '../rig/cluster.mjs'

const skip = quorumMode !== 'kraft' && 'needs KRaft'
const dataOf = (node) => join(node.dataDir, `data-${node.id}`)
const electionsOn = (nodes) => nodes.flatMap((node) => readFileSync(node.logFile, 'utf8').match(/controller-elected/g) ?? []).length

function snapshot(node) {
  node.kill('SIGSTOP')
  try {
    cpSync(dataOf(node), `${dataOf(node)}.backup`, { recursive: true })
  } finally {
    node.kill('SIGCONT')
  }
}

/** Returns the node with the end of its metadata log. */
async function restore(node) {
  rmSync(dataOf(node), { recursive: true })
  renameSync(`${dataOf(node)}.backup`, dataOf(node))
  for (const marker of ['.odradek_running', '.kafka_cleanshutdown']) rmSync(join(dataOf(node), marker), { force: true })
  const { lastEpoch, logEndOffset } = JSON.parse((await runCli(['quorum', 'recover', '-c', node.file, '--inspect', '-o', 'json'])).stdout)
  assert.ok(lastEpoch > 0 && logEndOffset > 0)
  return { node, lastEpoch, logEndOffset }
}

test('a cluster that is restored from snapshots of different moments serves the newest', { skip, timeout: 180_000 }, async (t) => {
  // With this minimum, the last snapshot has every record that was acknowledged before it.
  const properties = { 'default.replication.factor': 3, 'min.insync.replicas': 3 }
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', properties })
  t.after(() => cluster.stop())
  const cli = cliFor(cluster.bootstrap)
  const produce = (value) => cli.ok('produce orders', { input: `${value}\n` })
  await cli.ok('topic create orders --partitions 1')
  for (const node of cluster.nodes) {
    await cli.ok('health --wait')
    await produce(`before-${node.id}`)
    snapshot(node)
  }
  await produce('lost')

  for (const node of cluster.nodes) node.kill()
  await Promise.all(cluster.nodes.map((node) => node.waitDown()))
  const copies = await Promise.all(cluster.nodes.map(restore))
  const [oldest, ...majority] = copies.sort((a, b) => a.lastEpoch - b.lastEpoch || a.logEndOffset - b.logEndOffset).map((it) => it.node)
  const elections = electionsOn(majority)
  await Promise.all(majority.map((node) => node.restart()))
  await until('a controller is elected', () => electionsOn(majority) > elections)
  await oldest.restart()
  await cli.ok('health --wait')

  await produce('after')
  assert.deepEqual((await cli.ok('consume orders --to-end')).match(/before-\d|lost|after/g), ['before-1', 'before-2', 'before-3', 'after'])
})
