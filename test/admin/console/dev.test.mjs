// @tier integration
// @seconds 45
// The console's node buttons and demo load, on a real `odradek dev`.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { after, before, describe, test } from 'node:test'
import { DevProcess, freeDevPort, processesOf } from '../../cli/dev-process.mjs'
import { apiOf } from '../../rig/api.mjs'
import { assertNoSidewaysScroll, startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { removeDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'

const patience = { timeoutMs: 60_000 }

describe('under odradek dev', () => {
  const directory = temporaryDirectory('console-dev')
  /** @type {DevProcess} */
  let dev
  /** @type {string[]} */
  let urls
  const api = (/** @type {number} */ id) => apiOf(urls[id - 1])
  /** @param {number} id @param {string} what @param {(cluster: any) => boolean} holds */
  const untilCluster = (id, what, holds) => until(what, async () => holds(await api(id).get('/dev/cluster')), patience)
  const allRun = (cluster) => cluster.nodes.every((it) => it.state === 'running')

  before(async () => {
    const settings = ['--http-port', '0', '--set', 'offsets.topic.num.partitions=3']
    dev = DevProcess.odradek(['dev', '--data', directory, '--port', String(await freeDevPort()), ...settings])
    const [, url] = /Console: (\S+)/.exec(await dev.waitForOutput(/Console: http:\S+ /)) ?? []
    urls = [url ?? '']
    await until('the API responds', async () => (await api(1).request('GET', '/dev/cluster')).status === 200, patience)
    urls = (await api(1).get('/dev/cluster')).nodes.map((it) => it.url)
  })
  after(async () => {
    dev.child.kill('SIGTERM')
    assert.equal((await dev.ended).code, 0)
    removeDirectory(directory)
  })

  test('a preview warns of a lost quorum, and the last running node stays up', async () => {
    const post = (/** @type {string} */ path) => api(1).request('POST', `/dev/${path}`, {})
    const first = await post('nodes/2/kill?dryRun=true')
    assert.deepEqual([first.body.command, first.body.warnings], ['k 2', []])
    assert.ok(allRun(await api(1).get('/dev/cluster')))
    assert.equal((await post('nodes/2/pause')).body.nodes[1].state, 'paused')
    assert.match((await post('nodes/3/kill?dryRun=true')).body.warnings[0], /The quorum will be lost/)
    await post('nodes/3/pause')
    const refused = await post('nodes/1/kill')
    await post('nodes/2/resume')
    assert.ok(allRun((await post('nodes/3/resume')).body))
    assert.equal(refused.status, 409)
    assert.match(refused.body.message, /Node 1 is the last running node/)
    const statuses = []
    for (const path of ['nodes/4/kill', 'nodes/0/kill', 'nodes/2/explode', 'load/stop']) statuses.push((await post(path)).status)
    assert.deepEqual(statuses, [404, 404, 400, 409])
  })

  test('the console accepts a tunnel from another port, but no web proxy', async (t) => {
    const tunnel = createServer((client) => {
      const node = connect(Number(new URL(urls[0]).port), '127.0.0.1')
      for (const socket of [client, node]) socket.on('error', () => {}).unref()
      client.pipe(node).pipe(client)
    })
    await once(tunnel.listen(0, '127.0.0.1'), 'listening')
    t.after(() => void tunnel.close())
    const origin = `http://127.0.0.1:${tunnel.address().port}`
    const preview = (headers) =>
      fetch(`${origin}/api/v1/dev/nodes/2/kill?dryRun=true`, {
        method: 'POST',
        headers: { origin, 'content-type': 'application/json', ...headers },
        body: '{}',
      })
    assert.equal((await preview({})).status, 200)
    assert.match((await (await preview({ via: '1.1 proxy' })).json()).message, /odradek\.console\.allow\.remote\.anonymous=true/)
  })

  test('the page stays after a slow request', { skip: withoutChromium }, async (t) => {
    const browser = await startBrowser()
    const page = await browser.open(t, `${urls[0]}/`)
    t.after(() => browser.stop())
    await page.getByRole('button', { name: 'Start demo load' }).waitFor()
    const origins = []
    // The first request gets no response.
    await page.route('**/dev/cluster', (route) => origins.push(new URL(route.request().url()).origin) > 1 && route.continue())
    await until('the page has polled again', () => origins.length > 2, patience)
    assert.deepEqual(new Set(origins), new Set([urls[0]]))
  })

  test('the page moves when its node is killed, and the load loses no record', { skip: withoutChromium }, async (t) => {
    const browser = await startBrowser()
    const page = await browser.open(t, `${urls[0]}/?from=test`)
    t.after(() => browser.stop())
    const click = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true }).click()
    /** Resolves with the id of the node to which the page has moved. @param {number} from */
    const moved = async (from) => {
      await page.getByText(`Node ${from} is not available, so this page has moved`).waitFor()
      const id = urls.findIndex((it) => page.url() === `${it}/?from=test`) + 1
      assert.ok(id > 0 && id !== from, page.url())
      return id
    }

    await click('Start demo load')
    await untilCluster(1, 'records are read', ({ load }) => load.read > 0)
    await click('Kill node 1')
    await page.getByRole('dialog').getByText('k 1', { exact: true }).waitFor()
    await click('Kill')
    const second = await moved(1)
    await untilCluster(second, 'node 1 is down', ({ nodes }) => nodes[0].state === 'down')
    const { load: atFailure } = await api(second).get('/dev/cluster')
    await untilCluster(second, 'the load continues', ({ load }) => load.read > atFailure.acknowledged + 20)
    await assertNoSidewaysScroll(page)
    await click('Restart node 1')
    await untilCluster(second, 'node 1 is back', allRun)
    await click('Stop demo load')
    await page.getByRole('button', { name: 'Start demo load' }).waitFor()
    const { load } = await api(second).get('/dev/cluster')
    assert.deepEqual([load.read, load.lost, load.error], [load.acknowledged, 0, null])
    assert.ok(load.longestPauseMs > 0)
    assert.match(await page.locator('.stat', { hasText: 'Lost' }).first().innerText(), /^Lost\s+0\s/)

    // The page gets no notice of a kill from outside.
    const [victim] = processesOf(`${directory}/node-${second}/`)
    assert.ok(victim !== undefined)
    process.kill(victim.pid, 'SIGKILL')
    await moved(second)
  })
})

test('under --secure, the login form explains why the page has moved', { skip: withoutChromium }, async (t) => {
  const directory = temporaryDirectory('console-dev-secure')
  const dev = DevProcess.odradek(['dev', '--secure', '--data', directory, '--port', String(await freeDevPort()), '--http-port', '0'])
  const browser = await startBrowser()
  try {
    const output = await dev.waitForOutput(/Console: \S+ .*with sasl.password from \S+\s/s)
    const [, user = '', file = ''] = /Log in as (\w+), with sasl.password from (\S+)/.exec(output) ?? []
    const page = await browser.open(t, /Console: (\S+)/.exec(output)?.[1] ?? '', { ignoreHTTPSErrors: true })
    const click = (/** @type {string} */ name) => page.getByRole('button', { name, exact: true }).click()
    const logIn = async () => {
      await page.getByLabel('User name').fill(user)
      await page.getByLabel('Password').fill(/^sasl\.password=(.*)$/m.exec(readFileSync(file, 'utf8'))?.[1] ?? '')
      await click('Log in')
    }
    await logIn()
    await click('Kill node 1')
    await click('Kill')
    await page.getByText(/Node 1 is not available, so this page has moved.*log in again/).waitFor()
    await logIn()
    await page.getByRole('button', { name: 'Restart node 1' }).waitFor()
  } finally {
    t.after(() => browser.stop())
    dev.child.kill('SIGTERM')
    await dev.ended
    removeDirectory(directory)
  }
})

test('odradek server has no development routes', async (t) => {
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true, nodes: 1 })
  t.after(() => cluster.stop())
  const api = apiOf(cluster.nodes[0]?.httpUrl)
  assert.equal((await api.request('GET', '/dev/cluster')).status, 404)
  for (const path of ['/dev/nodes/1/kill', '/dev/load/start']) assert.equal((await api.request('POST', path, {})).status, 404)
  assert.doesNotMatch(Object.keys((await api.get('/openapi.json')).paths).join(), /\/dev\//)
})
