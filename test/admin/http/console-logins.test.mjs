// @tier integration
// @seconds 65
// The logins that the cluster keeps, with real brokers: where a cookie holds, what ends it, and the fallback to one broker.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, suite, test } from 'node:test'
import { startCluster, until } from '../../rig/cluster.mjs'
import { browserOf } from '../../rig/console-logins.mjs'
import { basic } from '../../rig/console-users.mjs'
import { without } from '../../rig/peers.mjs'

const ids = [1, 2, 3]
const retry = { 'X-Odradek-Retry': '1' }
const properties = { 'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512' }
const logOf = (node) => readFileSync(node.logFile, 'utf8')

async function statusBecomes(status, browser, brokers = ids) {
  for (const id of brokers) await until(`broker ${id} responds with ${status}`, async () => (await browser.statusOn(id)) === status)
}

const closed = (streams) => until('the streams end', () => streams.every((it) => it.closed))

for (const quorum of /** @type {const} */ (['kraft', 'zookeeper'])) {
  suite(quorum, () => {
    let cluster, admin

    async function loggedIn(user) {
      const browser = browserOf(cluster)
      if (user !== 'admin') await admin.ok(1, 'PUT', `/users/${user}`, { password: `${user}-secret` })
      const { login, reason } = await browser.logIn(1, user)
      assert.deepEqual([login.source, login.onlyBroker, login.renewAfterMs, reason], ['password', null, null, null])
      return browser
    }

    before(async () => {
      cluster = await startCluster({ kind: 'odradek', quorum, security: 'sasl_ssl', http: true, properties })
      admin = browserOf(cluster, basic('admin'))
      await statusBecomes(200, admin)
    })
    after(() => cluster?.stop())

    test('every broker accepts a login at once, and a logout ends its copies and streams', async () => {
      const browser = await loggedIn('alice')
      for (const id of ids) {
        const { status, headers } = await browser.send(id, 'GET', '/topics')
        assert.deepEqual([status, headers['x-odradek-broker']], [200, String(id)])
      }
      assert.equal((await browser.send(2, 'POST', '/topics', { name: 'denied' })).status, 403)
      const [copy, guess] = [browser.copy(), browser.copy()]
      guess.jar.cookie = guess.jar.cookie.replace(/[\da-f]{64}$/, '0'.repeat(64))
      assert.equal(await guess.statusOn(2), 401)
      await guess.ok(2, 'POST', '/logout')
      const streams = await Promise.all(ids.map(copy.stream))

      assert.equal((await browser.ok(2, 'POST', '/logout')).logout, 'ended')
      assert.match(browser.jar.cookie, /=$/)
      assert.equal(await copy.statusOn(2), 401)
      await closed(streams)
      await statusBecomes(401, copy)
      await until('the logout is logged', () => logOf(cluster.node(2)).includes('User "alice" logged out of the console'))
      for (const node of cluster.nodes) assert.ok(!logOf(node).includes(copy.jar.cookie.slice(-64)))
      // A program may have both a stale cookie and credentials.
      assert.equal((await copy.send(3, 'GET', '/topics', null, basic('alice'))).status, 200)
    })

    test('a further login replaces the previous one, but a failed one does not', async () => {
      const browser = await loggedIn('bob')
      const previous = browser.copy()
      assert.equal((await browser.send(2, 'POST', '/session', { username: 'bob', password: 'wrong' })).status, 401)
      assert.equal(await browser.statusOn(3), 200)
      await browser.logIn(2, 'bob')
      await statusBecomes(401, previous)
      assert.equal(await browser.statusOn(3), 200)
    })

    test('a new password and the deletion of a user end logins and streams everywhere, also after a restart', async () => {
      const [changed, deleted, left, kept] = await Promise.all(['changed', 'deleted', 'left', 'kept'].map(loggedIn))
      const streams = await Promise.all([changed, deleted].flatMap((it) => ids.map(it.stream)))
      await admin.ok(2, 'PUT', '/users/changed', { password: 'another' })
      await admin.ok(2, 'DELETE', '/users/deleted')
      await left.copy().ok(3, 'DELETE', '/session')
      await closed(streams)
      for (const browser of [changed, deleted, left]) await statusBecomes(401, browser)
      assert.match((await changed.ok(3, 'GET', '/session')).reason, /password/)

      await cluster.restartAs('odradek', 'SIGKILL')
      await statusBecomes(200, kept)
      for (const browser of [changed, deleted, left]) for (const id of ids) assert.equal(await browser.statusOn(id), 401)
    })

    test('a user changes its own password, which ends the login', async () => {
      const browser = await loggedIn('owner')
      const resources = [{ resourceType: 'CLUSTER', resourceName: 'kafka-cluster' }]
      await admin.ok(1, 'POST', '/acls', { principal: 'User:owner', resources, operations: ['ALL'] })
      await browser.ok(2, 'PUT', '/users/owner', { password: 'next' })
      await statusBecomes(401, browser)
      await browser.logIn(3, 'owner', 'next')
    })

    test('without a quorum, logins continue, a new one holds on one broker, and a logout spreads later', async () => {
      const [kept, leaving] = await Promise.all(['staying', 'leaving'].map(loggedIn))
      const { ensemble } = cluster
      const others = cluster.nodes.slice(1)
      if (ensemble === undefined) for (const node of others) cluster.signal(node, 'SIGSTOP')
      else for (const at of ensemble.members.keys()) ensemble.pause(at)
      const [fallback, left] = [browserOf(cluster), leaving.copy()]
      try {
        const { login, reason } = await fallback.logIn(1, 'staying')
        assert.equal(login.onlyBroker, 1)
        assert.match(reason, /only on broker 1, because the metadata quorum/)
        for (const browser of [kept, fallback]) assert.equal(await browser.statusOn(1), 200)
        assert.equal((await leaving.ok(1, 'POST', '/logout')).logout, 'pending')
        assert.equal(await left.statusOn(1), 401)
      } finally {
        if (ensemble === undefined) for (const node of others) cluster.signal(node, 'SIGCONT')
        else for (const at of ensemble.members.keys()) ensemble.resume(at)
      }
      await statusBecomes(401, left)
      await statusBecomes(200, kept)

      assert.equal(await fallback.statusOn(2), 401)
      const { status, body, headers } = await fallback.send(2, 'POST', '/logout', null, retry)
      assert.deepEqual([status, body.code, headers.connection], [409, 'TRY_OTHER_BROKER', 'close'])
      const stream = await fallback.stream(1)
      assert.equal((await fallback.copy().ok(1, 'POST', '/logout')).logout, 'ended')
      await closed([stream])
      assert.equal(await fallback.statusOn(1), 401)
    })
  })
}

test('beside a Kafka broker, a login holds on one broker', { skip: without('java') }, async (t) => {
  const cluster = await startCluster({ kinds: ['odradek', 'odradek', 'kafka'], security: 'sasl_ssl', http: true, properties })
  t.after(() => cluster.stop())
  const browser = browserOf(cluster)
  await statusBecomes(200, browserOf(cluster, basic('admin')), [1, 2])
  const { login, reason } = await browser.logIn(1, 'admin')
  assert.equal(login.onlyBroker, 1)
  assert.match(reason, /runs Kafka/)
  assert.deepEqual(await Promise.all([1, 2].map(browser.statusOn)), [200, 401])
  await browser.ok(1, 'PUT', '/users/alice', { password: 'alice-secret' })

  await cluster.swap(cluster.node(3), 'odradek')
  await until('a login is stored', async () => (await browser.logIn(1, 'alice')).login.onlyBroker === null)
  await statusBecomes(200, browser)

  await cluster.swap(cluster.node(3), 'kafka')
  await statusBecomes(401, browser, [1, 2])
  assert.match((await browser.ok(1, 'GET', '/session')).reason, /runs Kafka/)
  assert.equal((await browser.logIn(2, 'alice')).login.onlyBroker, 2)
})
