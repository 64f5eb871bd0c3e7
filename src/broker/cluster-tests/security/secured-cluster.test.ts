// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BatchClient } from '../../../sim/batch-client.ts'
import { interBrokerSecurity } from '../../../config/node-security.ts'
import { requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions, type LogLine } from '../../../sim/cluster-world.ts'

const limit = { timeoutMs: requestMs }
const at = { topic: 't', partition: 0 }
const sessionMs = 1_300

const login = (user: string, password: string, accepted: string) =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="${user}" password="${password}" user_${user}="${accepted}";`

/** Each listener has its own user, so a connection with the settings of the other listener fails. */
const secured = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'sasl.mechanism.controller.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': login('broker', 'secret-1', 'secret-1'),
  'listener.name.controller.plain.sasl.jaas.config': login('controller', 'secret-2', 'secret-2'),
  'connections.max.reauth.ms': String(sessionMs),
}

async function start(properties: Readonly<Record<string, string>>, options: ClusterWorldOptions = {}) {
  const lines: LogLine[] = []
  const world = new ClusterWorld(3, 1, properties, { ...options, onLine: (line) => void lines.push(line) })
  await world.startAll()
  const bootstrap = [1, 2, 3].map((id) => world.endpoint(id))
  const client = new BatchClient(world.clientPorts(), {
    bootstrap,
    clientId: 'test',
    security: interBrokerSecurity(world.node(1).config),
  })
  await world.run(client.createTopics([{ name: 't', partitions: 1, replicationFactor: 3 }], limit))
  const produce = (text: string) => world.run(client.produce(at, [{ value: Buffer.from(text) }], limit))
  return { world, lines, produce }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: nodes re-authenticate for many session lifetimes without an election, a fenced broker or a warning`, async () => {
    const { world, lines, produce } = await start(secured, { quorum })
    await produce('0')
    const before = { controller: world.activeController(), partition: world.partition('t', 0), lines: lines.length }
    for (let round = 1; round <= 8; round += 1) {
      await world.clock.advance(1.3 * sessionMs)
      assert.equal(await produce(String(round)), round)
    }
    assert.deepEqual([world.activeController(), world.partition('t', 0)], [before.controller, before.partition])
    assert.deepEqual(
      lines.slice(before.lines).filter((it) => it.level === 'warn' || it.level === 'error'),
      [],
    )
    for (const id of [1, 2, 3]) assert.equal(world.recordsOf(id, 't', 0).length, 9)
  })
}

test('a killed leader of a secured cluster is replaced before its session expires, and rejoins the ISR', async () => {
  const { world, lines, produce } = await start(secured, { quorum: 'kraft' })
  await produce('a')
  const leader = world.leaderOf('t', 0)
  const from = world.clock.mono()
  world.kill(leader)
  await produce('b')
  assert.ok(world.clock.mono() - from < 600, `the failover took ${world.clock.mono() - from} simulated ms`)
  world.start(leader)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, requestMs)
  assert.deepEqual(textsOf(world.recordsOf(leader, 't', 0)), ['a', 'b'])
  assert.deepEqual(
    lines.filter((it) => it.event === 'peer-authentication-failed'),
    [],
  )
})

test('brokers and controllers register the security protocol of their listeners', async () => {
  const { world } = await start(secured)
  const image = () => world.node(1).incarnation?.broker.metadata.image
  await world.until(() => image()?.controllers.byId(2) !== undefined, requestMs)
  const endpoints = [image()?.brokers.byId(2)?.endpoints, image()?.controllers.byId(2)?.endpoints]
  assert.deepEqual(
    endpoints.map((it) => it?.map(({ securityProtocol }) => securityProtocol)),
    [[2], [2]],
  )
})

test('a wrong inter-broker password is logged once per peer with the remedy, and no broker is fenced for it', async () => {
  const wrong = { ...secured, 'listener.name.plaintext.plain.sasl.jaas.config': login('broker', 'secret-%id', 'secret-1') }
  const { world, lines } = await start(wrong)
  await world.clock.advance(8_000)
  const failures = lines.filter((it) => it.event === 'peer-authentication-failed')
  assert.deepEqual(
    failures.map((it) => it.node).sort((a, b) => a - b),
    // Each broker measures its links to both others.
    [2, 2, 3, 3],
  )
  assert.equal(new Set(failures.map((it) => `${it.node} ${it.message}`)).size, failures.length)
  for (const { message } of failures)
    assert.match(message, /listener PLAINTEXT, SASL_PLAINTEXT.*Invalid username or password.*sasl\.jaas\.config/)
  for (const id of [1, 2, 3]) assert.equal(world.node(1).incarnation?.broker.metadata.image.brokers.byId(id)?.fenced, false)
  assert.doesNotMatch(lines.map((it) => it.message).join(), /secret-/)
})
