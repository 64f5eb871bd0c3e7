import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { allOrders, ClassicConsumer, classicGroup, ModernConsumer, ownedBy, stabilize } from './clients.test.ts'
import { Coordinator, topic } from './fixture.test.ts'

/** Two classic members and one consumer-protocol member, all reconciled. */
function mixedGroup(coordinator = new Coordinator()): { classics: [ClassicConsumer, ClassicConsumer]; modern: ModernConsumer } {
  const classics: [ClassicConsumer, ClassicConsumer] = [new ClassicConsumer(coordinator), new ClassicConsumer(coordinator)]
  classicGroup(coordinator, classics)
  const modern = new ModernConsumer(coordinator)
  stabilize([...classics, modern])
  return { classics, modern }
}

describe('a classic member of a consumer group', () => {
  test('gets a share of the partitions, like every other member', () => {
    const { classics, modern } = mixedGroup()
    assert.deepEqual(ownedBy([...classics, modern]), allOrders)
    assert.ok([...classics, modern].every(({ owned }) => owned.length >= 1))
  })

  test('gets a new epoch when it returns as a static member only if its topics changed', () => {
    const coordinator = new Coordinator({ topics: [topic('orders', 4), topic('clicks', 2), topic('views', 1)] })
    const { classics, modern } = mixedGroup(coordinator)
    const restart = (topics: readonly string[]): ClassicConsumer => {
      const consumer = new ClassicConsumer(coordinator, { instanceId: 'one', topics })
      assert.equal(consumer.rejoin(), ErrorCode.NONE)
      stabilize([...classics, modern, consumer])
      return consumer
    }
    const { generationId } = restart(['orders', 'clicks'])
    assert.equal(restart(['clicks', 'orders']).generationId, generationId)
    const changed = restart(['views'])
    assert.ok(changed.generationId > generationId)
    assert.deepEqual(changed.owned, ['views-0'])
  })

  test('must rejoin with the assigned id when it is new', () => {
    const coordinator = new Coordinator()
    mixedGroup(coordinator)
    const joiner = new ClassicConsumer(coordinator)
    const response = coordinator.responseFor('joinGroup', joiner.sendJoin())
    assert.equal(response?.errorCode, ErrorCode.MEMBER_ID_REQUIRED)
    assert.notEqual(response?.memberId, '')
    joiner.memberId = response?.memberId ?? ''
    assert.equal(coordinator.responseFor('joinGroup', joiner.sendJoin())?.errorCode, ErrorCode.NONE)
  })

  test('gets an immediate JoinGroup response as a follower, with its epoch as the generation', () => {
    const coordinator = new Coordinator()
    mixedGroup(coordinator)
    const joiner = new ClassicConsumer(coordinator, { protocols: ['range', 'roundrobin'] })
    assert.equal(joiner.startJoin(), ErrorCode.NONE)
    const { leader, members, protocolName, protocolType, generationId } = joiner.endJoin()
    assert.deepEqual(
      { leader, members, protocolName, protocolType },
      { leader: '', members: [], protocolName: 'range', protocolType: 'consumer' },
    )
    assert.ok((generationId ?? 0) > 1)
  })

  test('revokes partitions before another member gets them', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [first, second] = classics
    const joiner = new ClassicConsumer(coordinator)
    const everybody = [first, second, modern, joiner]
    assert.equal(joiner.rejoin(), ErrorCode.NONE)
    for (let round = 0; round < 8; round++) {
      for (const member of everybody) {
        assert.equal(member.poll(), ErrorCode.NONE)
        const owned = ownedBy(everybody)
        assert.equal(new Set(owned).size, owned.length, `round ${round}: ${owned.join()}`)
      }
    }
    assert.deepEqual(ownedBy(everybody), allOrders)
    assert.ok(everybody.every(({ owned }) => owned.length === 1))
  })

  test('learns of a new assignment from its heartbeat, and must rejoin before it syncs', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [first] = classics
    coordinator.setTopics(topic('orders', 8))
    assert.equal(modern.poll(), ErrorCode.NONE)
    assert.equal(first.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
    assert.equal(first.takeSync(first.sendSync()), ErrorCode.REBALANCE_IN_PROGRESS)
    stabilize([...classics, modern])
    assert.equal(ownedBy([...classics, modern]).length, 8)
  })

  test('is not asked to rejoin for partitions that another member still owns', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const joiner = new ClassicConsumer(coordinator)
    assert.equal(joiner.rejoin(), ErrorCode.NONE)
    assert.deepEqual(joiner.owned, [])
    assert.equal(joiner.heartbeat(), ErrorCode.NONE)
    stabilize([...classics, modern, joiner])
    assert.equal(joiner.owned.length, 1)
  })

  test('is removed if it does not rejoin within its rebalance timeout', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [lazy, other] = classics
    coordinator.setTopics(topic('orders', 8))
    for (let ms = 0; ms <= 30_000; ms += 5_000) {
      assert.notEqual(modern.poll(), ErrorCode.UNKNOWN_MEMBER_ID)
      other.poll()
      if (ms < 30_000) assert.equal(lazy.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
      coordinator.advance(5_000)
    }
    assert.equal(lazy.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
    stabilize([other, modern])
    assert.equal(ownedBy([other, modern]).length, 8)
  })

  test('is removed if it joins and does not sync', () => {
    const coordinator = new Coordinator()
    const { modern, classics } = mixedGroup(coordinator)
    const joiner = new ClassicConsumer(coordinator)
    assert.equal(joiner.startJoin(), ErrorCode.NONE)
    joiner.endJoin()
    for (let ms = 0; ms <= 30_000; ms += 5_000) {
      for (const member of [...classics, modern]) member.poll()
      if (ms < 30_000) joiner.heartbeat()
      coordinator.advance(5_000)
    }
    assert.equal(joiner.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('is removed when its own session timeout expires', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [silent, other] = classics
    coordinator.advance(6_000)
    stabilize([other, modern])
    coordinator.advance(4_000)
    stabilize([other, modern])
    assert.deepEqual(ownedBy([other, modern]), allOrders)
    assert.equal(silent.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('can leave, and an admin client can remove members of both protocols', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [first, second] = classics
    assert.equal(first.leave(), ErrorCode.NONE)
    assert.equal(first.leave(), ErrorCode.UNKNOWN_MEMBER_ID)
    stabilize([second, modern])
    const { members } = coordinator.call('leaveGroup', 5, {
      groupId: 'g',
      memberId: '',
      members: [modern.memberId, 'nobody', second.memberId].map((memberId) => ({ memberId, groupInstanceId: null, reason: null })),
    })
    assert.deepEqual(
      members?.map(({ errorCode }) => errorCode),
      [ErrorCode.NONE, ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NONE],
    )
    assert.deepEqual(coordinator.group(), { type: 'consumer', stateName: 'Empty' })
  })

  test('gets errors for a wrong member id, generation or protocol', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [first] = classics
    const { memberId, generationId } = first
    const beat = (over: object): number =>
      coordinator.call('heartbeat', 4, { groupId: 'g', memberId, generationId, groupInstanceId: null, ...over }).errorCode
    assert.equal(beat({ memberId: 'nobody' }), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(beat({ memberId: modern.memberId, generationId: modern.memberEpoch }), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(beat({ generationId: generationId - 1 }), ErrorCode.ILLEGAL_GENERATION)
    assert.equal(beat({ groupInstanceId: 'nobody' }), ErrorCode.UNKNOWN_MEMBER_ID)
    const sync = (over: object): number =>
      coordinator.call('syncGroup', 5, {
        groupId: 'g',
        memberId,
        generationId,
        groupInstanceId: null,
        protocolType: 'consumer',
        protocolName: 'range',
        assignments: [],
        ...over,
      }).errorCode
    assert.equal(sync({}), ErrorCode.NONE)
    assert.equal(sync({ protocolType: null, protocolName: null }), ErrorCode.NONE)
    assert.equal(sync({ protocolType: 'connect' }), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.equal(sync({ protocolName: 'roundrobin' }), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.equal(sync({ generationId: generationId + 1 }), ErrorCode.ILLEGAL_GENERATION)
  })

  test('cannot join with a protocol that the others lack, or with unparsable metadata', () => {
    const coordinator = new Coordinator()
    mixedGroup(coordinator)
    assert.equal(new ClassicConsumer(coordinator, { protocols: ['roundrobin'] }).startJoin(), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.equal(new ClassicConsumer(coordinator, { protocols: [] }).startJoin(), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    const odd = new ClassicConsumer(coordinator, { memberId: 'odd' })
    assert.equal(coordinator.responseFor('joinGroup', odd.sendJoin(Buffer.from('x')))?.errorCode, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  })

  test('cannot join a full group, or when migration is disabled', () => {
    const full = new Coordinator({ settings: { groupConsumerMaxSize: 3 } })
    const { classics } = mixedGroup(full)
    assert.equal(new ClassicConsumer(full).startJoin(), ErrorCode.GROUP_MAX_SIZE_REACHED)
    assert.equal(classics[0].rejoin(), ErrorCode.NONE)
    const disabled = new Coordinator({ settings: { groupConsumerMigrationPolicy: 'disabled' } })
    const modern = new ModernConsumer(disabled)
    assert.equal(modern.poll(), ErrorCode.NONE)
    assert.equal(new ClassicConsumer(disabled).startJoin(), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  })

  test('keeps its state after a coordinator failover', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const owned = [...classics, modern].map((member) => member.owned)
    const next = coordinator.successor()
    for (const member of [...classics, modern]) member.coordinator = next
    for (const member of classics) assert.equal(member.heartbeat(), ErrorCode.NONE)
    stabilize([...classics, modern])
    assert.deepEqual(
      [...classics, modern].map((member) => member.owned),
      owned,
    )
    next.advance(10_001)
    assert.equal(classics[0].heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('can switch to the consumer protocol with the same member id', () => {
    const coordinator = new Coordinator()
    const { classics, modern } = mixedGroup(coordinator)
    const [first, second] = classics
    const changed = new ModernConsumer(coordinator, { memberId: first.memberId })
    stabilize([changed, second, modern])
    assert.deepEqual(ownedBy([changed, second, modern]), allOrders)
    assert.equal(first.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
    coordinator.advance(9_000)
    stabilize([changed, second, modern])
    coordinator.advance(9_000)
    assert.equal(changed.poll(), ErrorCode.NONE)
  })
})

describe('a static classic member of a consumer group', () => {
  function withStatic(coordinator: Coordinator): { staticMember: ClassicConsumer; modern: ModernConsumer } {
    const modern = new ModernConsumer(coordinator)
    assert.equal(modern.poll(), ErrorCode.NONE)
    const staticMember = new ClassicConsumer(coordinator, { instanceId: 'i' })
    assert.equal(staticMember.rejoin(), ErrorCode.NONE)
    stabilize([staticMember, modern])
    return { staticMember, modern }
  }

  test('keeps its partitions after a restart, even in a full group, and its old id is fenced', () => {
    const coordinator = new Coordinator({ settings: { groupConsumerMaxSize: 2 } })
    const { staticMember, modern } = withStatic(coordinator)
    const again = new ClassicConsumer(coordinator, { instanceId: 'i' })
    assert.equal(again.rejoin(), ErrorCode.NONE)
    assert.notEqual(again.memberId, staticMember.memberId)
    assert.deepEqual(again.owned, staticMember.owned)
    assert.equal(staticMember.heartbeat(), ErrorCode.FENCED_INSTANCE_ID)
    assert.equal(staticMember.startJoin(), ErrorCode.FENCED_INSTANCE_ID)
    stabilize([again, modern])
    assert.deepEqual(ownedBy([again, modern]), allOrders)
  })

  test('can return with the consumer protocol, and then with the classic protocol again', () => {
    const coordinator = new Coordinator()
    const { staticMember, modern } = withStatic(coordinator)
    const upgraded = new ModernConsumer(coordinator, { instanceId: 'i', memberId: 'upgraded' })
    stabilize([upgraded, modern])
    assert.deepEqual(upgraded.owned, staticMember.owned)
    const again = new ClassicConsumer(coordinator, { instanceId: 'i' })
    assert.equal(again.rejoin(), ErrorCode.NONE)
    stabilize([again, modern])
    assert.deepEqual(again.owned, staticMember.owned)
  })

  test('gets UNKNOWN_MEMBER_ID for a member id with an unknown instance id', () => {
    const coordinator = new Coordinator()
    withStatic(coordinator)
    assert.equal(new ClassicConsumer(coordinator, { instanceId: 'other', memberId: 'x' }).startJoin(), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('can be removed by its instance id alone', () => {
    const coordinator = new Coordinator()
    const { staticMember, modern } = withStatic(coordinator)
    const leave = (memberId: string, groupInstanceId: string): number | undefined =>
      coordinator.call('leaveGroup', 5, { groupId: 'g', memberId: '', members: [{ memberId, groupInstanceId, reason: null }] }).members?.[0]
        ?.errorCode
    assert.equal(leave('other', 'i'), ErrorCode.FENCED_INSTANCE_ID)
    assert.equal(leave('', 'nobody'), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(leave('', 'i'), ErrorCode.NONE)
    assert.equal(staticMember.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
    stabilize([modern])
    assert.deepEqual(modern.owned, allOrders)
  })
})
