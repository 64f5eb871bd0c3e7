// @tier integration
// @seconds 40
// The runbooks for brokers that are lost, cut off or hung. The quorum is static, and every link between nodes has a proxy.
import assert from 'node:assert/strict'
import { startProxiedCluster } from '../chaos/links.mjs'
import { Deployment, shared, smallInternalTopics } from './deployment.mjs'
import { runbook } from './runbook.mjs'

const spinOnSignal = `data:text/javascript,${encodeURIComponent("process.on('SIGUSR2', () => { for (;;); })")}`

/** @type {import('../chaos/links.mjs').Links} */
let network
const proxied = shared(async () => {
  const prepare = ({ nodes }) => nodes.forEach((node) => (node.flags = ['--import', spinOnSignal]))
  const started = await startProxiedCluster({ properties: smallInternalTopics, prepare })
  network = started.network
  return new Deployment(started.cluster, () => started.network.stop())
})

const bothWays = (a, b, planes) => [
  { from: a.id, to: b.id, planes },
  { from: b.id, to: a.id, planes },
]

runbook('An isolated broker or a broken link', proxied, async (book, deployment) => {
  const leader = await deployment.cluster.leaderOf('orders')
  const others = deployment.nodes.filter((it) => it !== leader)
  const [via] = others

  const repairLink = network.block(bothWays(leader, via, ['broker']))
  await book.untilLogged(via, 'link-broken')
  await deployment.untilProblem('link-broken', via)
  assert.match(await book.run('health', { via, status: 2 }), new RegExp(`Broker ${via.id} cannot reach broker ${leader.id}`))
  await repairLink()
  await book.untilLogged(via, 'link-restored')
  await book.untilHealthy()

  const reconnect = network.block(others.flatMap((it) => bothWays(leader, it)))
  await book.untilLogged(leader, 'broker-isolated')
  await deployment.untilProblem('broker-fenced', via)
  assert.match(await book.run('health', { via, status: 2 }), new RegExp(`Broker ${leader.id} .*is fenced`))
  await deployment.produce()
  await reconnect()
  await book.untilLogged(leader, 'broker-isolation-ended')
})

runbook('A broker that hangs or stalls', proxied, async (book, deployment) => {
  const node = await deployment.cluster.leaderOf('orders')
  node.kill('SIGUSR2')
  deployment.cluster.paused.add(node)
  await book.untilLogged(node, 'broker-hung')
  await deployment.produce()
  assert.match(await book.run('quorum status'), /Tolerated failures +1/)
  await deployment.stop([node], 'SIGKILL')
  await deployment.start([node])
})

runbook('A lost broker', proxied, async (book, deployment) => {
  const node = await deployment.cluster.leaderOf('orders')
  await deployment.stop([node])
  await book.untilLogged(deployment.nodes, 'broker-fenced')
  await deployment.produce()
  await deployment.start([node])
  await book.untilHealthy()

  // The machine is replaced. For a static voter, "A lost controller" refers to the same format.
  await deployment.stop([node])
  deployment.loseDisks([node])
  await deployment.produce()
  await book.see('A failed disk').run('storage format', { on: node })
  await deployment.start([node])
  await book.untilHealthy()
  assert.match(await book.see('A lost controller').run('quorum status'), /Tolerated failures +1/)
})
