// @tier integration
// @always lost records
// @seconds 80
// The runbooks for the loss of most controllers.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { runCli } from '../../rig/cli.mjs'
import { until } from '../../rig/processes.mjs'
import { Deployment, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const staticQuorum = shared(() => Deployment.start())
const intactQuorum = shared(() => Deployment.start())
const joiningQuorum = shared(() => Deployment.start({ dynamicQuorum: true, properties: { 'controller.quorum.auto.join.enable': 'true' } }))

/** Kills all nodes, and starts two of them on empty volumes that they format themselves, as in containers. */
async function restartTwoEmpty(book, deployment) {
  const [survivor, ...emptied] = deployment.nodes
  await book.untilHealthy()
  await deployment.stop(deployment.nodes)
  deployment.loseDisks(emptied)
  for (const node of emptied) {
    node.environment = { CLUSTER_ID: deployment.cluster.clusterId }
    node.startedBy = ['sh', '-c', 'exec "$@" --from-env', 'sh']
    node.spawn()
    Object.assign(node, { environment: {}, startedBy: [] })
  }
  return { survivor, emptied }
}

/** Whether the survivor's logs count as complete depends on the order in which the brokers register. */
async function giveUpLostDisks(book, deployment) {
  const step = async () => {
    const { status, stdout } = await deployment.cli.run('health -o json')
    const problem = JSON.parse(stdout).problems.find((it) => it.kind === book.quote('unclean-recovery-waits'))
    const [, command] = /Mount the original volume.*"odradek ([^"]+)"/.exec(problem?.message ?? '') ?? []
    if (command !== undefined) await deployment.cli.run(`${command} --yes`)
    return status === 0
  }
  await until('the cluster is healthy', step, { timeoutMs: 60_000, everyMs: 200 })
}

async function formatEmpty(book, deployment, nodes) {
  deployment.loseDisks(nodes)
  for (const node of nodes) await book.see('A failed disk').run('storage format', { on: node })
}

/** Two empty voters accept the loss of the third, which exits when it returns after all. */
async function formNewCluster(book, deployment) {
  const [survivor, ...emptied] = deployment.nodes
  const [key, value] = book.quote('odradek.metadata.loss.check.enable').split('=')
  const epoch = async () => (await deployment.cli.json('cluster quorum status')).leaderEpoch
  await book.untilHealthy()
  const oldEpoch = await epoch()
  await deployment.stop(deployment.nodes)
  await formatEmpty(book, deployment, emptied)
  for (const node of emptied) deployment.configure(node, { [key]: value })
  await deployment.start(emptied)
  for (const node of emptied) deployment.configure(node, { [key]: null })
  // With the later epoch, the survivor would be elected.
  while ((await epoch()) <= oldEpoch) {
    const leader = await deployment.cluster.activeController()
    await deployment.stop([leader])
    await deployment.start([leader])
  }
  deployment.forgetLogs()
  survivor.spawn()
  await survivor.waitDown(60_000)
  assert.match(deployment.logOf(survivor), /lacks records that this node holds/)
}

runbook('Nodes with empty disks', staticQuorum, async (book, deployment) => {
  const { survivor, emptied } = await restartTwoEmpty(book, deployment)
  for (const node of emptied) assert.match(await book.untilLogged(node, 'quorum-awaits-voters'), /waits for voters? 1/)
  await deployment.start([survivor])
  await giveUpLostDisks(book, deployment)

  // To keep the old cluster.
  await formNewCluster(book, deployment)
  await deployment.stop(emptied)
  await formatEmpty(book, deployment, emptied)
  await deployment.start(deployment.nodes)
  await giveUpLostDisks(book, deployment)
  await deployment.assertAllRead()

  // To continue with the other controllers.
  await formNewCluster(book, deployment)
  const metadataLog = deployment.pathOf(survivor, book.quote('__cluster_metadata-0'))
  renameSync(metadataLog, join(survivor.dataDir, 'newer-metadata'))
  survivor.spawn()
  await deployment.untilProblem(book.quote('metadata-conflict'), emptied[0])
  const recovery = book.see('Metadata that went back in time')
  await recovery.run('recover metadata', { via: emptied[0], add: ['--yes'] })
  await recovery.run('health -b')
  await recovery.run('config delete', { add: ['--yes'] })
})

runbook('A lost quorum', intactQuorum, async (book, deployment) => {
  const { nodes, cluster } = deployment
  const [survivor, ...lost] = nodes
  const recover = (args, options) => runCli(['recover', 'quorum', '-c', survivor.file, ...args], options)
  const metadataFiles = () => {
    const path = (...names) => deployment.pathOf(survivor, book.quote('__cluster_metadata-0'), ...names)
    return readdirSync(path()).map((name) => [name, readFileSync(path(name))])
  }
  const initial = await deployment.cli.json('cluster quorum status')
  assert.deepEqual([initial.type, ...initial.voters.map((it) => it.directoryId)], ['static', null, null, null])
  assert.match((await deployment.cli.run('cluster quorum unregister 3')).stderr, /is still a voter|is the active controller/)
  assert.match((await deployment.cli.run('cluster quorum remove 3')).stderr, /The quorum is static/)
  assert.match((await recover(['-y'])).stderr, /is in use by another process/)

  // The survivor fails first, so it misses records and a topic. The others then lose only their metadata.
  await book.untilHealthy()
  await deployment.stop([survivor])
  await deployment.produce()
  await deployment.cli.ok('topic create late --replica-assignment 2:3')
  await deployment.cli.ok('produce late', { input: 'after-the-survivor\n' })
  await deployment.stop(lost)
  for (const node of lost) rmSync(deployment.pathOf(node, '__cluster_metadata-0'), { recursive: true })
  survivor.spawn()
  await book.run('quorum status', { status: 1, add: ['--timeout', '1s', '--bootstrap-controller', `127.0.0.1:${survivor.controllerPort}`] })

  await deployment.stop([survivor])
  const files = metadataFiles()
  const report = await book.run('--inspect', { on: survivor })
  for (const label of ['Last epoch', 'Log end offset', 'Last written']) assert.ok(report.includes(book.quote(label)), report)
  const [, servers] = /replace it with controller\.quorum\.bootstrap\.servers=(\S+)\. /.exec((await recover(['-y'])).stderr)
  for (const node of nodes)
    deployment.configure(node, {
      [book.quote('controller.quorum.voters')]: null,
      [book.quote('controller.quorum.bootstrap.servers')]: servers,
    })
  const unconfirmed = await recover([])
  assert.equal(unconfirmed.status, 64)
  assert.match(unconfirmed.stderr, /did not receive is lost[^]*pass --yes/)
  assert.equal((await recover([], { isTTY: true, input: 'n\n' })).status, 1)
  assert.match((await recover(['-y', '--exclude-broker', '7'])).stderr, /broker 7 is not registered/)
  assert.match((await recover(['-y', '--allow-loss=other'])).stderr, /--allow-loss=unknown:topics .*Nothing was changed/)
  const unknownLog = deployment.pathOf(survivor, 'unlisted-0')
  mkdirSync(unknownLog)
  assert.match((await recover(['-y', '--allow-loss=unknown:topics'])).stderr, /not name: unlisted\. .*Nothing was changed/)
  rmSync(unknownLog, { recursive: true })
  assert.deepEqual(metadataFiles(), files)

  await book.run('recover quorum -c', { on: survivor, add: ['--yes', '--exclude-broker', survivor.id] })
  for (const node of lost) await book.run('storage format', { on: node })
  await deployment.start([survivor])
  await deployment.start(lost)
  await cluster.waitReady()
  assert.match((await deployment.cli.run('cluster quorum remove 1')).stderr, /only voter cannot be removed/)
  const addLast = `cluster quorum add 3 --endpoint 127.0.0.1:${lost[1].controllerPort}`
  await book.run('quorum add', { on: lost[0] })
  assert.deepEqual((await deployment.cli.json(`${addLast} --dry-run`)).votersAfter, [1, 2, 3])
  await book.run('quorum add', { on: lost[1] })
  assert.match((await deployment.cli.run(addLast)).stderr, /already a voter/)

  await book.untilLogged(lost, 'partition-unknown-after-recovery')
  await book.see('A deleted topic').run('restore orders', { values: { orders: 'late' } })
  assert.deepEqual(await deployment.read('late'), ['after-the-survivor'])
  await book.see('Metadata that went back in time').run('config delete', { add: ['--yes'] })
  await book.untilHealthy()

  // The new voters carry the cluster without the survivor.
  await deployment.stop([survivor], 'SIGTERM')
  assert.deepEqual((await deployment.cli.json('cluster quorum remove 1')).votersAfter, [2, 3])
  assert.deepEqual(await deployment.cli.json('cluster quorum unregister 1'), { id: 1, unregistered: true })
  await deployment.assertAllRead()
  await deployment.start([survivor])
})

runbook(
  'Nodes with empty disks',
  joiningQuorum,
  async (book, deployment) => {
    const { survivor } = await restartTwoEmpty(book, deployment)
    survivor.spawn()
    assert.match(await book.untilLogged(survivor, 'quorum-voter-replaced'), /odradek recover quorum/)
    await deployment.stop(deployment.nodes)
    await book.see('A lost quorum').run('recover quorum -c', { on: survivor, add: ['--yes'] })
    await deployment.start(deployment.nodes)
  },
  { variant: 'a dynamic quorum' },
)
