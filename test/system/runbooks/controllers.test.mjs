// @tier integration
// @seconds 35
// The runbooks for the controllers of a dynamic quorum.
import assert from 'node:assert/strict'
import { renameSync } from 'node:fs'
import { until } from '../../rig/cluster.mjs'
import { Deployment, shared } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const dynamic = shared(() => Deployment.start({ dynamicQuorum: true }))
const votersOf = async (deployment) => (await deployment.cli.json('cluster quorum status')).voters.map((it) => it.id)

/** @param {import('./runbook.mjs').Runbook} book @param {Deployment} deployment */
async function replaceController(book, deployment, node) {
  await book.run('quorum remove', { values: { 3: node.id } })
  await book.run('storage format', { on: node })
  await deployment.start([node])
  await book.run('quorum add', { on: node })
  assert.deepEqual(await votersOf(deployment), [1, 2, 3])
}

runbook('A lost controller', dynamic, async (book, deployment) => {
  const node = await deployment.cluster.activeController()
  await deployment.stop([node])
  deployment.loseDisks([node])
  await deployment.produce()
  await replaceController(book, deployment, node)
  await book.untilHealthy()

  const [key, value] = book.quote('controller.quorum.auto.join.enable').split('=')
  const joining = deployment.nodes.find((it) => it !== node)
  const lostDisk = (await deployment.cli.json('cluster quorum status')).voters.find((it) => it.id === joining.id).directoryId
  await deployment.stop([joining])
  deployment.loseDisks([joining])
  deployment.configure(joining, { [key]: value })
  await book.run('storage format', { on: joining })
  await deployment.start([joining])
  // The cluster is also healthy between the removal of the old disk and the addition of the new one.
  const hasJoined = async () => {
    const { voters } = await deployment.cli.json('cluster quorum status')
    return voters.some((it) => it.id === joining.id && it.directoryId !== lostDisk)
  }
  await until('the new disk is a voter', hasJoined, { timeoutMs: 60_000 })
  await book.untilHealthy()
  assert.match(await book.run('quorum status'), /Tolerated failures +1/)
  // The next runbook adds its controller by hand.
  deployment.configure(joining, { [key]: null })
})

runbook('A second cluster', dynamic, async (book, deployment) => {
  const [founder, ...others] = deployment.nodes
  const servers = (nodes) => ({
    [book.quote('controller.quorum.bootstrap.servers')]: nodes.map((it) => `127.0.0.1:${it.controllerPort}`).join(),
  })
  const untilStopped = async () => {
    await founder.waitDown(60_000)
    assert.equal(founder.ended.code, 1)
    assert.match(deployment.logOf(founder), /would form a second cluster/)
  }
  const formatAndSpawn = async () => {
    deployment.forgetLogs()
    await founder.format(book.quote('--standalone'), '--ignore-formatted')
    founder.spawn()
  }
  deployment.configure(founder, servers([founder]))

  // The volume is not mounted, while the real quorum runs.
  await deployment.stop([founder], 'SIGTERM')
  await deployment.produce()
  const volume = deployment.pathOf(founder)
  renameSync(volume, `${volume}-unmounted`)
  await formatAndSpawn()
  await untilStopped()
  assert.doesNotMatch(deployment.logOf(founder), /controller-elected/)
  assert.match(await book.run('health', { status: 2 }), /controller 1 has another disk .*second cluster/)
  await formatAndSpawn()
  await untilStopped()
  deployment.loseDisks([founder])
  renameSync(`${volume}-unmounted`, volume)
  await deployment.start([founder])
  await book.untilHealthy()

  // The volume is lost, and the founder starts before the others.
  await deployment.stop(deployment.nodes)
  deployment.loseDisks([founder])
  await formatAndSpawn()
  await book.untilLogged(founder, 'controller-elected')
  await founder.waitListening()
  await deployment.cli.ok('topic create stranded -r 1')
  await deployment.cli.ok('produce stranded', { input: 'only-here\n' })
  await deployment.start(others)
  await untilStopped()
  deployment.configure(founder, servers(deployment.nodes))
  renameSync(volume, `${volume}-second`)
  const add = [`${volume}-second/stranded-0/${'0'.repeat(20)}.log`]
  assert.match(await book.run('storage dump', { add }), /only-here/)
  await replaceController(book.see('A lost controller'), deployment, founder)
})
