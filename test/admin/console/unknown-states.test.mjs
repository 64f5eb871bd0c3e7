// @tier integration
// @seconds 25
// The page never presents an unknown state as healthy, failed or cancelled.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect as dial, createServer } from 'node:net'
import { after, before, describe, test } from 'node:test'
import { connect } from '../../../dist/client/node/index.js'
import { AdminClient } from '../../../dist/network/client/admin-client.js'
import { systemPorts } from '../../../dist/node/system/ports.js'
import { apis } from '../../../dist/protocol/apis.js'
import { startCluster } from '../../../dist/testing/index.js'
import { apiOf } from '../../rig/api.mjs'
import { startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { until } from '../../rig/cluster.mjs'

const button = (scope, name) => scope.getByRole('button', { name, exact: true }).last()

describe('unknown states', { skip: withoutChromium }, () => {
  let cluster, browser, url, api, cli
  before(async () => {
    const config = { 'offsets.topic.num.partitions': 1, 'auto.leader.rebalance.enable': false }
    const queues = { emails: { attempts: 2, backoff: 10, partitions: 1 }, idle: { partitions: 1 } }
    cluster = await startCluster({ brokers: 3, console: true, config, queues })
    browser = await startBrowser()
    url = new URL(cluster.consoleUrl).origin
    api = apiOf(url)
    cli = cliFor(cluster.bootstrapServers[0])
  })
  after(() => Promise.all([browser?.stop(), cluster?.stop()]))

  /** Confirms "Empty" on a new topic. The request waits until the returned function is called, which can replace its handling. */
  async function startEmptying(t, topic, { hasFakeClock = false } = {}) {
    await cluster.createTopic(topic)
    await cluster.produce(topic, [{ value: 'a' }])
    const page = await browser.open(t, `${url}/topics`)
    const { promise: released, resolve: release } = Promise.withResolvers()
    await page.route(`**/topics/${topic}/empty`, (route) => released.then((handle) => (handle ? handle(route) : route.continue())))
    if (hasFakeClock) await page.clock.install()
    await page.getByRole('link', { name: topic, exact: true }).click()
    await button(page, 'Empty').click()
    await page.getByLabel('to confirm').fill(topic)
    await button(page, 'Delete the records').click()
    return { page, release }
  }

  async function produceIn(page) {
    await button(page, 'Produce a record').click()
    await page.getByRole('dialog').getByLabel('Value', { exact: true }).fill('payment')
    await button(page, 'Review').click()
    await button(page, 'Produce').click()
    await page.getByText('The record may have been written.').waitFor()
    assert.ok(await button(page, 'Produce').isDisabled())
    assert.ok(await button(page, 'Close').isEnabled())
  }

  test('a confirmed change cannot be cancelled, by the button or by Escape', async (t) => {
    const { page, release } = await startEmptying(t, 'carts')
    await button(page, 'Cancel').and(page.locator(':disabled')).waitFor()
    for (let presses = 0; presses < 3; presses += 1) await page.keyboard.press('Escape')
    assert.ok(await page.getByRole('dialog').isVisible())
    release()
    await page.locator('dialog').waitFor({ state: 'detached' })
    assert.deepEqual(await cluster.records('carts'), [])
  })

  test('the outcome of a change appears after the user has gone back', async (t) => {
    const { page, release } = await startEmptying(t, 'clicks')
    await page.goBack()
    await page.locator('dialog').waitFor({ state: 'detached' })
    release()
    await page.getByRole('status').filter({ hasText: 'Empty topic clicks' }).getByText('The change was applied.').waitFor()
  })

  async function awaitOverdue(t, topic) {
    const { page, release } = await startEmptying(t, topic, { hasFakeClock: true })
    await button(page, 'Cancel').and(page.locator(':disabled')).waitFor()
    await page.clock.fastForward(15_000)
    await page.getByText('Closing this dialog does not cancel it.').waitFor()
    assert.equal(await page.getByRole('button', { name: 'Cancel', exact: true }).count(), 0)
    return { page, release }
  }

  test('an overdue change can be closed but not cancelled, and the page shows its outcome', async (t) => {
    const { page, release } = await awaitOverdue(t, 'views')
    await button(page.getByRole('dialog'), 'Close').click()
    await page.locator('dialog').waitFor({ state: 'detached' })
    release()
    await page.getByRole('status').filter({ hasText: 'Empty topic views' }).getByText('The change was applied.').waitFor()
    assert.deepEqual(await cluster.records('views'), [])
  })

  test('an overdue change is not sent again, and a lost response after its dialog has closed is no failure', async (t) => {
    const { page, release } = await awaitOverdue(t, 'likes')
    let repetitions = 0
    page.on('request', (request) => (repetitions += Number(request.url().endsWith('/likes/empty'))))
    await page.getByLabel('to confirm').press('Enter')
    await page.keyboard.press('Escape')
    await page.locator('dialog').waitFor({ state: 'detached' })
    release((route) => route.fetch().then(() => route.abort()))
    await page.getByText('The change may have been applied.').waitFor()
    assert.deepEqual([repetitions, await cluster.records('likes')], [0, []])
  })

  test('a record whose response is lost may have been written, and is not offered again', async (t) => {
    await cluster.createTopic('payments')
    const page = await browser.open(t, `${url}/topics/payments/messages`)
    await page.route('**/topics/payments/records', (route) => route.fetch().then(() => route.abort()))
    await produceIn(page)
    assert.equal((await cluster.records('payments')).length, 1)
  })

  test("the browser's own repetition of a request stores no second record", async (t) => {
    await cluster.createTopic('refunds')
    let hasDropped = false
    const tunnel = createServer((client) => {
      const node = dial(Number(new URL(url).port), '127.0.0.1')
      let dropsResponse = false
      for (const socket of [client, node]) socket.on('error', () => {}).unref()
      client.on('data', (bytes) => {
        if (!hasDropped && bytes.includes('POST /api/v1/topics/refunds/records HTTP')) hasDropped = dropsResponse = true
      })
      client.pipe(node)
      node.on('data', (bytes) => (dropsResponse ? client.destroy() : client.write(bytes)))
    })
    await once(tunnel.listen(0, '127.0.0.1'), 'listening')
    t.after(() => void tunnel.close())
    await produceIn(await browser.open(t, `http://127.0.0.1:${tunnel.address().port}/topics/refunds/messages`))
    assert.equal((await cluster.records('refunds')).length, 1)
  })

  test("a consumer's commits at a new coordinator are no changes, but a reset is", async (t) => {
    await cluster.createTopic('stock')
    const bootstrap = cluster.bootstrapServers.map((it) => ({ host: it.split(':')[0], port: Number(it.split(':')[1]) }))
    const newClient = (clientId) => new AdminClient(systemPorts({ write() {} }), { bootstrap, clientId, timeoutMs: 30_000 })
    const [consumer, tool] = [newClient('reader'), newClient('rewinder')]
    t.after(() => [consumer, tool].forEach((it) => it.close()))
    const commit = (client, committedOffset) => {
      const body = { groupId: 'shelves', topics: [{ name: 'stock', partitions: [{ partitionIndex: 0, committedOffset }] }] }
      const errorCodes = (response) => response.topics.flatMap((it) => it.partitions.map(({ errorCode }) => errorCode))
      return client.toCoordinator('shelves', apis.offsetCommit, body, { versionMax: 9, errorCodes })
    }
    for (let offset = 10; offset < 15; offset += 1) await commit(consumer, offset)
    const coordinator = await cluster.leaderOf('__consumer_offsets', 0)
    await api.request('POST', `/brokers/${coordinator}/hold`, {})
    await cluster.waitForLeader('__consumer_offsets', 0, { not: coordinator })
    for (let offset = 20; offset < 25; offset += 1) await commit(consumer, offset)
    await commit(tool, 0)
    const changes = (await browser.open(t, `${url}/timeline`)).getByRole('table', { name: 'Changes' })
    await changes.getByText('partition 0 to offset 0').first().waitFor()
    assert.doesNotMatch(await changes.innerText(), /to offset 2\d/)
    await api.request('POST', `/brokers/${coordinator}/undrain`, {})
  })

  test('a failing queue and a stopped group are unknown after a change of leader, and an idle queue is not', async (t) => {
    const client = await connect({ bootstrapServers: cluster.bootstrapServers })
    try {
      client.work('emails', { onError: () => {} }, ({ value }) => assert.equal(String(value), 'good'))
      await client.send(
        'emails',
        ['bad', 'bad', 'bad', 'bad', 'good'].map((value) => ({ value })),
      )
      await until('the jobs are dead', async () => (await api.get('/queues/emails')).dead === 4)
    } finally {
      await client.close()
    }
    await cluster.createTopic('orders')
    await cluster.produce('orders', [{ value: 'a' }])
    await cli.ok('group reset billing --topic orders --to start --execute --yes')
    await api.get('/groups/billing')
    await cluster.advanceClock(60_000)
    const page = await browser.open(t, `${url}/`)
    const applications = page.getByRole('region', { name: 'Applications' })
    const finding = (state, name) => applications.getByRole('listitem').filter({ hasText: new RegExp(`^${state}\\w+ ${name}:`) })
    await finding('Failing', 'emails').waitFor()
    await finding('Stopped', 'billing').waitFor()

    const leaders = new Set([await cluster.leaderOf('emails', 0), await cluster.leaderOf('__consumer_offsets', 0)])
    for (const id of leaders) assert.equal((await api.request('POST', `/brokers/${id}/hold`, {})).status, 200)
    await page.reload()
    await applications.getByText('its leader has changed, and does not know the recent failures').waitFor()
    await finding('Unknown', 'billing').getByText('unknown progress in 1 partition').waitFor()
    await applications.getByRole('heading', { name: 'The state of some applications is unknown' }).waitFor()
    assert.equal((await api.get('/queues/idle')).hasUnseenFailures, false)
    assert.match(await cli.ok('queue describe emails'), /Failure rate: +unknown, because a leader has changed/)
    await applications.getByRole('link', { name: 'emails' }).click()
    await page.getByText('The errors before the change of leader are unknown.').waitFor()

    await cluster.advanceClock(300_000)
    assert.equal((await api.get('/queues/emails')).hasUnseenFailures, false)
    await page.goto(`${url}/`)
    await finding('Stopped', 'billing').waitFor()
  })
})
