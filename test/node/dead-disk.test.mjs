// @tier integration
// @seconds 15
// A real node, on which strace fails every system call on one of two log directories.
import assert from 'node:assert/strict'
import { readdirSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { cliFor } from '../rig/cli.mjs'
import { startCluster, temporaryDirectory, until } from '../rig/cluster.mjs'
import { needsStrace } from '../system/chaos/machine.mjs'

test('a node starts without a dead disk, and serves its records again when the disk is back', { skip: needsStrace() }, async (t) => {
  const root = realpathSync(temporaryDirectory('dead-disk'))
  const [first, second] = [join(root, 'first'), join(root, 'second')]
  const cluster = await startCluster({ nodes: 1, quorum: 'kraft', security: 'plaintext', properties: { 'log.dirs': `${first},${second}` } })
  t.after(() => cluster.stop())
  const node = cluster.node(1)
  const cli = cliFor(`127.0.0.1:${node.port}`)
  await cli.ok('topic create t --partitions 2')
  await cluster.waitInSync('t')
  for (const partition of [0, 1]) await cli.ok(`produce t --partition ${partition}`, { input: `record ${partition}\n` })
  const partitionIn = (directory) =>
    Number(
      readdirSync(directory)
        .find((it) => it.startsWith('t-'))
        ?.slice('t-'.length),
    )
  const serves = (partition) =>
    until(`t-${partition} is served`, async () => {
      const { stdout } = await cli.run(`consume t --partition ${partition} --to-end`)
      return stdout.includes(`record ${partition}`)
    })
  const restart = async (startedBy) => {
    node.kill('SIGTERM')
    await node.waitDown()
    node.startedBy = startedBy
    await node.restart()
  }

  const paths = ['', '.lock', ...readdirSync(second, { recursive: true, encoding: 'utf8' })].flatMap((it) => ['-P', join(second, it)])
  // With -D, the node keeps the process id of strace.
  await restart(['strace', '-D', '-f', '-qq', '-o', '/dev/null', ...paths, '-e', 'inject=all:error=ESTALE'])
  await serves(partitionIn(first))
  assert.match(node.logTail(1e6), /second.*ESTALE/)

  await restart([])
  await serves(partitionIn(second))
})
