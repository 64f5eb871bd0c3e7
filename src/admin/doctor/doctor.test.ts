// @tier integration
// @needs own-process, only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { before, test } from 'node:test'
import { type Network, NetworkError } from '../../base/ports.ts'
import { createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { AdminClient, type Endpoint } from '../../network/client/admin-client.ts'
import { diagnose } from './doctor.ts'
import type { Finding } from './findings.ts'
import { riskySettings } from './risky-settings.ts'

const world = new ClusterWorld(3, 1, { 'min.insync.replicas': '2' })

before(async () => {
  await world.startAll()
  await createTopic(world, 'risky', 3, { 'min.insync.replicas': '1' })
})

/** `routes` maps a port to the endpoint that it leads to from the client's machine, or to the error of dialling it. */
async function findingsWith(routes: ReadonlyMap<number, Endpoint | string>, bootstrap = [world.endpoint(1)]): Promise<readonly Finding[]> {
  const ports = world.clientPorts()
  const dial: Network['dial'] = (host, port, options) => {
    const to = routes.get(port) ?? { host, port }
    if (typeof to === 'string') return Promise.reject(new NetworkError(to, `dial ${host}:${port}: ${to}`))
    return ports.network.dial(to.host, to.port, options)
  }
  const client = new AdminClient({ ...ports, network: { ...ports.network, dial } }, { bootstrap, timeoutMs: 5_000 })
  return world.run(diagnose(client)).finally(client.close)
}

function problemsOf(findings: readonly Finding[]) {
  return findings.filter(({ level }) => level === 'problem').map(({ code, brokerId }) => [code, brokerId])
}

test('every broker is identified at its address, and a risky topic is named', async () => {
  const findings = await findingsWith(new Map())
  assert.deepEqual(problemsOf(findings), [])
  assert.deepEqual(
    findings.flatMap(({ code, brokerId }) => (code === 'advertised' ? [brokerId] : [])),
    [1, 2, 3],
  )
  assert.match(findings.find(({ code }) => code === 'min-isr-one')?.message ?? '', /: risky\.$/)
})

test('each way in which an advertised address fails has its own finding', async () => {
  const cases: readonly (readonly [Endpoint | string, string])[] = [
    ['ENOTFOUND', 'unresolved'],
    ['ECONNREFUSED', 'refused'],
    ['ETIMEDOUT', 'unreachable'],
    [world.endpoint(3), 'wrong-broker'],
    [world.controllerEndpoint(2), 'controller'],
  ]
  for (const [route, code] of cases) {
    const findings = await findingsWith(new Map([[world.endpoint(2).port, route]]))
    assert.deepEqual(problemsOf(findings), [[code, 2]])
    assert.match(findings.find(({ level }) => level === 'problem')?.remedy ?? '', /advertised\.listeners=PLAINTEXT:\/\/<host>:<port>/)
  }
})

test('the remedy names the bootstrap address if that reaches the same broker', async () => {
  const published = { host: 'docker-host', port: 29_092 }
  const routes = new Map<number, Endpoint | string>([
    [published.port, world.endpoint(1)],
    [world.endpoint(1).port, 'ENOTFOUND'],
  ])
  const findings = await findingsWith(routes, [published])
  assert.match(
    findings.find(({ code }) => code === 'unresolved')?.remedy ?? '',
    /^On broker 1, set advertised\.listeners=PLAINTEXT:\/\/docker-host:29092\b/,
  )
  assert.equal(findings.filter(({ code }) => code === 'loopback').length, 2)
})

test('an internal topic that needs more brokers is a problem only until it exists', () => {
  const cluster = { liveBrokers: 1, brokers: new Map([[1, new Map([['offsets.topic.replication.factor', '3']])]]) }
  const [finding, another] = riskySettings({ ...cluster, topics: [] })
  assert.deepEqual(
    [finding?.level, finding?.remedy, another],
    ['problem', 'Start more brokers, or set offsets.topic.replication.factor=1.', undefined],
  )
  assert.deepEqual(riskySettings({ ...cluster, topics: [{ name: '__consumer_offsets', replicationFactor: 3, configs: new Map() }] }), [])
})

test('a remote store that refuses, hangs or is not shared is named for its broker', async () => {
  const tiered = new ClusterWorld(2, 1, { 'odradek.remote.storage.url': 'file:///bucket', 'offsets.topic.replication.factor': '2' })
  await tiered.startAll()
  const client = new AdminClient(tiered.clientPorts(), { bootstrap: [tiered.endpoint(1)], timeoutMs: 5_000 })
  const { bucket } = tiered
  assert.equal((await tiered.run(diagnose(client))).filter(({ code }) => code === 'remote-storage').length, 2)
  let reads = 0
  // The first four reads are the brokers' own probes.
  bucket.fault = ({ operation }) => (operation === 'get' && ++reads > 4 ? { problem: 'no-object' } : null)
  assert.deepEqual(problemsOf(await tiered.run(diagnose(client))), [['remote-storage-not-shared', 2]])
  assert.deepEqual(bucket.keys(''), [])
  for (const fault of [{ problem: 'access-denied' }, { delayMs: 100_000 }] as const) {
    bucket.fault = () => fault
    assert.deepEqual(
      problemsOf(await tiered.run(diagnose(client))),
      [1, 2].map((id) => ['remote-storage-failed', id]),
    )
  }
  client.close()
})
