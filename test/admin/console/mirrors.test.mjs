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

test('a link shows its lag, a failed topic and a failover', { skip: withoutChromium }, async (t) => {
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
  await page.getByText('Switch to this cluster').click()
  await page.getByText(/^odradek mirror failover east -b /).waitFor()
  await assertNoSidewaysScroll(page)
  const health = await west.cli.ok('health')
  assert.match(health, /^Mirroring +link east is active, /m)
  assert.match(health, /^Warning: Link east has failed with source-topic-deleted for returns: /m)
  await until('the overview warns', async () =>
    (await apiOf(west.httpUrl).get('/cluster')).warnings.some((it) => it.kind === 'mirror-failed'),
  )

  const metrics = await (await fetch(`${west.httpUrl}/metrics`)).text()
  const rules = readFileSync(join(root, 'deploy', 'prometheus', 'alerts.yml'), 'utf8')
  for (const name of rules.match(/odradek_mirror_\w+/g)) assert.ok(metrics.includes(`\n${name}{link="east"`), name)

  await west.cli.ok('mirror failover east --yes')
  await untilRow(/^orders east stopped/)
  assert.doesNotMatch(await west.cli.ok('health'), /Warning: Link/)
})
