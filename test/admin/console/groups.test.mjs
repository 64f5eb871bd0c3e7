// @tier integration
// @seconds 20
import assert from 'node:assert/strict'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { joinShareGroup, joinStreamsGroup, quickGroups } from '../../rig/group-members.mjs'
import '../../rig/kafkajs-guard.mjs'

const groupId = 'team/<b id="injected">billing</b> 100%'
const clientId = 'app/<img id="injected" src=x>'

test(
  'groups of each type are shown, with HTML in their ids as text, and are reset and deleted once empty',
  { skip: withoutChromium },
  async (t) => {
    const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', nodes: 1, http: true, properties: quickGroups })
    const browser = await startBrowser()
    const kafka = new kafkajs.Kafka({ clientId, brokers: [cluster.bootstrap], logLevel: kafkajs.logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
    const page = await browser.open(t, `${cluster.nodes[0].httpUrl}/groups`)
    t.after(async () => {
      await Promise.allSettled([consumer.disconnect(), browser.stop()])
      await cluster.stop()
    })
    await page.getByText('No groups', { exact: true }).waitFor()

    const cli = cliFor(cluster.bootstrap)
    await cli.ok('topic create orders -p 1')
    await cli.ok('produce orders', { input: 'record\n'.repeat(10) })
    await cli.ok(['group', 'reset', groupId, '--topic', 'orders', '--to', '4', '--execute'])
    await consumer.subscribe({ topic: 'orders' })
    await consumer.run({ autoCommit: false, eachMessage: async () => {} })

    await page.reload()
    await page
      .getByRole('row', { name: /Stable classic orders 1 6$/ })
      .getByRole('link', { name: groupId })
      .click()
    await page.reload()
    await page.getByRole('heading', { name: groupId }).waitFor()
    await page.getByRole('table', { name: 'Members' }).getByText(clientId, { exact: true }).waitFor()
    await page.getByRole('row', { name: /^orders 0 4 10 6 \d/ }).waitFor()
    assert.equal(await page.locator('#injected').count(), 0)
    await assertNoSidewaysScroll(page)

    const dialog = page.getByRole('dialog')
    const press = (name, within = dialog) => within.getByRole('button', { name, exact: true }).click()
    await press('Reset offsets', page)
    await dialog.getByText('The group has 1 active member').waitFor()
    await consumer.disconnect()
    await press('Review')
    await dialog.getByText('skips 0 records and reads 4 records again').waitFor()
    await dialog.getByText(`odradek group reset '${groupId}' --to start --execute`).waitFor()
    await press('Reset offsets')
    await page.getByRole('row', { name: /^orders 0 0 10 10 / }).waitFor()

    // A real wait takes 45 s. group-progress.test.ts covers it.
    await page.route('**/api/v1/groups/team*', async (route) => {
      const group = await (await route.fetch()).json()
      const partitions = group.partitions.map((it) => ({ ...it, progress: 'blocked', waitingSeconds: 50 }))
      await route.fulfill({ json: { ...group, blockedPartitions: 1, partitions } })
    })
    await page.reload()
    await page.getByText('The group is blocked on 1 partition').waitFor()
    await assertNoSidewaysScroll(page)
    assert.match(await page.getByRole('link', { name: 'Show the record' }).getAttribute('href'), /orders\/messages\?.*record=0-0$/)
    await press('Skip', page)
    await page.unrouteAll({ behavior: 'wait' })
    await dialog.getByText('--skip 0 --topic orders:0').waitFor()
    await press('Skip record')
    await page.getByRole('row', { name: /^orders 0 1 10 9 / }).waitFor()

    await press('Delete', page)
    await dialog.getByText('1 committed offset in 1 topic').waitFor()
    assert.equal(await page.locator('#injected').count(), 0)
    await press('Delete group')
    await page.getByText('No groups', { exact: true }).waitFor()

    await cli.ok('group reset workers --share --topic orders --to 3 --execute')
    const leave = await joinShareGroup(cluster.nodes[0].port, 'workers', 'a', 'orders')
    await joinStreamsGroup(cluster.nodes[0].port, 'counter', 'a', 'orders')
    await page.reload()
    await page
      .getByRole('row', { name: /Stable share orders 1 7$/ })
      .getByRole('link', { name: 'workers' })
      .click()
    await page.getByRole('columnheader', { name: 'Start offset' }).waitFor()
    await page.getByRole('row', { name: /^orders 0 3 10 7 .* 1$/ }).waitFor()
    await leave()
    await press('Reset offsets', page)
    await page.getByText('No consumer is in the group.').waitFor()
    await press('Review')
    await dialog.getByText('reads 3 records again').waitFor()
    await press('Reset offsets')
    await page.getByRole('row', { name: /^orders 0 0 10 10 / }).waitFor()

    await press('Remove offsets', page)
    await press('Review')
    await dialog.getByText("deletes the group's 1 offset in orders").waitFor()
    await press('Remove offsets')
    await page.getByText('The group has no committed offsets').waitFor()

    await page.goto(`${cluster.nodes[0].httpUrl}/groups/counter`)
    await page.getByRole('table', { name: 'Members' }).getByText('active 0_0').waitFor()
  },
)
