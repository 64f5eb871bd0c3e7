const { test } = require('node:test')
const { failoverWithoutTimers, kafkajsFailover } = require('../scenarios.cjs')

test('fake timers before the import', async (t) => {
  t.mock.timers.enable()
  await failoverWithoutTimers(require('odradek/testing').startCluster)
})

test('kafkajs', () => kafkajsFailover(require('odradek/testing').startCluster))
