const { failoverWithoutTimers, kafkajsFailover } = require('../scenarios.cjs')

afterEach(() => void jest.useRealTimers())

for (const when of ['before', 'after']) {
  test(`fake timers ${when} the import`, async () => {
    jest.useFakeTimers()
    await failoverWithoutTimers(require('odradek/testing').startCluster)
    expect(jest.getTimerCount()).toBe(0)
  })
}

test('kafkajs', () => kafkajsFailover(require('odradek/testing').startCluster))

// Jest runs a test in its own realm, and its strict matchers compare prototypes.
test("results and errors are instances of the test's own classes", async () => {
  const cluster = await require('odradek/testing').startCluster({ topics: { orders: {} } })
  try {
    expect(cluster.brokerIds).toStrictEqual([1])
    expect(await cluster.records('orders')).toStrictEqual([])
    await expect(cluster.createTopic('orders')).rejects.toBeInstanceOf(Error)
  } finally {
    await cluster.stop()
  }
})

test('startNode and connectAdmin', async () => {
  const { connectAdmin, startNode } = require('odradek')
  const node = await startNode({ 'log.dirs': 'jest-data', listeners: 'PLAINTEXT://127.0.0.1:0' })
  const { bootstrapServers } = node
  try {
    const admin = await connectAdmin({ bootstrapServers })
    expect((await admin.health().finally(admin.close)).problems).toStrictEqual([])
  } finally {
    await node.stop()
  }
  await expect(connectAdmin({ bootstrapServers })).rejects.toMatchObject({ code: 'UNREACHABLE' })
})

test('connectAdmin loads TLS and SASL', async () => {
  const cluster = await require('odradek/testing').startCluster({ secure: true })
  const { ca, username, password } = cluster.admin
  const login = { 'sasl.mechanism': 'SCRAM-SHA-256', 'sasl.username': username, 'sasl.password': password }
  const config = { 'security.protocol': 'SASL_SSL', 'ssl.ca.pem': ca, ...login }
  try {
    const admin = await require('odradek').connectAdmin({ bootstrapServers: cluster.bootstrapServers, config })
    expect(await admin.listGroups().finally(admin.close)).toStrictEqual([])
  } finally {
    await cluster.stop()
  }
})
