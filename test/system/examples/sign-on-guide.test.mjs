// @tier integration, full
// Runs the blocks of docs/operations/sign-on.md, with loopback addresses. Only the full tier starts Keycloak, a node and a browser.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parse } from 'yaml'
import { settingsOf } from '../../../dist/cli/deploy/merge-settings.js'
import { render } from '../../node/deploy/charts.mjs'
import { runInShell } from '../../rig/cli.mjs'
import { samplesOf } from '../../rig/doc-samples.mjs'
import { keycloakVersion, root, without } from '../../rig/peers.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { button, clientJson, clientOf, enterPassword, guide, initLine, leaveGroup, read, startSite } from './sign-on-site.mjs'

const host = '127.0.0.1'

test("the guide's init line and chart values are accepted, and agree with its client", { skip: without('helm') }, async () => {
  const cwd = temporaryDirectory('sign-on-guide')
  await runInShell(initLine([host]), { cwd })
  const settings = settingsOf(read(cwd, 'cluster', host, 'server.properties'))
  const objects = render(parse(samplesOf(guide, 'Configure Kubernetes', 'yaml')))
  const specOf = (kind) => objects.find((it) => it.kind === kind).spec
  const { env } = specOf('StatefulSet').template.spec.containers[0]
  for (const [key, value] of [...settings].filter(([name]) => /oauthbearer|\.console\./.test(name))) {
    const inChart = env.find((it) => it.name === `KAFKA_${key.replaceAll('.', '_').toUpperCase()}`)?.value
    // The chart adds the names of its Services and pods.
    assert.equal(key === 'odradek.console.allowed.hosts' ? inChart.replace(/,odradek,.*/, '') : inChart, value, key)
  }

  const { clientId, redirectUris, protocolMappers } = JSON.parse(clientJson)
  const audience = protocolMappers[0].config['included.custom.audience']
  assert.equal(settings.get('odradek.console.oidc.client.id'), clientId)
  assert.equal(settings.get('listener.name.client.sasl.oauthbearer.expected.audience'), audience)
  assert.deepEqual(redirectUris, [`https://${specOf('Ingress').rules[0].host}/`])
  assert.ok(read(root, guide).includes(`Keycloak ${keycloakVersion}`))
})

test("the chart reads the client secret from the guide's Secret", { skip: without('helm') }, () => {
  const [, name, key] = /create secret generic (\S+) --from-file=([\w-]+)=/.exec(samplesOf(guide, 'Use a client secret', 'sh'))
  const [values, added] = ['Configure Kubernetes', 'Use a client secret'].map((it) => parse(samplesOf(guide, it, 'yaml')))
  const objects = render({ ...values, oidc: { ...values.oidc, ...added.oidc } })
  const { env } = objects.find((it) => it.kind === 'StatefulSet').spec.template.spec.containers[0]
  assert.deepEqual(env.find((it) => it.name === 'KAFKA_ODRADEK_CONSOLE_OIDC_CLIENT_SECRET').valueFrom.secretKeyRef, { name, key })
})

/** @param {string} flag */
const applyTeamRights = (flag) => `odradek apply -f - ${flag} <<'EOF'\n${samplesOf(guide, 'Give a team rights', 'yaml')}EOF`

test("the guide's resource file is valid", async () => {
  assert.match(await runInShell(applyTeamRights('--check')), /1 group/)
})

/** The guide's steps under "Limit who can log in". */
async function limitLogins(realm, groupName) {
  const client = await clientOf(realm)
  const { id: mapperId, ...mapper } = client.protocolMappers.find((it) => it.name === 'audience')
  await realm('POST', '/client-scopes', { id: 'kafka', name: 'kafka', protocol: 'openid-connect', protocolMappers: [mapper] })
  await realm('DELETE', `/clients/${client.id}/protocol-mappers/models/${mapperId}`)
  await realm('POST', '/roles', { name: 'kafka-user' })
  const roles = [await realm('GET', '/roles/kafka-user')]
  const group = await realm('GET', `/group-by-path/${groupName}`)
  await realm('POST', '/client-scopes/kafka/scope-mappings/realm', roles)
  await realm('POST', `/groups/${group.id}/role-mappings/realm`, roles)
  await realm('PUT', `/clients/${client.id}/default-client-scopes/kafka`)
}

/** After a logout that the user does not confirm at Keycloak, it asks for the password although its session remains. */
async function logOutAndIn(page, password) {
  const consoleUrl = new URL('/', page.url()).href
  await button(page, 'Log out').click()
  await page.locator('#kc-logout').waitFor()
  await page.goto(consoleUrl)
  await button(page, 'Use single sign-on').click()
  await enterPassword(page, password)
}

if (runsAllVariants) {
  const { withoutChromium } = await import('../../rig/browser.mjs')

  test('the guide works with Keycloak', { skip: withoutChromium || without('java') }, async (t) => {
    const { nodes, run, origin, realm, logIn, call, cookieOf } = await startSite(t, { hosts: [host] })
    const [node] = nodes
    const statusOf = async (page, path, body) => (await call(node, await cookieOf(page), body ? 'POST' : 'GET', path, body)).status
    const alice = await logIn(t, 'alice')
    const bob = await logIn(t, 'bob')
    const noRights = bob.getByText('You may have no rights yet')

    await t.test('an administrator sees the group, creates topics, and is named in the audit trail', async () => {
      await button(alice, 'alice').click()
      await alice.getByText('Group:/kafka-admins').waitFor()
      await button(alice, 'Close').click()
      for (const name of ['orders', 'salaries']) assert.equal(await statusOf(alice, '/topics', { name }), 200)
      await alice.getByRole('link', { name: 'salaries' }).waitFor()
      assert.match(node.log, /CreateTopics by "User:oidc:[\w-]{36}".* name "alice": OK/)
    })

    await t.test('a team gets only the rights of its ACLs', async () => {
      await noRights.waitFor()
      await run(applyTeamRights('--yes'))
      await bob.getByRole('link', { name: 'orders' }).waitFor()
      assert.equal(await statusOf(bob, '/topics/orders'), 200)
      assert.equal(await statusOf(bob, '/topics/salaries'), 403)
      assert.equal(await statusOf(bob, '/topics', { name: 'other' }), 403)
    })

    await t.test('a user who leaves the group loses its rights with the next login', async () => {
      await leaveGroup(realm, 'bob', 'billing')
      assert.equal(await statusOf(bob, '/topics/orders'), 200)
      await logOutAndIn(bob, 'bob')
      await button(bob, 'bob').waitFor()
      assert.equal(await statusOf(bob, '/topics/orders'), 403)
    })

    await t.test('with a required role, the administrator logs in, and the other user is told of the missing audience', async () => {
      await limitLogins(realm, 'kafka-admins')
      await logOutAndIn(bob, 'bob')
      await bob.getByText('the token has no "aud" claim').waitFor()
      await logOutAndIn(alice, 'alice')
      await button(alice, 'alice').waitFor()
      assert.equal(await statusOf(alice, '/topics/salaries'), 200)
    })

    await t.test("a logout ends Keycloak's session, and returns to the console", async () => {
      const [user] = await realm('GET', '/users?username=alice')
      const sessions = () => realm('GET', `/users/${user.id}/sessions`)
      await button(alice, 'Log out').click()
      await alice.locator('#kc-logout').waitFor()
      assert.equal((await sessions()).length, 1)
      await alice.locator('#kc-logout').click()
      await button(alice, 'Use single sign-on').waitFor()
      assert.equal(alice.url(), `${origin}/`)
      assert.deepEqual(await sessions(), [])
    })

    assert.doesNotMatch(node.log, /eyJ[\w-]+\.eyJ/, 'the log has a token')
  })
}
