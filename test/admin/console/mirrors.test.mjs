// @tier integration
// @seconds 20
// A link as the console, `odradek health` and the metrics show it.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { root } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'

/** @type {Awaited<ReturnType<typeof startBrowser>> | undefined} */
let browser
after(() => browser?.stop())

async function startSite(t, clusterId) {
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true, nodes: 1, clusterId })
  t.after(() => cluster.stop())
  const { port, httpUrl } = cluster.node(1)
  const address = `127.0.0.1:${port}`
  return { address, httpUrl, cli: cliFor(address) }
}

const metricsOf = async ({ httpUrl }) => (await fetch(`${httpUrl}/metrics`)).text()

test('a link shows its lag, its problems and each switch', { skip: withoutChromium }, async (t) => {
  browser = await startBrowser()
  const [east, west] = await Promise.all([startSite(t), startSite(t, 'd2VzdHdlc3R3ZXN0d2VzdA')])
  const page = await browser.open(t, `${west.httpUrl}/mirrors`)
  const untilRow = (name) => page.getByRole('row', { name }).waitFor()
  await page.getByText('No links').waitFor()
  assert.doesNotMatch(await west.cli.ok('health --wait'), /Mirroring/)

  for (const topic of ['orders', 'returns']) await east.cli.ok(`topic create ${topic} -p 2 -r 1`)
  await east.cli.ok('produce orders', { input: 'a\nb\n' })
  await west.cli.ok(`mirror create east --from ${east.address} --topics orders|returns`)
  await untilRow(/^orders east mirroring 2 0 0 \d/)
  await untilRow(/^returns east mirroring/)

  await east.cli.ok('topic delete returns --yes')
  await untilRow(/^returns east failed source-topic-deleted/)
  await untilRow(/^source-topic-deleted Topic returns /)
  await page.getByText('Switch to this cluster').click()
  await page.getByText(/^odradek mirror failover east -b /).waitFor()
  await assertNoSidewaysScroll(page)
  const health = await west.cli.ok('health')
  assert.match(health, /^Mirroring +link east is active, /m)
  assert.match(health, /^Warning: Link east has failed with source-topic-deleted for returns: /m)
  await until('the overview warns', async () =>
    (await apiOf(west.httpUrl).get('/cluster')).warnings.some((it) => it.kind === 'mirror-failed'),
  )

  const linkMetrics = await metricsOf(west)

  await west.cli.ok('mirror failover east --yes')
  await untilRow(/^orders east stopped/)
  assert.doesNotMatch(await west.cli.ok('health'), /Warning: Link/)

  await west.cli.ok('topic delete returns --yes')
  await east.cli.ok(`mirror failback west --from ${west.address} --topics orders --yes`)
  await east.cli.ok('mirror promote west --redirect --yes')
  await page.getByText(/^This cluster redirects its clients/).waitFor()

  const metrics = linkMetrics + (await metricsOf(west))
  for (const file of ['prometheus/alerts.yml', 'grafana/odradek.json'])
    for (const name of readFileSync(join(root, 'deploy', file), 'utf8').match(/odradek_mirror_\w+/g))
      assert.match(metrics, new RegExp(`^${name}[{ ]`, 'm'))

  const untilSwitch = (name, text) => page.getByRole('article', { name }).getByText(text).first().waitFor()
  await page.goto(`${west.httpUrl}/timeline`)
  await untilSwitch('Failover of link east', /made orders, returns writable without waiting/)
  await untilSwitch(/^Switch to cluster /, /began to redirect its clients/)
  await assertNoSidewaysScroll(page)
  await page.goto(`${east.httpUrl}/timeline`)
  await untilSwitch('Failback through link west', /began to mirror orders/)
  await untilSwitch('Promotion of link west', /caught up, and made orders writable/)
})
