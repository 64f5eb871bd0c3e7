// @tier integration
// @seconds 20
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { apiOf } from '../../rig/api.mjs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'

describe('the topic views', { skip: withoutChromium }, () => {
  let cluster, browser, url, api
  before(async () => {
    cluster = await startCluster({ kind: 'odradek', security: 'plaintext', nodes: 1, http: true })
    browser = await startBrowser()
    url = cluster.nodes[0].httpUrl
    api = apiOf(url)
  })
  after(() => Promise.all([browser?.stop(), cluster?.stop()]))

  test('a restore counts the records of the topic that it replaces, and can keep them', async (t) => {
    const cli = cliFor(`127.0.0.1:${cluster.nodes[0].port}`)
    for (const words of ['topic create sales', 'topic delete sales', 'topic create sales']) await cli.ok(words)
    await cli.ok('produce sales', { input: 'a\nb\nc\n' })
    const page = await browser.open(t, `${url}/topics?deleted=true`)
    const press = (name) => page.getByRole('button', { name, exact: true }).last().click()
    await press('Restore sales')
    await page.getByLabel('--replace').check()
    await press('Review')
    await page.getByText('removes up to 3 records of topic sales').waitFor()
    await press('Cancel')
    await page.getByLabel('--keep-as').fill('sales-new')
    await press('Review')
    await page.getByLabel('to confirm').fill('sales')
    await press('Restore topic')
    await page.getByRole('link', { name: 'sales-new' }).waitFor()
    await cli.ok('topic delete sales sales-new --purge --yes')
  })

  test('a topic is created, altered and deleted, each time after a preview', async (t) => {
    const page = await browser.open(t, `${url}/topics`)
    const dialog = page.getByRole('dialog')
    const press = (name, within = dialog) => within.getByRole('button', { name, exact: true }).click()
    await page.getByText('No topics', { exact: true }).waitFor()
    await press('Create topic', page)
    await dialog.getByLabel('Name').fill('orders.v1')
    await dialog.getByLabel('Partitions').fill('2')
    await dialog.getByText('stop when one broker is down').waitFor()
    await press('Review')
    await dialog.getByText('odradek topic create orders.v1 --partitions 2').waitFor()
    await press('Create topic')
    await page.getByText('2 partitions, replication factor 1').waitFor()

    await press('Add partitions', page)
    await dialog.getByLabel('New number of partitions').fill('4')
    await press('Review')
    await dialog.getByText('about 50% of the keys move').waitFor()
    await press('Add partitions')
    await page.getByText('4 partitions, replication factor 1').waitFor()
    await assertNoSidewaysScroll(page)

    await page.getByRole('link', { name: 'Configuration' }).click()
    await page.reload()
    await press('Edit retention.ms', page)
    await dialog.getByLabel('Value').fill('3600000')
    await press('Review')
    await dialog.getByRole('row', { name: /retention.ms 604800000.* 3600000/ }).waitFor()
    await press('Apply change')
    await page.getByRole('row', { name: /^retention.ms Override 3600000/ }).waitFor()
    await assertNoSidewaysScroll(page)

    await press('Delete', page)
    await dialog.getByLabel('Type orders.v1 to confirm').fill('orders')
    assert.ok(await dialog.getByRole('button', { name: 'Delete topic' }).isDisabled())
    await dialog.getByLabel('Type orders.v1 to confirm').fill('orders.v1')
    await press('Delete topic')
    await page.getByText('No topics', { exact: true }).waitFor()
  })

  test('the configuration follows changes, and the dialogs explain their limits', async (t) => {
    const cli = cliFor(`127.0.0.1:${cluster.nodes[0].port}`)
    await cli.ok('topic create notes')
    await cli.ok('group reset readers --topic notes --to start --execute --yes')
    const page = await browser.open(t, `${url}/topics/notes/configuration`)
    const press = (name) => page.getByRole('button', { name, exact: true }).last().click()
    await page.getByRole('row', { name: /^max.message.bytes/ }).waitFor()
    await cli.ok('topic alter notes --config max.message.bytes=2000000')
    await page.getByRole('row', { name: /^max.message.bytes Override 2000000/ }).waitFor()
    await press('Delete')
    await page.getByText('from Deleted topics for 1 h, or less if a disk fills up').waitFor()

    await page.goto(`${url}/groups/readers`)
    await page
      .getByRole('button', { name: /^Delete( group)?$/ })
      .first()
      .click()
    await page.getByText('starts where auto.offset.reset says').waitFor()

    await page.goto(`${url}/topics`)
    await press('Create topic')
    await page.getByRole('dialog').getByLabel('Name').fill('n'.repeat(250))
    await page.getByText('Use at most 249 characters. This name has 250.').waitFor()
    assert.match(
      (await api.request('POST', '/topics', { name: 'n'.repeat(250) })).body.message,
      /at most 249 characters, but this one has 250/,
    )
    await cli.ok('topic delete notes --purge --yes')
  })

  test('the page and the search are in the URL', async (t) => {
    for (let at = 10; at <= 60; at += 1) await api.request('POST', '/topics', { name: `topic-${at}`, partitions: 1 })
    const page = await browser.open(t, `${url}/topics`)
    await page.getByRole('button', { name: 'Next' }).click()
    await page.reload()
    await page.getByRole('link', { name: 'topic-60' }).waitFor()
    await page.getByText('51–51 of 51').waitFor()
    await page.getByLabel('Search topics').fill('C-25')
    await page.getByText('1 topic', { exact: true }).waitFor()
    assert.equal(new URL(page.url()).search, '?search=C-25')
    await assertNoSidewaysScroll(page)
  })
})
