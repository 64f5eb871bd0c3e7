// Logging in to the console of a secured cluster, as a super user and as a user without ACLs.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { after, before, describe, test } from 'node:test'
import { setPassword } from '../../../dist/admin/users.js'
import { startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { basic, createData, scramOf, superUserOf } from '../../rig/console-users.mjs'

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

  test('works behind a proxy that removes a path prefix and adds its own Authorization header', async (t) => {
    const prefix = '/tools/kafka'
    const proxy = createServer((incoming, outgoing) => {
      if (!incoming.url?.startsWith(`${prefix}/`)) return void outgoing.writeHead(404).end()
      const headers = { ...incoming.headers, ...basic('proxy-user') }
      const forwarded = request(url + incoming.url.slice(prefix.length), { method: incoming.method, headers }, (response) =>
        response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
      )
      outgoing.on('close', () => forwarded.destroy())
      incoming.pipe(forwarded).on('error', () => outgoing.destroy())
    })
    await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
    const { port } = proxy.address()
    const page = await browser.open(t, `http://127.0.0.1:${port}${prefix}/topics/${data.topic}/messages`)
    t.after(() => proxy.close().closeAllConnections())
    await logIn(page, 'admin')
    await page.getByText(data.value).first().waitFor()
    await page.getByRole('link', { name: 'Topics' }).first().click()
    await page.reload()
    await page.getByRole('link', { name: data.topic }).waitFor()
    assert.equal(await page.locator(`a[href^="/"]:not([href^="${prefix}/"])`).count(), 0)
    await page.getByRole('button', { name: 'Log out' }).click()
    await page.getByLabel('User name').waitFor()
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
