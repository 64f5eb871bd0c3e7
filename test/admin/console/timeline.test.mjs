// @tier integration
// @seconds 35
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { apiOf } from '../../rig/api.mjs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { startSteadyCluster } from '../../rig/steady-cluster.mjs'

/** @type {Awaited<ReturnType<typeof startBrowser>> | undefined} */
let browser
after(() => browser?.stop())

test('a killed leader appears on the timeline, and its restart ends the incident', { skip: withoutChromium }, async (t) => {
  browser = await startBrowser()
  const cluster = await startSteadyCluster({ kind: 'odradek', security: 'plaintext', http: true })
  t.after(() => cluster.stop())
  await cluster.ask('createTopics', 7, { topics: [{ name: 'orders', numPartitions: 6, replicationFactor: 3 }], timeoutMs: 10_000 })
  await cluster.waitInSync('orders')
  // The detection time comes from the followers' connections, which exist once a record is replicated.
  await cliFor(cluster.bootstrap).ok('produce orders -p 0', { input: 'a\n' })
  const leader = await cluster.leaderOf('orders')
  const witness = cluster.nodes.find((it) => it !== leader)
  assert.ok(witness)
  const page = await browser.open(t, `${witness.httpUrl}/timeline`)
  await page.getByText('degraded brokers and site switches, since').waitFor()
  // Only the active controller has the table's row, and it may be the node that is killed.
  assert.equal(await page.locator('.table-scroll').first().getAttribute('tabindex'), '0')

  const killedAt = Date.now()
  cluster.signal(leader, 'SIGKILL')
  // A loaded machine can cause other incidents, which may overlap with this one.
  const incident = page.getByRole('article', { name: new RegExp(`^Brokers? .*${leader.id}.* lost$`) }).first()
  await incident.getByText('Ongoing').waitFor()
  t.diagnostic(`from SIGKILL to the screen: ${Date.now() - killedAt} ms (target: 1,000 ms)`)
  await incident
    .getByText(/became leader of \d+ partitions?/)
    .first()
    .click()
  await incident
    .getByRole('link', { name: /^orders-\d$/ })
    .first()
    .waitFor()
  await assertNoSidewaysScroll(page)

  await leader.waitDown()
  await leader.restart()
  await incident.getByText('Recovered').waitFor()

  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Export JSON' }).click()])
  const exported = JSON.parse(readFileSync(await download.path(), 'utf8'))
  const { incidents } = await apiOf(witness.httpUrl).get('/incidents')
  const isTheKill = (/** @type {{ kind: string, brokers: number[], endedAt: number | null }} */ it) =>
    it.kind === 'brokerLost' && it.brokers.includes(leader.id) && (it.endedAt ?? Infinity) > killedAt
  assert.equal(exported.incidents.findLast(isTheKill).id, incidents.findLast(isTheKill).id)
  assert.notEqual(incidents.findLast(isTheKill).endedAt, null)
  // A broker waits one second for its peers, and asks a slower one again on a later request.
  const hasDetection = async () => (await apiOf(leader.httpUrl).get('/incidents')).incidents.findLast(isTheKill).detection.ms !== null
  await until('the restarted broker has the detection time', hasDetection, { everyMs: 200 })
})

test('the loss of two nodes is a lost quorum, whose figures agree', { skip: withoutChromium }, async (t) => {
  browser ??= await startBrowser()
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true })
  t.after(() => cluster.stop())
  await cluster.ask('createTopics', 7, { topics: [{ name: 'orders', numPartitions: 6, replicationFactor: 3 }], timeoutMs: 10_000 })
  await cluster.waitInSync('orders')
  for (const partition of [0, 1, 2, 3, 4, 5]) await cliFor(cluster.bootstrap).ok(`produce orders -p ${partition}`, { input: 'a\n' })
  const [survivor, ...victims] = cluster.nodes
  const page = await browser.open(t, `${survivor?.httpUrl}/timeline`)
  for (const it of victims) cluster.signal(it, 'SIGKILL')
  await Promise.all(victims.map((it) => it.waitDown()))
  // A shorter gap counts as an election.
  await delay(5_000)
  await Promise.all(victims.map((it) => it.restart()))

  const incident = page.getByRole('article').filter({ hasText: 'The metadata quorum was lost' })
  await incident.getByText('Recovered').waitFor()
  const text = await incident.innerText()
  const seconds = (/** @type {string} */ label) => Number(new RegExp(`${label}\\s+(?:at \\w+ )?([\\d.]+) s`).exec(text)?.[1])
  assert.ok(seconds('Without a quorum') <= seconds('Without a leader'), text)
  assert.ok(seconds('Without a leader') <= seconds('Partitions offline'), text)
})
