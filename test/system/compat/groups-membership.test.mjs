// @tier integration
// @needs little-cpu
// @seconds 50
// Group membership with the Java KafkaConsumer: client-side and server-side assignors, static members, and online migration between the
// protocols.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { until } from '../../rig/cluster.mjs'
import {
  assertExactly,
  assertInOrder,
  fill,
  MemberFactory,
  partitionsOf,
  quickMember,
  waitAssigned,
  waitForRecords,
} from '../../rig/groups.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { startSteadyCluster, steadyGroups, useShortSession } from '../../rig/steady-cluster.mjs'

const clientAssignor = (name) => ({
  ...quickMember.classic,
  'partition.assignment.strategy': `org.apache.kafka.clients.consumer.${name}Assignor`,
})

describe('KafkaConsumer group membership', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startSteadyCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  /** @type {MemberFactory} */
  let factory
  /** @param {string} what @param {object} options */
  const run = (what, options) => java.run(what, { bootstrap: cluster.bootstrap, ...options })
  const create = async (topic, partitions) => {
    await run('createTopic', { topic, partitions })
    await cluster.waitInSync(topic)
  }
  const send = (topic, partitions, count, from = 0) => fill(java, cluster.bootstrap, topic, partitions, count, from)
  const group = async (name) => (await run('describeGroups', { groups: [name] }))[name]
  const committed = async (name) =>
    Object.fromEntries(
      Object.entries((await run('groupOffsets', { groups: [name] }))[name]).map(([partition, it]) => [partition, it.offset]),
    )

  before(async () => {
    cluster = await startSteadyCluster({ properties: steadyGroups })
    java = new Java()
    factory = new MemberFactory(java, cluster.bootstrap)
  })
  after(async () => {
    await java?.stop()
    await cluster?.stop()
  })

  for (const [name, props] of Object.entries({
    CooperativeStickyAssignor: clientAssignor('CooperativeSticky'),
    'group.protocol=consumer': quickMember.consumer,
  })) {
    test(`${name}: a rebalance revokes only the partitions that move`, async (t) => {
      const topic = `stays-${name.length}`
      const partitions = partitionsOf(topic, 6)
      await create(topic, 6)
      const options = { topics: [topic], commit: 'sync', props }
      const a = await factory.open(t, topic, options)
      await a.owns(partitions)
      await send(topic, 6, 10)
      await a.has(60)
      const b = await factory.open(t, topic, options)
      const [kept, moved] = await waitAssigned([a, b], partitions)
      const revocations = a.last.events.filter(([what, list]) => what !== 'assigned' && list.length > 0)
      assert.deepEqual(
        revocations.map(([what]) => what),
        revocations.map(() => 'revoked'),
      )
      assert.deepEqual(revocations.flatMap(([, list]) => list).sort(), moved, 'only the moved partitions were revoked')
      await send(topic, 6, 10, 10)
      await waitForRecords([a, b], 120)
      assertExactly([a, b], partitions, 20)
      const before = a.last.events.length
      await b.close()
      await a.owns(partitions)
      const later = a.last.events.slice(before)
      assert.ok(
        later.every(([what]) => what === 'assigned'),
        JSON.stringify(later),
      )
      assert.deepEqual(later.flatMap(([, list]) => list).sort(), moved, 'only the returning partitions were assigned')
      assert.equal(kept.length, 3)
      await send(topic, 6, 10, 20)
      await waitForRecords([a, b], 180)
      assertExactly([a, b], partitions, 30)
      assertInOrder(a, b)
    })
  }

  const assignors = {
    Range: { props: clientAssignor('Range'), sizes: [2, 4], reported: 'range' },
    RoundRobin: { props: clientAssignor('RoundRobin'), sizes: [3, 3], reported: 'roundrobin' },
    Sticky: { props: clientAssignor('Sticky'), sizes: [3, 3], reported: 'sticky' },
    'remote range': { props: { ...quickMember.consumer, 'group.remote.assignor': 'range' }, sizes: [2, 4], reported: 'range' },
    'remote uniform': { props: { ...quickMember.consumer, 'group.remote.assignor': 'uniform' }, sizes: [3, 3], reported: 'uniform' },
  }
  test('client-side and server-side assignors divide two topics of three partitions between two members', async (t) => {
    await create('shape-x', 3)
    await create('shape-y', 3)
    for (const [name, { props, sizes, reported }] of Object.entries(assignors)) {
      const id = `shape-${name.replace(' ', '-')}`
      const members = []
      for (let i = 0; i < 2; i += 1) members.push(await factory.open(t, id, { topics: ['shape-x', 'shape-y'], props }))
      await until(`${name} assigns ${sizes.join(' and ')} partitions`, async () => {
        const states = await Promise.all(members.map((it) => it.state()))
        const owned = states.flatMap(({ assignment }) => assignment)
        return (
          new Set(owned).size === 6 &&
          owned.length === 6 &&
          states
            .map(({ assignment }) => assignment.length)
            .sort((x, y) => x - y)
            .join() === sizes.join()
        )
      })
      if (reported === 'range') {
        // The range assignor gives a member the same partition numbers of both topics.
        for (const { last } of members) {
          const of = (topic) => last.assignment.filter((it) => it.startsWith(topic)).map((it) => it.slice(-1))
          assert.deepEqual(of('shape-x'), of('shape-y'))
        }
      }
      assert.equal((await group(id)).assignor, reported, name)
      for (const it of members) await it.close()
    }
  })

  test('an unknown server-side assignor is rejected, and so is a member that shares no assignor with the group', async (t) => {
    const odd = await factory.open(t, 'odd', {
      topics: ['shape-x'],
      props: { ...quickMember.consumer, 'group.remote.assignor': 'nonsense' },
    })
    await odd.fails(/UnsupportedAssignorException/)
    const range = await factory.open(t, 'mixed', { topics: ['shape-x'], props: clientAssignor('Range') })
    await range.owns(partitionsOf('shape-x', 3))
    const sticky = await factory.open(t, 'mixed', { topics: ['shape-x'], props: clientAssignor('Sticky') })
    await sticky.fails(/InconsistentGroupProtocolException/)
    await range.owns(partitionsOf('shape-x', 3))
  })

  test('the coordinator records client.rack', async (t) => {
    const it = await factory.open(t, 'racked', { topics: ['shape-x'], props: { ...quickMember.consumer, 'client.rack': 'left' } })
    await it.owns(partitionsOf('shape-x', 3))
    assert.equal((await group('racked')).members[0].rack, 'left')
    const classic = await factory.open(t, 'racked-classic', {
      topics: ['shape-x'],
      props: { ...quickMember.classic, 'client.rack': 'left' },
    })
    await classic.owns(partitionsOf('shape-x', 3))
  })

  for (const protocol of ['classic', 'consumer']) {
    describe(`static members, group.protocol=${protocol}`, () => {
      const named = (name) => `static-${protocol}-${name}`
      const staticProps = (id, more = {}) => ({ ...quickMember[protocol], 'group.instance.id': id, ...more })

      test('a static member that restarts within its session gets its partitions back without a rebalance', async (t) => {
        const topic = named('restart')
        const partitions = partitionsOf(topic, 4)
        await create(topic, 4)
        const longSession = { 'session.timeout.ms': '20000' }
        const options = (id) => ({
          topics: [topic],
          commit: 'sync',
          props: protocol === 'classic' ? staticProps(id, longSession) : staticProps(id),
        })
        const first = await factory.open(t, topic, options('i1'))
        const second = await factory.open(t, topic, options('i2'))
        const [owned] = await waitAssigned([first, second], partitions)
        await send(topic, 4, 10)
        await waitForRecords([first, second], 40)
        await until('all offsets are committed', async () => Object.values(await committed(topic)).filter((it) => it === 10).length === 4)
        const { generation, events } = await second.state()
        await first.close()
        const again = await factory.open(t, topic, options('i1'))
        await again.owns(owned)
        await send(topic, 4, 10, 10)
        await waitForRecords([first, second, again], 80)
        assertExactly([first, second, again], partitions, 20)
        assert.equal(second.last.generation, generation, 'no rebalance')
        assert.deepEqual(second.last.events, events)
        const { members } = await group(topic)
        assert.deepEqual(members.map(({ instance }) => instance).sort(), ['i1', 'i2'])
      })

      test('one of two members with the same instance id is rejected', async (t) => {
        const topic = named('twice')
        await create(topic, 1)
        const options = { topics: [topic], props: staticProps('same') }
        const first = await factory.open(t, topic, options)
        await first.owns([`${topic}-0`])
        const second = await factory.open(t, topic, options)
        if (protocol === 'classic') {
          await first.fails(/FencedInstanceIdException/)
          await second.owns([`${topic}-0`])
        } else {
          await second.fails(/UnreleasedInstanceIdException/)
          await first.owns([`${topic}-0`])
        }
      })

      test('the partitions of a static member are reassigned when it leaves or its session expires', async (t) => {
        const topic = named('leaves')
        const partitions = partitionsOf(topic, 3)
        await create(topic, 3)
        await useShortSession(cluster, topic)
        const open = (id) => factory.open(t, topic, { topics: [topic], props: staticProps(id) })
        const stays = await open('stays')
        const leaves = await open('leaves')
        const silent = await open('silent')
        await waitAssigned([stays, leaves, silent], partitions)
        await leaves.close('leave')
        await waitAssigned([stays, silent], partitions)
        await silent.close('remain')
        assert.deepEqual((await group(topic)).members.map(({ instance }) => instance).sort(), ['silent', 'stays'])
        await stays.owns(partitions)
        assert.deepEqual(
          (await group(topic)).members.map(({ instance }) => instance),
          ['stays'],
        )
      })
    })
  }

  test('a live group migrates from classic to consumer and back without losing an offset or duplicating a record', async (t) => {
    const topic = 'migrates'
    const partitions = partitionsOf(topic, 6)
    await create(topic, 6)
    const open = (protocol) => factory.open(t, topic, { topics: [topic], commit: 'sync', props: quickMember[protocol] })
    const members = []
    let sent = 0
    const step = async (type, upgraded, ...present) => {
      for (const it of present) if (!members.includes(it)) members.push(it)
      await waitAssigned(present, partitions)
      await send(topic, 6, 5, sent)
      sent += 5
      await waitForRecords(members, 6 * sent)
      assertExactly(members, partitions, sent)
      await until('all offsets are committed', async () => Object.values(await committed(topic)).filter((it) => it === sent).length === 6)
      const it = await group(topic)
      assert.equal(it.type, type)
      assert.deepEqual(it.members.map((member) => member.upgraded).sort(), upgraded)
      assert.deepEqual(it.members.flatMap(({ assignment }) => assignment).sort(), partitions)
      for (const one of present) assert.deepEqual(one.last.commitErrors, [])
    }
    const oldA = await open('classic')
    const oldB = await open('classic')
    await step('Classic', [null, null], oldA, oldB)
    const newA = await open('consumer')
    await step('Consumer', [false, false, true], oldA, oldB, newA)
    await oldA.close()
    const newB = await open('consumer')
    await step('Consumer', [false, true, true], oldB, newA, newB)
    await oldB.close()
    await step('Consumer', [true, true], newA, newB)
    const backA = await open('classic')
    await step('Consumer', [false, true, true], newA, newB, backA)
    await newA.close()
    const backB = await open('classic')
    await step('Consumer', [false, false, true], newB, backA, backB)
    await newB.close()
    await step('Classic', [null, null], backA, backB)
    assertInOrder(...members)
  })
})
