// @tier integration
// @seconds 55
// Single sign-on against oidc-provider. The browser reaches the brokers through a round-robin load balancer with a path prefix.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { json } from 'node:stream/consumers'
import { after, afterEach, before, describe, test } from 'node:test'
import { loginModules } from '../../../dist/config/jaas-lookup.js'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { basic } from '../../rig/console-users.mjs'
import { startOpenIdProvider } from '../../rig/openid-provider.mjs'

const prefix = '/tools/kafka'
const withoutSignOn = 3
const button = (page, name) => page.getByRole('button', { name, exact: true })
const see = (page, text) => page.getByText(text).first().waitFor()
const seeTopic = (page) => page.getByRole('link', { name: 'orders' }).waitFor()
/** The page loads the session when its tab becomes visible. */
const showTab = (page) => page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
const jsonType = { 'content-type': 'application/json' }

describe('single sign-on', { skip: withoutChromium }, () => {
  let cluster, browser, provider, balancer, url
  let backends = [1, 2]
  let requests = 0
  /** @type {((incoming: any, outgoing: any) => unknown) | undefined} may respond itself, or return the id of a node */
  let intercept
  /** Replaces fields of the login in `GET /session` until the next successful POST, so that no test waits for a renewal to be due. */
  let loginOverride

  async function relay({ method, url: path }, response, outgoing) {
    response.on('error', () => outgoing.destroy())
    const isSession = path.endsWith('/v1/session') && response.statusCode === 200
    if (isSession && method === 'POST') loginOverride = undefined
    if (!isSession || loginOverride === undefined) return void response.pipe(outgoing.writeHead(response.statusCode, response.headers))
    const view = await json(response)
    const headers = { ...jsonType, 'x-odradek-broker': response.headers['x-odradek-broker'] }
    outgoing.writeHead(200, headers).end(JSON.stringify({ ...view, login: view.login && { ...view.login, ...loginOverride } }))
  }

  function forward(incoming, outgoing) {
    const chosen = intercept?.(incoming, outgoing)
    if (outgoing.writableEnded) return
    if (!incoming.url.startsWith(`${prefix}/`)) return void outgoing.writeHead(404).end()
    const { httpUrl } = cluster.node(chosen || backends[(requests += 1) % backends.length])
    const { method, headers } = incoming
    const forwarded = request(
      httpUrl + incoming.url.slice(prefix.length),
      { method, headers, agent: false },
      (response) => void relay(incoming, response, outgoing).catch(() => outgoing.destroy()),
    )
    outgoing.on('close', () => forwarded.destroy())
    incoming.pipe(forwarded).on('error', () => outgoing.destroy())
  }

  async function post(path, body, id = 1) {
    const headers = { ...basic('admin'), 'content-type': 'application/json' }
    const response = await fetch(`${cluster.node(id).httpUrl}/api/v1${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
    const text = await response.text()
    assert.ok(response.ok, text)
    return text
  }
  const produce = (value) => post('/topics/orders/records', { value })
  const groupAcls = {
    principal: 'Group:ops',
    host: '*',
    permission: 'ALLOW',
    patternType: 'LITERAL',
    resources: [
      { resourceType: 'TOPIC', resourceName: 'orders' },
      { resourceType: 'CLUSTER', resourceName: 'kafka-cluster' },
    ],
    operations: ['ALL'],
    roles: [],
  }

  before(async () => {
    balancer = createServer(forward)
    await once(balancer.listen(0, '127.0.0.1'), 'listening')
    url = `http://127.0.0.1:${balancer.address().port}${prefix}/`
    provider = await startOpenIdProvider(url)
    provider.settings.state = 'hanging'
    const tokens = {
      'listener.name.sasl_ssl.sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512,OAUTHBEARER',
      'listener.name.sasl_ssl.oauthbearer.sasl.jaas.config': `${loginModules.oauthBearer} required;`,
      'sasl.oauthbearer.expected.issuer': provider.issuer,
      'sasl.oauthbearer.expected.audience': 'odradek',
      'odradek.sasl.oauthbearer.discovery.url': `${provider.issuer}/.well-known/openid-configuration`,
      'odradek.sasl.oauthbearer.principal.prefix': 'oidc:',
    }
    const signOn = {
      'odradek.sasl.oauthbearer.groups.claim': '/groups',
      'odradek.console.oidc.client.id': 'console',
      'odradek.console.oidc.parameters': `resource=${provider.resource}`,
    }
    const perNode = async () => [signOn, signOn, { 'odradek.sasl.oauthbearer.groups.claim': '/groups' }]
    cluster = await startCluster({ kind: 'odradek', security: 'sasl_ssl', http: true, properties: tokens, perNode })
    browser = await startBrowser()
    const assignments = [{ partitionIndex: 0, brokerIds: [1] }]
    const topics = [
      { name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs: [{ name: 'min.insync.replicas', value: '1' }] },
    ]
    await cluster.ask('createTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
    await post('/acls', groupAcls)
  })

  afterEach(() => {
    provider.reset()
    intercept = undefined
    loginOverride = undefined
  })

  after(async () => {
    await browser?.stop()
    balancer?.close().closeAllConnections()
    provider?.stop()
    await cluster?.stop()
  })

  const signOn = (page) => button(page, 'Use single sign-on').click()

  function makeRenewalDue(page) {
    loginOverride = { renewAfterMs: 0, expiresInMs: 120_000 }
    return showTab(page)
  }

  /** Resolves when `action` has led to the provider, and the page has logged in with the code. */
  async function afterRedirect(page, action) {
    const isLogin = (it) => it.request().method() === 'POST' && it.url().endsWith('/v1/session') && it.ok()
    await Promise.all([page.waitForResponse(isLogin), action()])
    await button(page, 'Log out').waitFor()
  }

  async function openSignedOn(t, path = 'topics') {
    const page = await browser.open(t, url + path)
    await signOn(page)
    await button(page, '<b>alice').waitFor()
    return page
  }

  async function usePassword(page) {
    await page.getByLabel('User name').fill('admin')
    await page.getByLabel('Password').fill('admin-secret')
    await button(page, 'Log in').click()
    await button(page, 'Log out').waitFor()
  }

  test('a password works while the provider hangs, and a broker without sign-on does not offer it', async (t) => {
    const page = await browser.open(t, `${url}topics`)
    await see(page, "cannot use the identity provider's OpenID configuration")
    await usePassword(page)
    await seeTopic(page)
    await button(page, 'Log out').click()
    await button(page, 'Log in').waitFor()
    provider.reset()

    const response = await page.goto(`${cluster.node(withoutSignOn).httpUrl}/`)
    await button(page, 'Log in').waitFor()
    assert.equal(await button(page, 'Use single sign-on').count(), 0)
    assert.match(response.headers()['content-security-policy'], /connect-src 'self';/)
    assert.equal((await fetch(`${url}queues`)).status, 200)
    for (const id of backends)
      await until('the broker has found the provider', async () => {
        const session = await fetch(`${cluster.node(id).httpUrl}/api/v1/session`)
        return (await session.text()).includes('authorization_endpoint')
      })
  })

  test("a login returns to its view, names the user, and survives a reload, whatever the browser's clock", async (t) => {
    const page = await browser.open(t, 'about:blank')
    await page.clock.setSystemTime(Date.now() + 86_400_000)
    await page.goto(`${url}topics?search=ord`)
    await signOn(page)
    await seeTopic(page)
    await page.reload()
    await seeTopic(page)
    assert.equal(page.url(), `${url}topics?search=ord`)
    assert.deepEqual(provider.seen, { logins: 1, prompts: [null] })
    assert.equal(await page.evaluate('JSON.stringify([localStorage, sessionStorage, document.cookie])'), '[{},{},""]')
    await assertNoSidewaysScroll(page)
    await button(page, '<b>alice').click()
    await see(page, 'Group:ops')
    await button(page, 'Close').click()

    await page.getByRole('link', { name: 'Security' }).click()
    await page.getByRole('link', { name: 'ACLs' }).first().click()
    await button(page, 'Create ACLs').click()
    const dialog = page.getByRole('dialog')
    await dialog.getByLabel('Principal').fill('Group:dev')
    await dialog.getByLabel('Access').selectOption('producer')
    await dialog.getByRole('textbox', { name: 'Topic' }).fill('dev')
    await button(dialog, 'Review').click()
    await button(dialog, 'Create ACLs').click()
    await page.getByRole('link', { name: 'Timeline' }).click()
    await see(page.getByRole('row').filter({ hasText: 'User:oidc:u1' }).filter({ hasText: 'Group:dev' }), '<b>alice')
  })

  test("a confirmation shows the broker's warning that the work ends with the login", async (t) => {
    const page = await openSignedOn(t, 'maintenance?plan=drain-1')
    const warning = 'This work stops with your login.'
    await page.route('**/reassignments?dryRun=true', async (route) =>
      route.fulfill({ json: { ...(await (await route.fetch()).json()), warning } }),
    )
    await button(page, 'Apply plan').click()
    await see(page.getByRole('dialog'), warning)
  })

  test('a logout ends every tab, continues at the provider, and makes the next login ask for the user', async (t) => {
    const page = await openSignedOn(t)
    const other = await page.context().newPage()
    await other.goto(`${url}topics`)
    await seeTopic(other)
    await button(page, 'Log out').click()
    await button(page, 'End session').waitFor()
    await button(other, 'Log in').waitFor()
    await signOn(other)
    await button(other, 'Log out').waitFor()
    assert.deepEqual(provider.seen, { logins: 2, prompts: [null, 'login'] })

    await button(other, 'Log out').click()
    await button(other, 'End session').waitFor()
    assert.deepEqual([...new URL(other.url()).searchParams.keys()], ['client_id', 'post_logout_redirect_uri'])
    await button(other, 'End session').click()
    await button(other, 'Log in').waitFor()
    assert.equal(other.url(), url)
  })

  test('a provider without CORS renews the login, and gets the logout', async (t) => {
    provider.settings.hasCors = false
    const page = await openSignedOn(t)
    const discovery = `${provider.issuer}/.well-known/openid-configuration`
    assert.equal(await page.evaluate(`fetch('${discovery}').then(() => 'readable', () => 'blocked')`), 'blocked')
    await afterRedirect(page, () => makeRenewalDue(page))
    assert.deepEqual(provider.seen.prompts, [null, 'none'])
    await button(page, 'Log out').click()
    await button(page, 'End session').waitFor()
  })

  test('a logout links to a provider that does not respond', async (t) => {
    const page = await openSignedOn(t)
    await page.route('**/.well-known/*', (route) => route.abort())
    await Promise.all([page.waitForEvent('requestfailed', (it) => it.url().includes('.well-known')), button(page, 'Log out').click()])
    await assertNoSidewaysScroll(page)
    await page.getByRole('link', { name: 'log out at the identity provider' }).click()
    await button(page, 'End session').waitFor()
  })

  test("a configured logout address replaces the provider's", async (t) => {
    const page = await openSignedOn(t)
    const logoutUrl = `${provider.issuer}/dashboard?from=console`
    await page.route(logoutUrl, (route) => route.fulfill({ body: 'Dashboard' }))
    await page.route('**/v1/session', async (route) => {
      const response = await route.fetch()
      const view = await response.json()
      await route.fulfill({ response, json: { ...view, signOn: { ...view.signOn, logoutUrl } } })
    })
    await page.reload()
    await button(page, 'Log out').click()
    await page.waitForURL(logoutUrl)
  })

  test('a renewal keeps the cookie and the view, and takes away the rights of a former group', async (t) => {
    const page = await openSignedOn(t)
    await page.getByRole('searchbox').fill('ord')
    await page.waitForURL(`${url}topics?search=ord`)
    const cookies = async () => (await page.context().cookies(`${url}api/v1/session`)).filter((it) => it.name.includes('odradek'))
    const [cookie] = await cookies()
    await afterRedirect(page, () => makeRenewalDue(page))
    assert.equal(page.url(), `${url}topics?search=ord`)
    await page.goto(`${url}topics`)
    await seeTopic(page)
    provider.settings.groups = undefined
    await afterRedirect(page, () => makeRenewalDue(page))
    await see(page, 'You may have no rights yet.')
    await see(page, 'The token has no claim /groups')
    assert.deepEqual(await cookies(), [cookie])
    assert.deepEqual(provider.seen, { logins: 1, prompts: [null, 'none', 'none'] })
  })

  test("a renewal does not change to the provider's new user", async (t) => {
    const page = await openSignedOn(t)
    await page.context().clearCookies({ name: /^_session/ })
    provider.settings.user = 'u2'
    const elsewhere = await page.context().newPage()
    const query = { client_id: 'console', response_type: 'code', scope: 'openid', redirect_uri: url, code_challenge_method: 'S256' }
    await elsewhere.goto(`${provider.issuer}/auth?${new URLSearchParams({ ...query, code_challenge: 'c'.repeat(43) })}`)
    await elsewhere.close()
    await makeRenewalDue(page)
    await see(page, 'another user is now logged in at the identity provider')
    assert.equal((await (await page.request.get(`${url}api/v1/session`)).json()).user, 'oidc:u1')
    assert.deepEqual(provider.seen.prompts, [null, null, 'none'])
  })

  test('a renewal does not undo a logout in another tab', async (t) => {
    const page = await openSignedOn(t)
    const other = await page.context().newPage()
    await other.goto(`${url}topics`)
    await seeTopic(other)
    await page.route(`${provider.issuer}/auth?*`, async (route) => {
      loginOverride = undefined
      await button(other, 'Log out').click()
      await button(other, 'Log in').waitFor()
      await route.continue()
    })
    await other.route('**/.well-known/*', (route) => route.abort())
    await makeRenewalDue(page)
    await see(page, 'The login was not renewed, because it has ended.')
    await signOn(other)
    await button(other, 'Log out').waitFor()
    assert.deepEqual(provider.seen.prompts, [null, 'none', 'login'])
  })

  test('a logout warns of the session at a provider that has no logout address', async (t) => {
    const page = await openSignedOn(t)
    await page.route('**/v1/session', async (route) => {
      const response = await route.fetch()
      await route.fulfill({ response, body: (await response.text()).replace('end_session_endpoint', 'unknown') })
    })
    await page.reload()
    await button(page, 'Log out').click()
    await see(page, /may let the next person log in as you.*log out on its own site/)
  })

  const unsavedStates = {
    'an open dialog': {
      path: 'topics',
      begin: (page) => button(page, '<b>alice').click(),
      end: (page) => button(page, 'Close').click(),
    },
    'an edited field': {
      path: 'topics/orders/messages',
      begin: (page) => page.getByLabel('Exact key').fill('draft'),
      end: (page) => page.getByLabel('Exact key').fill(''),
    },
    'a live tail': {
      path: 'topics/orders/messages?from=live',
      begin: (page) => button(page, 'Pause').waitFor(),
      end: (page) => page.getByRole('link', { name: 'Partitions' }).click(),
    },
  }
  for (const [name, { path, begin, end }] of Object.entries(unsavedStates))
    test(`a renewal waits for ${name}`, async (t) => {
      const page = await openSignedOn(t, path)
      await begin(page)
      await makeRenewalDue(page)
      await see(page, 'Your login ends within 2 minutes.')
      assert.deepEqual(provider.seen.prompts, [null])
      await afterRedirect(page, () => end(page))
      assert.deepEqual(provider.seen.prompts, [null, 'none'])
    })

  test('a renewal waits for input that begins during its check of the provider', async (t) => {
    const page = await openSignedOn(t, 'topics/orders/messages')
    await page.route('**/.well-known/*', async (route) => {
      await page.getByLabel('Exact key').fill('draft')
      await route.continue()
    })
    await makeRenewalDue(page)
    await see(page, 'Your login ends within 2 minutes.')
    assert.deepEqual([await page.getByLabel('Exact key').inputValue(), provider.seen.prompts], ['draft', [null]])
  })

  const renewalFailures = {
    'has no session': { cause: '(login_required)', prompts: ['none'], fail: (page) => page.context().clearCookies({ name: /^_session/ }) },
    'is down': { cause: 'The identity provider did not respond.', prompts: [], fail: () => (provider.settings.state = 'down') },
    'is down behind a proxy': {
      cause: 'The identity provider did not respond.',
      prompts: [],
      fail: () => (provider.settings.state = 'failing'),
    },
  }
  for (const [name, { cause, prompts, fail }] of Object.entries(renewalFailures))
    test(`if the provider ${name}, the login continues and the page does not redirect again`, async (t) => {
      const page = await openSignedOn(t)
      await fail(page)
      await makeRenewalDue(page)
      await see(page, cause)
      await seeTopic(page)
      await assertNoSidewaysScroll(page)
      provider.settings.state = 'up'
      await page.reload()
      await afterRedirect(page, () => button(page, 'Stay logged in').click())
      assert.deepEqual(provider.seen.prompts, [null, ...prompts, null])
      assert.equal(await button(page, 'Stay logged in').count(), 0)
    })

  test('a refusal names its cause, and does not redirect again', async (t) => {
    const page = await browser.open(t, `${url}?code=a&state=b`)
    await see(page, 'This tab did not start the login.')
    const refuse = async (settings, cause) => {
      provider.reset()
      Object.assign(provider.settings, settings)
      await signOn(page)
      await see(page, cause)
      assert.deepEqual([page.url(), provider.seen.prompts], [url, [null]])
    }
    await refuse({ audience: 'other' }, 'sasl.oauthbearer.expected.audience (odradek)')
    await refuse({ format: 'opaque' }, 'opaque')
    intercept = ({ url: path }, outgoing) =>
      /state=(?!wrong-)/.test(path) && outgoing.writeHead(302, { location: path.replace('state=', 'state=wrong-') }).end()
    await refuse({}, 'This tab did not start the login.')
    let redemptions = 0
    intercept = ({ method }, outgoing) => method === 'POST' && (redemptions += 1) && outgoing.writeHead(504).end('Gateway Timeout')
    await refuse({}, 'status 504')
    assert.equal(redemptions, 1)
  })

  test('a foreign return address is ignored by the page, and refused by the provider', async (t) => {
    const page = await browser.open(t, `${url}topics`)
    await page.addInitScript(`for (const [key, value] of Object.entries(sessionStorage))
      sessionStorage.setItem(key, value.replace('${url}topics', '${provider.issuer}/elsewhere'))`)
    await signOn(page)
    await button(page, 'Log out').waitFor()
    assert.equal(page.url(), url)
    await page.goto(cluster.node(1).httpUrl)
    await signOn(page)
    await see(page, 'invalid_redirect_uri')
  })

  test('a login passes a broker that lacks sign-on', async (t) => {
    const page = await browser.open(t, `${url}topics`)
    await button(page, 'Log in').waitFor()
    const routed = { 'POST /session': [withoutSignOn] }
    intercept = ({ method, url: path }) => {
      const route = `${method} ${path.replace(`${prefix}/api/v1`, '').split('?')[0]}`
      return routed[route]?.shift()
    }
    await signOn(page)
    await seeTopic(page)
    await page.reload()
    await seeTopic(page)
    await button(page, 'Log out').click()
    // The page leaves only after a confirmed logout.
    await button(page, 'End session').waitFor()
    assert.deepEqual(Object.values(routed).flat(), [])
    assert.deepEqual(provider.seen.prompts, [null])
  })

  test('a live tail shows each record once, across a killed broker', async (t) => {
    backends = [2]
    const page = await openSignedOn(t, 'topics/orders/messages?from=live')
    let produced = 0
    await until(
      'the tail has started',
      async () => {
        await produce(`first-${(produced += 1)}`)
        return (await page.getByText('first-').count()) > 0
      },
      { everyMs: 300 },
    )
    await produce('after-start')
    await see(page, 'after-start')
    backends = [1]
    let resumptions = 0
    // The first new stream ends without an update, as if the balancer had not noticed the kill yet.
    intercept = ({ url: path }, outgoing) => path.includes('cursor=') && (resumptions += 1) === 1 && outgoing.end()
    cluster.node(2).kill('SIGKILL')
    await until('the tail has resumed', () => resumptions >= 2)
    await produce('after-kill')
    await see(page, 'after-kill')
    assert.equal(await page.getByRole('row').filter({ hasText: 'after-' }).count(), 2)
    assert.deepEqual(provider.seen.prompts, [null])
  })

  test('without a quorum, a logout and a new login state their limits', async (t) => {
    // The killed broker may have been the active controller, and the first login must be stored.
    await post('/acls', { ...groupAcls, principal: 'Group:night' })
    const page = await openSignedOn(t)
    cluster.node(3).kill('SIGKILL')
    await cluster.node(3).waitDown()
    await button(page, 'Log out').click()
    await see(page, 'the cluster has not confirmed it')
    await usePassword(page)
    await see(page, 'The login holds only on broker 1')
  })

  test('no token reaches a log', () => {
    const logs = cluster.nodes.map((it) => readFileSync(it.logFile, 'utf8')).join()
    assert.match(logs, /oidc:u1.*alice/)
    const tokens = provider.issued.flatMap((it) => [it.access_token, it.id_token])
    for (const part of tokens.flatMap((it) => it.split('.'))) assert.ok(!logs.includes(part.slice(0, 40)))
  })
})
