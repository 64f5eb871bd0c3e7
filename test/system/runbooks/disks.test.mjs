// @tier integration
// @always lost records
// @seconds 40
// The runbooks for disks. Each node has its metadata log in one directory, and a second directory on a small file system.
import assert from 'node:assert/strict'
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory, until } from '../../rig/cluster.mjs'
import { ask } from '../../rig/wire.mjs'
import { injectInto, needsMounts, needsStrace, SmallDisks } from '../chaos/machine.mjs'
import { Deployment, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const skip = needsMounts() ?? needsStrace()
const diskBytes = 64 * 1024 * 1024
const disks = new SmallDisks(diskBytes)
const mounts = temporaryDirectory('disks')
const twoDisks = shared(() => {
  const perNode = async (addresses, root) =>
    addresses.map(({ id }) => ({ 'log.dirs': [join(root, `data-${id}`), disks.mount(id, mounts)].join() }))
  return Deployment.start({ perNode, properties: { 'odradek.log.dir.slow.sync.ms': 200 } }, () => disks.unmount())
})

runbook('Recovery runbooks', twoDisks, async (book) => assert.match(await book.run('health'), /is healthy/), { skip })

runbook(
  'A failed disk',
  twoDisks,
  async (book, deployment) => {
    const node = deployment.cluster.node(1)
    const [, second = ''] = deployment.logDirsOf(node)
    assert.ok(readdirSync(second).some((it) => it.startsWith('orders-')))
    renameSync(second, `${second}-failed`)
    await book.untilLogged(node, 'log-directory-failed')
    await deployment.produce()
    await deployment.untilProblem('directory-offline')
    assert.match(await book.run('odradek health', { status: 2 }), / 0 offline/)
    await deployment.stop([node], 'SIGTERM')
    rmSync(`${second}-failed`, { recursive: true })
    await book.run('storage format', { on: node })
    await deployment.start([node])
  },
  { skip },
)

runbook(
  'A full disk',
  twoDisks,
  async (book, deployment) => {
    const { cli, cluster } = deployment
    await cli.ok('topic create large --replica-assignment 2 -c segment.bytes=1048576')
    const node = cluster.node(2)
    const [, second = ''] = deployment.logDirsOf(node)
    const dirs = [{ path: second, topics: [{ name: 'large', partitions: [0] }] }]
    await cluster.waitInSync('large')
    await ask(node.port, 'alterReplicaLogDirs', 2, { dirs })
    await until('the topic is on the small disk', () => existsSync(join(second, 'large-0')))
    await cli.ok('produce large', { input: `${'x'.repeat(100_000)}\n`.repeat(120) })
    disks.fill(node.id)
    await book.untilLogged(node, 'log-directory-full')
    await deployment.produce()
    assert.deepEqual((await deployment.untilProblem('disk-full')).nodes, [node.id])
    await cli.ok(`config set --topic large ${book.quote('retention.bytes')}=1 --yes`)
    await book.untilLogged(node, 'log-directory-has-room')
    disks.empty(node.id)
  },
  { skip },
)

runbook(
  'A slow disk',
  twoDisks,
  async (book, deployment) => {
    const node = await deployment.cluster.leaderOf('orders')
    const producingUntil = (event) =>
      until(`${event} is logged`, () => deployment.produce().then(() => deployment.logOf(node).includes(book.quote(event))), {
        timeoutMs: 90_000,
        everyMs: 500,
      })
    const repair = await injectInto(node.pid, 'fsync,fdatasync', 'delay_enter=250000')
    try {
      await producingUntil('log-directory-slow')
      await until('leadership has moved', async () =>
        (await deployment.cluster.partitions('orders')).some((it) => it.leader !== it.replicas[0] && it.replicas[0] === node.id),
      )
    } finally {
      await repair()
    }
    await producingUntil('log-directory-fast')
  },
  { skip },
)
