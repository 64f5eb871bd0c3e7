// @tier integration
// @needs little-cpu
// @seconds 32
// Consumer groups with the two JavaScript clients: kafkajs (classic protocol) and @platformatic/kafka (both protocols).
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { Admin, Consumer, stringDeserializers } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { startCluster, until } from '../../rig/cluster.mjs'
import '../../rig/kafkajs-guard.mjs'
import { runRebalanceScenario, GroupFixture } from '../../rig/rebalance-scenario.mjs'
import { partitionsOf, quickGroups } from '../../rig/groups.mjs'

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
/** @type {GroupFixture} */
let fixture
before(async () => {
  cluster = await startCluster({ properties: { ...quickGroups, 'offsets.topic.num.partitions': 6 } })
  fixture = new GroupFixture(cluster)
})
after(async () => {
  await fixture?.close()
  await cluster?.stop()
})

describe('kafkajs groups', () => {
  const { Kafka, logLevel } = kafkajs
  /** @type {import('kafkajs').Kafka} */
  let kafka
  /** @type {import('kafkajs').Admin} */
  let admin
  before(async () => {
    kafka = new Kafka({ clientId: 'kafkajs-test', brokers: cluster.bootstrapList, logLevel: logLevel.NOTHING })
    admin = kafka.admin()
    await admin.connect()
  })
  after(() => admin?.disconnect())

  const open = async (topic) => {
    const quick = { sessionTimeout: 3000, heartbeatInterval: 200, rebalanceTimeout: 5000, metadataMaxAge: 500 }
    const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100, ...quick })
    /** @type {import('../../rig/rebalance-scenario.mjs').GroupMember} */
    const member = {
      name: topic,
      records: [],
      assignment: [],
      async close() {
        member.assignment = []
        await consumer.disconnect()
      },
    }
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
      member.assignment = Object.entries(payload.memberAssignment).flatMap(([name, list]) => list.map((it) => `${name}-${it}`))
    })
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) member.error = String(payload.error)
    })
    await consumer.connect()
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    await consumer.run({
      autoCommitThreshold: 1,
      partitionsConsumedConcurrently: 3,
      async eachMessage({ topic: name, partition, message }) {
        member.records.push([`${name}-${partition}`, Number(message.offset), String(message.value)])
      },
    })
    return member
  }

  test('members join and leave; each record is delivered once, in order', async (t) => {
    await runRebalanceScenario(t, { fixture, topic: 'kjs', open: () => open('kjs'), crashes: false })
  })

  test('pause, resume, seek and manual commits work', async (t) => {
    await fixture.create('kjs-seek', 1)
    await fixture.send('kjs-seek', 1, 10)
    const consumer = kafka.consumer({ groupId: 'kjs-seek', sessionTimeout: 3000, heartbeatInterval: 200, maxWaitTimeInMs: 100 })
    t.after(() => consumer.disconnect())
    await consumer.connect()
    await consumer.subscribe({ topics: ['kjs-seek'], fromBeginning: true })
    /** @type {string[]} */
    const offsets = []
    await consumer.run({ autoCommit: false, eachMessage: async ({ message }) => void offsets.push(message.offset) })
    await until('ten records have arrived', () => offsets.length === 10)
    consumer.seek({ topic: 'kjs-seek', partition: 0, offset: '8' })
    await until('two records have arrived again', () => offsets.length === 12)
    assert.deepEqual(offsets.slice(10), ['8', '9'])
    consumer.pause([{ topic: 'kjs-seek' }])
    await fixture.send('kjs-seek', 1, 1, 10)
    consumer.resume([{ topic: 'kjs-seek' }])
    await until('one more record has arrived', () => offsets.length === 13)
    await consumer.commitOffsets([{ topic: 'kjs-seek', partition: 0, offset: '7', metadata: 'mine' }])
    assert.deepEqual(await admin.fetchOffsets({ groupId: 'kjs-seek', topics: ['kjs-seek'] }), [
      { topic: 'kjs-seek', partitions: [{ partition: 0, offset: '7', metadata: 'mine' }] },
    ])
  })

  test("the audit trail has admin's resets in both directions, and no commits of consumers", async () => {
    const topic = 'kjs-audit'
    await fixture.create(topic, 4)
    const member = await open(topic)
    await fixture.send(topic, 4, 2)
    await until('the member has committed', async () => Object.values(await fixture.committed(topic)).join() === '2,2,2,2')
    await member.close()
    const partitions = [0, 1, 2, 3]
    // In parallel, because kafkajs idles for 5 s in each call.
    await Promise.all([
      admin.setOffsets({ groupId: topic, topic, partitions: partitions.map((partition) => ({ partition, offset: '0' })) }),
      admin.setOffsets({ groupId: 'kjs-skip', topic, partitions: [{ partition: 0, offset: '1' }] }),
      admin.resetOffsets({ groupId: 'kjs-reset', topic, earliest: true }),
    ])
    const move = (groupId, partition, offset) => `"${groupId}" topic ${topic}: partition ${partition} to offset ${offset}`
    const moves = [...partitions.flatMap((it) => [move(topic, it, 0), move('kjs-reset', it, -2)]), move('kjs-skip', 0, 1)]
    const line = /OffsetCommit by "[^"]+" from \S+ with client id "kafkajs-test": OK: group (\S+ topic kjs-audit: .*\d)/g
    const logged = () => cluster.nodes.flatMap((node) => [...readFileSync(node.logFile, 'utf8').matchAll(line)].map((it) => it[1]))
    await until('the resets are logged', () => moves.every((it) => logged().includes(it)))
    assert.deepEqual(new Set(logged()), new Set(moves))
  })

  test('admin lists, describes and deletes groups, and sets their offsets', async () => {
    await fixture.create('kjs-admin', 1)
    const member = await open('kjs-admin')
    await until('the member has an assignment', () => member.assignment.length > 0)
    const live = await admin.describeGroups(['kjs-admin'])
    assert.deepEqual(
      live.groups.map(({ state, protocolType, protocol, members }) => [state, protocolType, protocol, members.length]),
      [['Stable', 'consumer', 'RoundRobinAssigner', 1]],
    )
    await assert.rejects(admin.deleteGroups(['kjs-admin']), /DeleteGroups/)
    await member.close()
    await fixture.send('kjs-admin', 1, 4)
    await admin.setOffsets({ groupId: 'kjs-admin', topic: 'kjs-admin', partitions: [{ partition: 0, offset: '3' }] })
    assert.deepEqual(await fixture.committed('kjs-admin'), { 'kjs-admin-0': 3 })
    assert.ok((await admin.listGroups()).groups.some(({ groupId, protocolType }) => groupId === 'kjs-admin' && protocolType === 'consumer'))
    assert.deepEqual(await admin.deleteGroups(['kjs-admin']), [{ groupId: 'kjs-admin', errorCode: 0 }])
    assert.ok(!(await admin.listGroups()).groups.some(({ groupId }) => groupId === 'kjs-admin'))
  })
})

describe('@platformatic/kafka groups', () => {
  /** @type {Admin} */
  let admin
  before(() => {
    admin = new Admin({ clientId: 'platformatic-test', bootstrapBrokers: cluster.bootstrapList })
  })
  after(() => admin?.close())

  const quick = { classic: { sessionTimeout: 3000, heartbeatInterval: 200, rebalanceTimeout: 5000 }, consumer: {} }
  const open = async (groupProtocol, topic) => {
    const options = { clientId: 'platformatic-test', bootstrapBrokers: cluster.bootstrapList, maxWaitTime: 100, metadataMaxAge: 500 }
    const consumer = new Consumer({
      ...options,
      groupId: topic,
      groupProtocol,
      deserializers: stringDeserializers,
      ...quick[groupProtocol],
    })
    /** @type {import('../../rig/rebalance-scenario.mjs').GroupMember} */
    const member = {
      name: topic,
      records: [],
      get assignment() {
        return (consumer.assignments ?? []).flatMap((it) => it.partitions.map((partition) => `${it.topic}-${partition}`))
      },
      async close() {
        if (consumer.closed) return
        await stream.close() // closing only the consumer would leave the auto commit timer running
        await new Promise((resolve) => consumer.close(true, resolve))
      },
    }
    consumer.on('consumer:heartbeat:error', ({ error }) => (member.error = String(error)))
    const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest', autocommit: 100 })
    stream.on('data', ({ topic: name, partition, offset, value }) => {
      member.records.push([`${name}-${partition}`, Number(offset), String(value)])
    })
    stream.on('error', (error) => (member.error = String(error)))
    return member
  }

  for (const protocol of ['classic', 'consumer']) {
    test(`${protocol}: members join and leave; every record is delivered, in order`, async (t) => {
      await runRebalanceScenario(t, {
        fixture,
        topic: `plt-${protocol}`,
        open: () => open(protocol, `plt-${protocol}`),
        crashes: false,
        repeats: true,
      })
    })

    test(`admin manages a ${protocol} group`, async (t) => {
      const topic = `plt-admin-${protocol}`
      await fixture.create(topic, 2)
      await fixture.send(topic, 2, 10)
      const member = await open(protocol, topic)
      t.after(() => member.close())
      await fixture.waitCommitted(topic, topic, 2, 10)
      const listed = await admin.listGroups({ types: [protocol] })
      assert.deepEqual([listed.get(topic)?.state, listed.get(topic)?.groupType.toLowerCase()], ['Stable', protocol])
      await member.close()
      await until('the group is empty', async () => (await admin.listGroups({ states: ['Empty'], types: [protocol] })).has(topic))
      const [offsets] = await admin.listConsumerGroupOffsets({ groups: [topic] })
      assert.deepEqual(
        offsets?.topics
          .flatMap(({ name, partitions }) => partitions.map((it) => `${name}-${it.partitionIndex}:${it.committedOffset}`))
          .sort(),
        partitionsOf(topic, 2).map((name) => `${name}:10`),
      )
      await admin.alterConsumerGroupOffsets({ groupId: topic, topics: [{ name: topic, partitionOffsets: [{ partition: 0, offset: 3n }] }] })
      assert.deepEqual(await fixture.committed(topic), { [`${topic}-0`]: 3, [`${topic}-1`]: 10 })
      await admin.deleteConsumerGroupOffsets({ groupId: topic, topics: [{ name: topic, partitionIndexes: [1] }] })
      assert.deepEqual(await fixture.committed(topic), { [`${topic}-0`]: 3 })
      await admin.deleteGroups({ groups: [topic] })
      assert.ok(!(await admin.listGroups({ types: [protocol] })).has(topic))
    })
  }
})
