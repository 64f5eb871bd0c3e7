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
