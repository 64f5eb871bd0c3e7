// @tier integration
// @seconds 15
// A tiered topic as the console, `topic describe`, `health` and the metrics show it.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { apiOf } from '../../rig/api.mjs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { root } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'

/** @type {Awaited<ReturnType<typeof startBrowser>> | undefined} */
let browser
after(() => browser?.stop())

test('a tiered topic shows both sizes, and a lost store until it returns', { skip: withoutChromium }, async (t) => {
  const store = join(temporaryDirectory('tiered'), 'store')
  mkdirSync(store)
  const properties = {
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': pathToFileURL(store).href,
    'remote.log.manager.task.interval.ms': 100,
    'remote.log.manager.task.retry.backoff.max.ms': 500,
    'odradek.remote.upload.max.delay.ms': 1000,
  }
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true, nodes: 1, properties })
  t.after(() => cluster.stop())
  const { port, httpUrl } = cluster.node(1)
  const cli = cliFor(`127.0.0.1:${port}`)
  const untilOutput = (command, pattern) =>
    until(`${command} prints ${pattern}`, async () => pattern.test(await cli.ok(command)), { everyMs: 200 })
  await cli.ok('topic create plain')
  assert.doesNotMatch(await cli.ok('topic describe plain'), /remote/i)
  assert.doesNotMatch(await cli.ok('health --wait'), /Tiering/)

  await cli.ok('topic create events -c remote.storage.enable=true -c local.retention.ms=1')
  await cli.ok('produce events', { input: 'a\n' })
  await untilOutput('topic describe events', /^Local size: +0 B\nRemote size: +69 B$/m)
  browser = await startBrowser()
  const page = await browser.open(t, `${httpUrl}/topics`)
  await page
    .getByRole('row', { name: /^events .* 0 B 69 B$/ })
    .getByRole('link')
    .click()
  await page.getByRole('row', { name: /0 B 69 B 0 B$/ }).waitFor()

  renameSync(store, `${store}-lost`)
  await cli.ok('produce events', { input: 'b\n' })
  await untilOutput('health', /^Tiering +1 topic, upload lag 69 B.*^Warning: Tiered storage fails on broker 1 for events: /ms)
  await untilOutput('topic describe events', /^Warning: tiered storage fails for partition 0: /m)
  await page.getByText('Tiered storage fails for 1 partition').waitFor()
  await assertNoSidewaysScroll(page)
  await until('the overview warns', async () =>
    (await apiOf(httpUrl).get('/cluster')).warnings.some((it) => it.kind === 'remote-storage-failing'),
  )
  const metrics = await (await fetch(`${httpUrl}/metrics`)).text()
  const rules = readFileSync(join(root, 'deploy', 'prometheus', 'alerts.yml'), 'utf8')
  for (const name of rules.match(/odradek_remote_\w+/g)) assert.match(metrics, new RegExp(`^${name}{topic="events"} (?!0$)`, 'm'))

  renameSync(`${store}-lost`, store)
  await untilOutput('health', /^(?!.*Tiered storage fails).*upload lag 0 B/s)
  await untilOutput('topic describe events', /^Remote size: +138 B$/m)
})
