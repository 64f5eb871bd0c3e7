// Each login names another user, as the tokens of an assumed AWS role do. The broker therefore refuses every re-authentication.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClientSecurity } from '../config/client-security.ts'
import { loginModules } from '../config/jaas-lookup.ts'
import { AdminClient } from '../network/client/admin-client.ts'
import { apis } from '../protocol/apis.ts'
import { startCluster } from './fixture.test.ts'

const sessionMs = 3_000
const users = Array.from({ length: 200 }, (_, at) => `user_u${at}="secret"`).join(' ')
const properties = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.mechanism.inter.broker.protocol': 'PLAIN',
  'listener.name.plaintext.plain.sasl.jaas.config': `${loginModules.plain} required username="u0" password="secret" ${users};`,
  'connections.max.reauth.ms': String(sessionMs),
}

async function start() {
  const cluster = await startCluster({ properties })
  const { world, run } = cluster
  let logins = 0
  const sasl = {
    mechanism: 'PLAIN' as const,
    password: 'secret',
    get username() {
      return `u${(logins += 1)}`
    },
  }
  const security: ClientSecurity = { owner: 'the client', protocol: 'SASL_PLAINTEXT', tls: undefined, sasl }
  const admin = new AdminClient(world.clientPorts(), { bootstrap: world.endpoints, timeoutMs: 5_000, security })
  const create = async (name: string) => {
    const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
    return (await run(admin.toEndpoint(world.endpoint(1), apis.createTopics, { topics, timeoutMs: 4_000 }, { retry: false }))).topics[0]
      ?.errorCode
  }
  await create('t')
  return { ...cluster, ...(await cluster.open({ security })), sasl, create }
}

test('sends, transactions, a consumer and a worker continue on new connections, and repeat nothing', async () => {
  const { world, run, until, client, codes } = await start()
  const [sent, read, jobs]: [string[], string[], string[]] = [[], [], []]
  await run(client.consume({ group: 'g', topics: ['t'] }, (it) => read.push(String(it.value))).ready)
  await run(client.work({ group: 'w', topics: ['t'] }, (it) => jobs.push(String(it.value))).ready)
  for (let round = 0; round < 30; round += 1) {
    await run(client.send('t', { value: `plain ${round}` }))
    await run(client.transaction(({ send }) => send('t', { value: `atomic ${round}` })))
    sent.push(`plain ${round}`, `atomic ${round}`)
    await world.clock.advance(sessionMs / 10)
  }
  await until(() => read.length >= sent.length && jobs.length >= sent.length)
  await run(client.close())
  assert.deepEqual([read, jobs.toSorted(), codes], [sent, sent.toSorted(), []])
})

test('an administrative change without retries is executed once', async () => {
  const { world, create } = await start()
  await world.clock.advance(0.8 * sessionMs)
  assert.equal(await create('other'), 0)
})

test('a send fails at once, and unsent, if the new connection is refused too', async () => {
  const { world, run, client, sasl } = await start()
  await run(client.send('t', { value: 'a' }))
  sasl.password = 'revoked'
  await world.clock.advance(0.8 * sessionMs)
  await assert.rejects(world.run(client.send('t', { value: 'b' }), 3_000), { code: 'AUTHENTICATION_FAILED', stored: 'no' })
})
