// @tier integration
// @needs npm-registry
// @seconds 5
// odradek/client shares a group evenly with kafkajs 1.16 and @platformatic/kafka, whichever member leads, and on the way back.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import * as platformatic2 from '@platformatic/kafka'
import { connect } from 'odradek/client'
import { startCluster } from 'odradek/testing'
import { kafkajs1Directory, platformatic1Directory } from '../rig/peers.mjs'
import { until } from '../rig/processes.mjs'

const kafkajs = createRequire(join(kafkajs1Directory(), 'package.json'))('kafkajs')
const platformatic1 = createRequire(join(platformatic1Directory(), 'package.json'))('@platformatic/kafka')
const topics = ['a', 'b', 'c', 'd']

const platformaticMember =
  ({ Consumer }) =>
  async (bootstrapBrokers, groupId, { onRecord, onError }) => {
    const consumer = new Consumer({ clientId: 'old', bootstrapBrokers, groupId, heartbeatInterval: 100, maxWaitTime: 100, retryDelay: 100 })
    // An automatic commit that crosses the member's own rejoin has the old generation, and its refusal ends the stream.
    const stream = await consumer.consume({ topics, mode: 'committed', fallbackMode: 'earliest', autocommit: false })
    stream.on('data', onRecord).on('error', onError)
    return { owned: () => (consumer.assignments ?? []).map((it) => it.topic), stop: () => consumer.close(true) }
  }

/** Each function starts a member. Its `owned` returns its topics, which have one partition each. */
const libraries = {
  async kafkajs(brokers, groupId, { onRecord, onError }) {
    const consumer = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING }).consumer({
      groupId,
      heartbeatInterval: 100,
      maxWaitTimeInMs: 100,
    })
    let owned = []
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => (owned = Object.keys(payload.memberAssignment)))
    consumer.on(consumer.events.CRASH, ({ payload }) => onError(payload.error))
    for (const topic of topics) await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ topic, message }) => onRecord({ topic, value: message.value }) })
    return { owned: () => owned, stop: () => consumer.disconnect() }
  },
  'platformatic-1': platformaticMember(platformatic1),
  'platformatic-2': platformaticMember(platformatic2),
  async odradek(bootstrapServers, group, { onRecord, onError, options }) {
    const client = await connect({ bootstrapServers, onError })
    const consumer = client.consume({ group, topics, ...options }, onRecord)
    return { owned: () => consumer.status().partitions.map((it) => it.topic), stop: () => client.close() }
  },
}

async function changeAndReturn(cluster, other, options) {
  const group = `${other}-${options.groupProtocol ?? 'default'}`
  const [members, errors] = [[], []]
  let step = 0
  async function settle() {
    const value = `${group} ${++step}`
    const isEven = () =>
      members.every((it) => it.owned().length === topics.length / members.length) &&
      new Set(members.flatMap((it) => it.owned())).size === topics.length
    await until(`${value}: the shares are even`, () => errors.length > 0 || isEven())
    await Promise.all(topics.map((it) => cluster.produce(it, [{ value }])))
    const hasRead = ({ owned, handled }) => owned().every((it) => handled.has(`${it} ${value}`))
    await until(`${value}: each member reads its share`, () => errors.length > 0 || (isEven() && members.every(hasRead)))
    assert.deepEqual(errors, [], value)
  }
  async function add(library) {
    const handled = new Set()
    const deps = { options, onRecord: ({ topic, value }) => void handled.add(`${topic} ${value}`), onError: (it) => void errors.push(it) }
    members.push({ handled, ...(await libraries[library](cluster.bootstrapServers, group, deps)) })
    await settle()
  }
  try {
    await add(other)
    // The oldest member leads a classic group.
    for (const library of ['odradek', other]) {
      await add(library)
      await members.shift().stop()
      await settle()
    }
  } finally {
    await Promise.allSettled(members.map((it) => it.stop()))
  }
}

test('a mixed group stays even', { concurrency: true }, async (t) => {
  const cluster = await startCluster({ topics: Object.fromEntries(topics.map((it) => [it, { partitions: 1 }])) })
  t.after(() => cluster.stop())
  const runs = ['kafkajs', 'platformatic-1', 'platformatic-2'].flatMap((other) =>
    [{ groupProtocol: 'classic' }, {}].map((it) =>
      t.test(`${other}, ${it.groupProtocol ?? 'default'} protocol`, () => changeAndReturn(cluster, other, it)),
    ),
  )
  await Promise.all(runs)
})
