// Logging in to the console of a secured cluster, as a super user and as a user without ACLs.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setPassword } from '../../dist/admin/users.js'
import { startBrowser, withoutChromium } from '../rig/browser.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { basic, createData, scramOf, superUserOf } from '../rig/console-users.mjs'

const data = { topic: 'hidden-topic', group: 'hidden-group', value: 'hidden-value' }

describe('login', { skip: withoutChromium }, () => {
  let cluster, browser, admin, url

  before(async () => {
    const properties = { 'offsets.topic.num.partitions': 1 }
    cluster = await startCluster({ nodes: 1, kind: 'odradek', security: 'sasl_ssl', http: true, properties })
    browser = await startBrowser()
    url = cluster.node(1).httpUrl
    admin = superUserOf(cluster)
    await Promise.all([createData(admin, data), setPassword(admin, scramOf('nobody'), 'nobody-secret')])
    await until('the user exists', async () => (await fetch(`${url}/api/v1/topics`, { headers: basic('nobody') })).ok)
  })

  after(async () => {
    admin?.close()
    await browser?.stop()
    await cluster?.stop()
  })

  async function logIn(page, user, password = `${user}-secret`) {
    await page.getByLabel('User name').fill(user)
    await page.getByLabel('Password').fill(password)
    await page.getByRole('button', { name: 'Log in' }).click()
  }

  test('a login opens the requested view and survives a reload, and the next user sees none of its data', async (t) => {
    const page = await browser.open(t, `${url}/topics`)
    await logIn(page, 'admin', 'wrong')
    await page.getByText('The login failed.').waitFor()
    await logIn(page, 'admin')
    await page.getByRole('link', { name: data.topic }).waitFor()
    await page.reload()
    await page.getByRole('link', { name: data.topic }).waitFor()
    assert.equal(await page.evaluate('document.cookie'), '')
    await page.getByRole('button', { name: 'Log out' }).click()
    await logIn(page, 'nobody')
    await page
      .getByText(/no topics/i)
      .first()
      .waitFor()
    assert.doesNotMatch(await page.content(), /hidden-(topic|group|value)/)
  })

  test('a user without ACLs is told so in every view, and sees no data', async (t) => {
    const page = await browser.open(t, url)
    await logIn(page, 'nobody')
    await page.getByRole('button', { name: 'Log out' }).waitFor()
    const refusal = /lacks|requires the Describe/
    const views = [
      ['/', refusal],
      ['/timeline', refusal],
      ['/groups', /no .*groups/i],
      ['/maintenance', refusal],
      [`/topics/${data.topic}`, refusal],
      [`/topics/${data.topic}/messages`, refusal],
      [`/groups/${data.group}`, refusal],
    ]
    for (const [path, expected] of views) {
      await page.goto(url + path)
      await page
        .getByText(expected)
        .first()
        .waitFor()
        .catch(async () => assert.fail(`${path} shows: ${await page.innerText('body')}`))
      const html = await page.content()
      for (const secret of Object.values(data).filter((it) => !path.includes(it)))
        assert.ok(!html.includes(secret), `${path} shows ${secret}`)
    }
  })
})
