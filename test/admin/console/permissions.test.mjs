// @tier integration
// @seconds 25
// The page offers only the actions that its user may take, and keeps working when a broker or a proxy limits it.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setPassword } from '../../../dist/admin/users.js'
import { startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { basic, createData, scramOf, superUserOf } from '../../rig/console-users.mjs'

const data = { topic: 'orders', group: 'shipping', value: 'first-order' }
const button = (page, name) => page.getByRole('button', { name, exact: true }).first()
const isRefused = (page, name, reason) =>
  button(page, name)
    .and(page.locator(`:disabled[title="You need ${reason}."]`))
    .waitFor()
const isOffered = (page, name) => button(page, name).and(page.locator(':enabled')).waitFor()

describe('permissions and limits of a page', { skip: withoutChromium }, () => {
  let cluster, browser, admin, url

  async function post(path, body) {
    const headers = { ...basic('admin'), 'content-type': 'application/json' }
    const response = await fetch(`${url}/api/v1${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
    assert.ok(response.ok, await response.text())
  }
  const allow = (user, operations, resourceType, resourceName, patternType = 'LITERAL') =>
    post('/acls', { principal: `User:${user}`, patternType, resources: [{ resourceType, resourceName }], operations })

  async function openAs(t, user, path) {
    const page = await browser.open(t, url + path)
    await page.getByLabel('User name').fill(user)
    await page.getByLabel('Password').fill(`${user}-secret`)
    await button(page, 'Log in').click()
    await button(page, 'Log out').waitFor()
    return page
  }

  before(async () => {
    const properties = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
    cluster = await startCluster({ nodes: 1, kind: 'odradek', security: 'sasl_ssl', http: true, properties })
    browser = await startBrowser()
    url = cluster.node(1).httpUrl
    admin = superUserOf(cluster)
    await createData(admin, data)
    await post('/queues', { name: 'jobs', partitions: 1 })
    await allow('viewer', ['DESCRIBE', 'DESCRIBE_CONFIGS'], 'CLUSTER', 'kafka-cluster')
    await allow('viewer', ['READ', 'DESCRIBE_CONFIGS'], 'TOPIC', '*')
    await allow('viewer', ['DESCRIBE', 'DESCRIBE_CONFIGS'], 'GROUP', '*')
    await allow('team', ['DESCRIBE'], 'TOPIC', data.topic)
    for (const user of ['viewer', 'team']) await setPassword(admin, scramOf(user), `${user}-secret`)
    await until('the users exist', async () => (await fetch(`${url}/api/v1/topics`, { headers: basic('team') })).ok)
  })

  after(async () => {
    admin?.close()
    await browser?.stop()
    await cluster?.stop()
  })

  test('every view disables the changes that a reader may not make, and names the missing right', async (t) => {
    const page = await openAs(t, 'viewer', '/topics')
    const views = {
      '/topics': { 'Create topic': 'CREATE on a topic' },
      '/topics/orders/messages': {
        'Add partitions': 'ALTER on topic orders',
        Empty: 'DELETE on topic orders',
        Delete: 'DELETE on topic orders',
        'Produce a record': 'WRITE on topic orders',
      },
      '/topics/orders/configuration': { 'Edit retention.ms': 'ALTER_CONFIGS on topic orders' },
      '/groups/shipping': { 'Reset offsets': 'READ on group shipping', Delete: 'DELETE on group shipping' },
      '/queues/jobs': { Pause: 'ALTER_CONFIGS on group jobs', Purge: 'DELETE on topic jobs' },
      '/maintenance': { 'Start maintenance': 'ALTER on the cluster' },
      '/security': { 'Create user': 'ALTER on the cluster', 'Delete: team': 'ALTER on the cluster' },
      '/security/acls': { 'Create ACLs': 'ALTER on the cluster', Delete: 'ALTER on the cluster' },
      '/settings?search=log.retention': { 'Edit log.retention.ms': 'ALTER_CONFIGS on the cluster' },
    }
    for (const [path, refusals] of Object.entries(views)) {
      await page.goto(url + path)
      for (const [name, reason] of Object.entries(refusals)) await isRefused(page, name, reason)
    }
  })

  test('an open page follows new ACLs, also prefixed ones and those on the cluster', async (t) => {
    const page = await openAs(t, 'team', '/topics/orders')
    const hasTabs = (hasText) => page.getByRole('navigation', { name: 'Topic' }).filter({ hasText }).waitFor()
    await hasTabs(/^PartitionsGroups$/)
    await isRefused(page, 'Delete', 'DELETE on topic orders')
    await allow('team', ['READ'], 'TOPIC', data.topic)
    await hasTabs(/Messages/)
    await allow('team', ['CREATE'], 'TOPIC', 'team-', 'PREFIXED')
    const permissions = await fetch(`${url}/api/v1/permissions?topic=team-a&group=`, { headers: basic('team') })
    const { anyTopic, topic, group, cluster: onCluster } = await permissions.json()
    assert.deepEqual([anyTopic, topic, group, onCluster], [['CREATE'], ['CREATE'], [], []])
    await allow('team', ['ALL'], 'CLUSTER', 'kafka-cluster')
    await isOffered(page, 'Delete')
    await isRefused(page, 'Empty', 'DELETE on topic orders')
  })

  test('a page waits for Retry-After before it loads a resource again', async (t) => {
    const page = await openAs(t, 'viewer', '/topics')
    await page.getByRole('link', { name: data.topic }).waitFor()
    let refused = 0
    await page.route('**/api/v1/topics?*', (route) => {
      refused += 1
      return route.fulfill({ status: 429, headers: { 'retry-after': '300' } })
    })
    await page.getByText('This data may be out of date.').waitFor()
    for (const name of ['second', 'third']) {
      const reloaded = page.waitForResponse('**/cluster/name')
      await post('/topics', { name })
      await reloaded
    }
    assert.equal(refused, 1)
  })

  test('a page without an event stream polls, names the limit, and becomes live again', async (t) => {
    const streams = new AbortController()
    t.after(() => streams.abort())
    const responses = []
    do responses.push(await fetch(`${url}/api/v1/events`, { headers: basic('viewer'), signal: streams.signal }))
    while (responses.at(-1).ok)
    const { code, message } = await responses.at(-1).json()
    assert.equal(code, 'TOO_MANY_STREAMS')

    const page = await openAs(t, 'viewer', '/')
    await page.getByText(message).waitFor()
    await page.getByRole('link', { name: /^Cluster status/ }).waitFor()
    await page.getByText('The chart needs a live connection').waitFor()
    await page.goto(`${url}/topics/orders`)
    await page.getByText(message).waitFor()
    await isRefused(page, 'Add partitions', 'ALTER on topic orders')
    await allow('viewer', ['ALTER'], 'TOPIC', data.topic)
    await isOffered(page, 'Add partitions')
    streams.abort()
    await page.getByText(/^Live$/).waitFor()
    assert.equal(await page.getByText(message).count(), 0)
  })

  test('groups that the user may not see do not count as none', async (t) => {
    for (const user of ['owner', 'operator']) {
      await allow(user, ['ALL'], 'TOPIC', data.topic)
      // This right lists every group, but does not reveal the topics that they read.
      if (user === 'operator') await allow(user, ['DESCRIBE'], 'CLUSTER', 'kafka-cluster')
      await setPassword(admin, scramOf(user), `${user}-secret`)
      await until('the user exists', async () => (await fetch(`${url}/api/v1/topics`, { headers: basic(user) })).ok)
      const page = await openAs(t, user, `/topics/${data.topic}/groups`)
      await page.getByText('Some groups may be hidden from you.').waitFor()
      assert.equal(await page.getByText('No group reads this topic').count(), 0)
      await button(page, 'Delete').click()
      const dialog = page.getByRole('dialog')
      await dialog.getByText('Groups that are hidden from you may read this topic.').waitFor()
      assert.match(await dialog.innerText(), /Groups\s+Unknown/)
      assert.doesNotMatch(await dialog.innerText(), new RegExp(data.group))
      await button(dialog, 'Cancel').click()
      await button(page, 'Empty').click()
      await dialog.getByText('Groups that are hidden from you may read this topic.').waitFor()
    }
    const all = await (await fetch(`${url}/api/v1/groups?topic=${data.topic}`, { headers: basic('admin') })).json()
    assert.deepEqual([all.total, all.mayHideGroups], [1, false])
  })

  test('the overview and the list of groups say that groups are hidden, but not to a user who sees all', async (t) => {
    await allow('guest', ['DESCRIBE'], 'TOPIC', data.topic)
    await setPassword(admin, scramOf('guest'), 'guest-secret')
    await until('the user exists', async () => (await fetch(`${url}/api/v1/topics`, { headers: basic('guest') })).ok)
    const page = await openAs(t, 'guest', '/groups')
    await page.getByText('Some groups may be hidden from you.').waitFor()
    await page.getByText('No visible groups').waitFor()
    // The overview needs this right, which does not reveal the offsets of any group.
    await allow('guest', ['DESCRIBE'], 'CLUSTER', 'kafka-cluster')
    await until('the ACL applies', async () => (await fetch(`${url}/api/v1/cluster`, { headers: basic('guest') })).ok)
    await page.goto(`${url}/`)
    const applications = page.getByRole('region', { name: 'Applications' })
    await applications.getByText('Cannot check the groups and queues that are hidden from you.').waitFor()
    await applications.getByRole('heading', { name: 'The state of some applications is unknown' }).waitFor()

    const complete = await openAs(t, 'viewer', '/groups')
    await complete.getByRole('link', { name: data.group }).waitFor()
    assert.equal(await complete.getByText('hidden from you').count(), 0)
  })
})
