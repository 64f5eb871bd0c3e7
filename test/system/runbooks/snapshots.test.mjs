// @tier integration
// @always lost records
// @seconds 70
// Volume snapshots and their restore, over KRaft and ZooKeeper.
import assert from 'node:assert/strict'
import { cpSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { temporaryDirectory, until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { Deployment, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const kraft = shared(() => Deployment.start())
const zookeeper = shared(() => Deployment.start({ quorum: 'zookeeper' }))

const backups = temporaryDirectory('backups')
const backupOf = (directory) => join(backups, encodeURIComponent(directory))

/** A copy of a paused process's files stands in for a volume snapshot. */
function snapshot(directory, pause, resume) {
  pause()
  try {
    rmSync(backupOf(directory), { recursive: true, force: true })
    cpSync(directory, backupOf(directory), { recursive: true })
  } finally {
    resume()
  }
}

function restoreCopy(directory) {
  rmSync(directory, { recursive: true })
  renameSync(backupOf(directory), directory)
}

function snapshotNode(node, directory) {
  snapshot(
    directory,
    () => node.kill('SIGSTOP'),
    () => node.kill('SIGCONT'),
  )
}

function snapshotEnsemble(ensemble) {
  const each = (action) => () => ensemble.members.forEach((_, at) => ensemble[action](at))
  snapshot(ensemble.dataDir, each('pause'), each('resume'))
}

async function restoreEnsemble(ensemble) {
  await ensemble.stop()
  restoreCopy(ensemble.dataDir)
  await ensemble.start()
}

/** Takes the snapshots at different moments. Afterwards, `acknowledged` has the records of the last one. */
async function backUp(book, deployment) {
  const { cluster, nodes } = deployment
  for (const node of nodes) {
    await book.untilHealthy()
    await book.run('health', { isInProcess: node !== nodes[0] })
    await deployment.produce()
    // With a full ISR, every replica has the acknowledged records.
    await cluster.waitInSync('orders')
    snapshotNode(node, deployment.pathOf(node))
  }
  if (cluster.ensemble !== undefined) snapshotEnsemble(cluster.ensemble)
}

async function backUpAndRestoreFiles(book, deployment) {
  const { ensemble } = deployment.cluster
  await deployment.cli.ok('group reset readers --topic orders --to end --execute')
  await backUp(book.see('Take snapshots'), deployment)
  await deployment.cli.ok('produce orders -p 0', { input: 'after the backup\n' })
  await deployment.cli.ok('topic create after-the-backup')

  await deployment.stop(deployment.nodes)
  for (const node of deployment.nodes) restoreCopy(deployment.pathOf(node))
  if (ensemble !== undefined) await restoreEnsemble(ensemble)
  for (const node of deployment.nodes) await book.run('rm -f', { cwd: deployment.pathOf(node) })
  deployment.forgetLogs()
}

async function finishRestore(book, deployment) {
  await book.run('health')
  assert.match(await book.run('group describe', { values: { GROUP: 'readers' } }), /orders/)
  assert.doesNotMatch(await deployment.cli.ok('topic list'), /after-the-backup/)
}

/** @param {() => Promise<void>} restoreMetadata restores a backup that was taken before this call */
async function recoverMetadata(book, deployment, restoreMetadata) {
  await deployment.cli.ok('topic create newer')
  await deployment.cli.ok('produce newer', { input: 'after the backup\n' })
  await deployment.produce()
  await restoreMetadata()
  await book.untilLogged(deployment.nodes, 'metadata-conflict')
  const isBlocked = async () => (await deployment.untilProblem('metadata-conflict')).nodes.length === deployment.nodes.length
  await until('every broker has reported the conflict', isBlocked, { timeoutMs: 60_000 })
  await book.run('odradek health', { status: 2 })
  await book.run('recover metadata', { add: ['--yes'] })
  await book.run('health -b')
  await book.run('config delete', { add: ['--yes'] })
  assert.deepEqual(await deployment.read('newer'), ['after the backup'])
}

// A test cannot create logical volumes; see `snapshot`.
runbook('Volume snapshots', kraft, async (book) => book.skip('lvcreate'))

runbook('Take snapshots', kraft, backUp)

runbook('Restore from snapshots', kraft, async (book, deployment) => {
  await backUpAndRestoreFiles(book, deployment)
  const copies = []
  for (const node of deployment.nodes) {
    const report = await book.run('--inspect', { on: node })
    const [epoch, offset] = ['Last epoch', 'Log end offset'].map((it) => Number(new RegExp(`${book.quote(it)} +(\\d+)`).exec(report)[1]))
    copies.push({ node, epoch, offset })
  }
  const [oldest, ...majority] = copies.sort((a, b) => a.epoch - b.epoch || a.offset - b.offset).map((it) => it.node)
  await deployment.start(majority)
  await book.untilLogged(majority, 'controller-elected')
  await deployment.start([oldest])
  await finishRestore(book, deployment)
})

runbook('Metadata that went back in time', kraft, async (book, deployment) => {
  const { nodes } = deployment
  const metadataOf = (node) => deployment.pathOf(node, '__cluster_metadata-0')
  await deployment.stop(nodes, 'SIGKILL')
  for (const node of nodes) snapshotNode(node, metadataOf(node))
  await deployment.start(nodes)
  await book.untilHealthy()
  await recoverMetadata(book, deployment, async () => {
    await deployment.stop(nodes)
    for (const node of nodes) restoreCopy(metadataOf(node))
    for (const node of nodes) node.spawn()
  })
})

runbook(
  'Restore from snapshots',
  zookeeper,
  async (book, deployment) => {
    await backUpAndRestoreFiles(book, deployment)
    await deployment.start(deployment.nodes)
    await finishRestore(book, deployment)
  },
  { variant: 'over ZooKeeper', skip: without('zookeeper') },
)

runbook(
  'Metadata that went back in time',
  zookeeper,
  async (book, deployment) => {
    const { ensemble } = deployment.cluster
    snapshotEnsemble(ensemble)
    await recoverMetadata(book, deployment, () => restoreEnsemble(ensemble))
  },
  { variant: 'over ZooKeeper', skip: without('zookeeper') },
)
