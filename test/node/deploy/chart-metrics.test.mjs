// @tier integration
// @seconds 8
// Who gets the metrics and the schema registry of the chart's pods.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { describe, test } from 'node:test'
import { without } from '../../rig/peers.mjs'
import { contentOf, render, securedValues, withoutLogin } from './charts.mjs'
import { generateSecrets } from './secrets-job.mjs'
import { Pods } from './pods.mjs'

async function get(url, options) {
  const [response] = await once((url.startsWith('https') ? https : http).get(url, options), 'response')
  return { status: response.statusCode, body: await text(response) }
}

async function startPod(t, values) {
  const pods = new Pods(t, render({ controllers: 1, ...values }))
  const [node] = await pods.createNodes()
  await node.start()
  return { pods, node }
}

describe("the chart's pods", { skip: without('helm') || (process.platform !== 'linux' && 'needs Linux') }, () => {
  test("name topics to the ServiceMonitor's login, which a later sync keeps", async (t) => {
    const values = { tls: securedValues.tls, auth: { enabled: true }, topics: [{ name: 'payroll' }] }
    const { pods, node } = await startPod(t, { ...values, monitoring: { serviceMonitor: { enabled: true } } })
    const setup = await pods.run(pods.objects.find((it) => it.kind === 'Job' && it.metadata.name.includes('-setup-')))
    assert.equal(setup.status, 0, setup.stderr)
    assert.deepEqual(await generateSecrets(pods.objects), [])

    const [{ basicAuth, port }] = pods.find('ServiceMonitor').spec.endpoints
    const auth = [basicAuth.username, basicAuth.password].map(({ name, key }) => contentOf(pods.find('Secret', name), key)).join(':')
    const url = `https://127.0.0.1:${await pods.port(node.name, port)}/metrics`
    const scrape = (options) => get(url, { rejectUnauthorized: false, ...options })
    await node.container.waitFor('the login sees the topic', async () => (await scrape({ auth })).body.includes('topic="payroll"'))
    const anonymous = await scrape()
    assert.equal(anonymous.status, 200)
    assert.doesNotMatch(anonymous.body, /payroll/)
    assert.equal((await scrape({ auth: 'prometheus:wrong' })).status, 401)
    assert.equal((await get(url.replace('/metrics', '/api/v1/topics'), { rejectUnauthorized: false, auth })).status, 401)
  })

  test("serve the registry and the metrics under the Services' names, and no others", async (t) => {
    const { pods, node } = await startPod(t, { ...withoutLogin, schemaRegistry: { enabled: true } })
    const urls = [
      `http://127.0.0.1:${await pods.port(node.name, 'registry')}/subjects`,
      `http://127.0.0.1:${await pods.port(node.name, 'http')}/metrics`,
    ]
    await node.container.waitFor('the registry responds', async () => (await get(urls[0], {})).status === 200)
    const statusesOf = (host) => Promise.all(urls.map(async (url) => (await get(url, { headers: { host } })).status))
    for (const host of [
      'odradek:8081',
      'odradek.streaming',
      'odradek.streaming.svc',
      'odradek.streaming.svc.cluster.local',
      'odradek-0.odradek-headless.streaming.svc.cluster.local',
    ])
      assert.deepEqual(await statusesOf(host), [200, 200], host)
    assert.deepEqual(await statusesOf('odradek.page.example'), [403, 403])
  })
})
