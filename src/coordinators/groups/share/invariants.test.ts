import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { checkKafkaCanLoad } from '../../../sim/groups/kafka-loading.ts'
import type { Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { topic } from '../consumer/fixture.test.ts'
import { groupId, ShareHarness } from './fixture.test.ts'
import { hasPartition, type ShareStateChange } from './state-partitions.ts'

const memberIds = ['a', 'b', 'c']
const topicNames = ['orders', 'clicks']

/** One group under random requests, topic changes, failovers and persister failures, with a model of the share coordinators. */
class Run {
  readonly h = new ShareHarness()
  private readonly random: Prng
  /** The state epochs that the share coordinators hold, by `topicId:partition`. */
  private readonly stored = new Map<string, number>()
  private incarnation = 0

  constructor(seed: number) {
    this.random = new Prng(seed)
    this.h.config.assignmentIntervalMs = this.pick([0, 1_000])
  }

  private pick<T>(items: readonly T[]): T {
    return items[this.random.uint32() % items.length] as T
  }

  step(): void {
    const { h } = this
    const [memberId, topicName] = [this.pick(memberIds), this.pick(topicNames)]
    const partitions = [{ partitionIndex: this.pick([0, 1, 5]), startOffset: 7 }]
    this.pick([
      () => h.join(memberId, this.pick([[topicName], topicNames])),
      () => h.heartbeat(memberId),
      () => h.heartbeat(memberId),
      () => h.heartbeat(memberId, -1),
      () => h.advance(this.pick([500, 500, 50_000])),
      () => this.persist(0.2),
      () => this.persist(0),
      () => h.call('alterShareGroupOffsets', { groupId, topics: [{ topicName, partitions }] }),
      () => h.call('deleteShareGroupOffsets', { groupId, topics: [{ topicName }] }),
      () => h.call('deleteGroups', { groupsNames: [groupId] }),
      () => this.pick([() => this.changeTopic(topicName), () => this.failOver()])(),
    ])()
    this.check()
  }

  private changeTopic(name: string): void {
    const known = this.h.topics.get(name)
    if (known === undefined) return this.h.setTopic(name, topic(name, 2, (this.incarnation += 1)))
    if (this.pick([true, false])) return this.h.setTopic(name, { ...known, partitionCount: known.partitionCount + 1 })
    for (const key of this.stored.keys()) if (key.startsWith(known.id)) this.stored.delete(key)
    this.h.setTopic(name, null)
  }

  private failOver(): void {
    const persisted = () => {
      const { group } = this.h
      return group && [group.groupEpoch, group.assignmentEpoch, group.metadataHash, group.members, group.targets, group.statePartitions]
    }
    const before = persisted()
    if (this.pick([true, false])) this.h.compact()
    this.h.failOver()
    assert.deepEqual(persisted(), before, 'the log holds the whole group')
  }

  /** Runs the oldest change, which may belong to an earlier coordinator. A failed call may still take effect. */
  private persist(failureRate: number): void {
    const [change] = this.h.changes
    if (change === undefined) return
    const failures = new Map<Uuid, Map<number, ErrorCode>>()
    for (const [topicId, { topicName, partitions }] of change.topics) {
      for (const partition of partitions) {
        const fails = this.random.fraction() < failureRate
        const takesEffect = this.h.topics.get(topicName)?.id === topicId && (!fails || this.pick([true, false]))
        if (takesEffect) this.store(change, topicId, partition)
        if (fails || !takesEffect)
          failures.set(topicId, (failures.get(topicId) ?? new Map()).set(partition, ErrorCode.COORDINATOR_NOT_AVAILABLE))
      }
    }
    this.h.complete(failures)
  }

  private store(change: ShareStateChange, topicId: Uuid, partition: number): void {
    const key = `${topicId}:${partition}`
    if (change.kind !== 'initialize') return void this.stored.delete(key)
    assert.ok(change.stateEpoch > (this.stored.get(key) ?? 0), 'every initialization has a new state epoch')
    const isInUse = hasPartition(this.h.group?.statePartitions.initialized ?? new Map(), topicId, partition)
    assert.ok(!isInUse || change.startOffsets.size > 0, 'a heartbeat never resets an initialized partition')
    this.stored.set(key, change.stateEpoch)
  }

  private check(): void {
    const { group } = this.h
    if (group === undefined) return assert.equal(this.stored.size, 0, 'a deleted group leaves no state')
    const { initializing, initialized, deleting } = group.statePartitions
    for (const [topicId, { topicName, partitions }] of initialized) {
      assert.equal(this.h.topics.get(topicName)?.id, topicId, 'deleted topics are forgotten')
      for (const partition of partitions) assert.ok(this.stored.has(`${topicId}:${partition}`), 'an initialized partition has state')
    }
    for (const key of this.stored.keys()) {
      const [topicId = ''] = key.split(':')
      assert.ok(
        [initializing, initialized, deleting].some((it) => it.has(topicId)),
        'the group lists every topic with state',
      )
    }
    assert.ok(group.assignmentEpoch <= group.groupEpoch)
    for (const { memberEpoch, assigned } of group.members.values()) {
      assert.ok(memberEpoch <= group.assignmentEpoch)
      const existing = [...this.h.topics.values()].flatMap(({ id }) => (assigned.get(id) ?? []).map((it) => [id, it] as const))
      for (const [id, partition] of existing)
        assert.ok(hasPartition(initialized, id, partition), 'only initialized partitions are assigned')
    }
  }

  /** Without further faults, every subscribed partition gets a member. */
  converge(): void {
    const { h } = this
    for (let round = 0; round < 4; round += 1) {
      while (h.changes.length > 0) this.persist(0)
      h.advance(1_000)
      for (const memberId of h.group?.members.keys() ?? []) h.heartbeat(memberId)
    }
    const members = [...(h.group?.members.values() ?? [])]
    for (const { name, id, partitionCount } of h.topics.values()) {
      const assigned = new Set(members.flatMap((member) => member.assigned.get(id) ?? []))
      assert.equal(assigned.size, h.group?.isSubscribedTo(name) === true ? partitionCount : 0, name)
    }
  }
}

test('share groups keep their invariants under random requests and faults, and then converge', () => {
  for (let seed = 1; seed <= 80; seed += 1) {
    const run = new Run(seed)
    try {
      for (let step = 0; step < 120; step += 1) run.step()
      run.converge()
      checkKafkaCanLoad(run.h.log)
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause })
    }
  }
})
