// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { checkKafkaCanLoad } from '../../../sim/groups/kafka-loading.ts'
import type { Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { checkGroup, ConsumerHarness, groupId, type Heartbeat, type HeartbeatResponse, topic } from './fixture.test.ts'

const subscriptions = [['orders'], ['clicks'], ['orders', 'clicks'], ['orders', 'views']] as const
const expressions = ['', 'orders.*', '.*s']

/**
 * A well-behaved consumer: it consumes its assigned partitions, and revokes partitions before it reports them as revoked. After a lost
 * request or response it sends a full request. `using` holds the partitions that it really consumes.
 */
class Consumer {
  readonly name: string
  readonly harness: ConsumerHarness
  readonly random: Prng
  readonly instanceId: string | null
  memberId: string
  epoch = 0
  using: ReadonlySet<string> = new Set()
  /** Partitions that it was asked to revoke and still consumes. */
  revoking: ReadonlySet<string> = new Set()
  /** Paused or crashed: it sends no heartbeats. */
  silent = false
  /** Revokes partitions and reports it without delay. */
  isPrompt = false
  names: readonly string[]
  regex = ''
  private incarnation = 0
  private sendsFullRequest = true

  constructor(harness: ConsumerHarness, random: Prng, name: string, isStatic: boolean) {
    this.harness = harness
    this.random = random
    this.name = name
    this.memberId = name
    this.instanceId = isStatic ? `instance-${name}` : null
    this.names = this.pick(subscriptions)
  }

  pick<T>(from: readonly T[]): T {
    const one = from[this.random.below(from.length)]
    assert.ok(one !== undefined)
    return one
  }

  /** Requests and responses are each lost with probability 1 / `loss`; 0 disables loss. */
  heartbeat(loss: number): void {
    if (this.epoch === 0) this.using = new Set()
    this.revoke()
    const request = this.request()
    if (loss > 0 && this.random.below(loss) === 0) return this.missed()
    const response = this.harness.heartbeat(request)
    if (loss > 0 && this.random.below(loss) === 0) return this.missed()
    this.onResponse(response)
  }

  private delays(): boolean {
    return !this.isPrompt && this.random.below(2) === 0
  }

  private missed(): void {
    this.sendsFullRequest = true
  }

  private revoke(): void {
    if (this.revoking.size === 0 || this.delays()) return
    this.using = new Set([...this.using].filter((partition) => !this.revoking.has(partition)))
    this.revoking = new Set()
  }

  private request(): Partial<Heartbeat> {
    const identity = { memberId: this.memberId, memberEpoch: this.epoch, instanceId: this.instanceId }
    if (!this.sendsFullRequest && this.epoch > 0) return { ...identity, topicPartitions: this.delays() ? null : this.topicPartitions() }
    const subscribed = { subscribedTopicNames: this.names, subscribedTopicRegex: this.regex }
    return { ...identity, ...subscribed, rebalanceTimeoutMs: 10_000, topicPartitions: this.epoch === 0 ? [] : this.topicPartitions() }
  }

  private topicPartitions(): { topicId: Uuid; partitions: number[] }[] {
    const byTopic = new Map<Uuid, number[]>()
    for (const key of this.using) {
      const [id = '', partition = ''] = key.split(' ')
      byTopic.set(id, [...(byTopic.get(id) ?? []), Number(partition)])
    }
    return [...byTopic].map(([id, partitions]) => ({ topicId: id, partitions }))
  }

  private onResponse(response: HeartbeatResponse): void {
    this.sendsFullRequest = false
    switch (response.errorCode) {
      case ErrorCode.NONE:
        break
      case ErrorCode.UNKNOWN_MEMBER_ID:
      case ErrorCode.FENCED_MEMBER_EPOCH:
      case ErrorCode.GROUP_ID_NOT_FOUND:
        return this.reset()
      case ErrorCode.UNRELEASED_INSTANCE_ID:
      case ErrorCode.FENCED_INSTANCE_ID:
        return this.reset()
      default:
        assert.fail(`${response.errorCode} ${response.errorMessage}`)
    }
    assert.ok(response.memberEpoch >= this.epoch, `the epoch of ${this.name} decreased from ${this.epoch} to ${response.memberEpoch}`)
    this.epoch = response.memberEpoch
    if (response.assignment === null) return
    const assigned = response.assignment.topicPartitions.flatMap(({ topicId, partitions }) => partitions.map((one) => `${topicId} ${one}`))
    this.revoking = new Set([...this.using].filter((partition) => !assigned.includes(partition)))
    this.using = new Set([...this.using, ...assigned])
  }

  reset(): void {
    this.using = new Set()
    this.revoking = new Set()
    this.epoch = 0
    this.sendsFullRequest = true
  }

  /** Leaves permanently or temporarily, and ignores the response. After a temporary leave it returns with a new member id. */
  leave(isTemporary: boolean): void {
    if (this.epoch === 0) return
    this.harness.heartbeat({ memberId: this.memberId, memberEpoch: isTemporary ? -2 : -1, instanceId: this.instanceId })
    this.reset()
    this.incarnation += 1
    if (isTemporary) this.memberId = `${this.name}-${this.incarnation}`
  }

  subscribe(): void {
    this.names = this.pick(subscriptions)
    this.regex = this.pick(expressions)
    this.sendsFullRequest = true
  }

  /** Whether the coordinator still has this member. */
  get isMember(): boolean {
    const group = this.harness.state.groups.get(groupId)
    return this.epoch > 0 && group?.type === 'consumer' && group.members.has(this.memberId)
  }

  mayCommit(key: string): boolean {
    const [id = '', partition = ''] = key.split(' ')
    const caller = { memberId: this.memberId, groupInstanceId: this.instanceId, generationIdOrMemberEpoch: this.epoch, version: 10 }
    const target = { topic: '', topicId: id, partition: Number(partition) }
    return this.harness.group().commitError(caller, target) === ErrorCode.NONE
  }
}

class Run {
  readonly harness = new ConsumerHarness({ topics: [topic('orders', 5), topic('clicks', 3)] })
  readonly random: Prng
  readonly consumers: readonly Consumer[]
  private epoch = 0
  private topicChanges = 0

  constructor(seed: number) {
    this.random = new Prng(seed)
    this.harness.config.assignmentIntervalMs = this.random.below(2) * 1_000
    this.consumers = Array.from({ length: 5 }, (_, at) => new Consumer(this.harness, this.random, `c${at}`, at % 3 === 2))
  }

  step(): void {
    const consumer = this.consumers[this.random.below(this.consumers.length)]
    assert.ok(consumer !== undefined)
    this.act(consumer)
    this.harness.advance(this.random.below(1_500))
    this.check()
  }

  private act(consumer: Consumer): void {
    const dice = this.random.below(100)
    if (dice < 75) {
      if (!consumer.silent) consumer.heartbeat(8)
    } else if (dice < 80) consumer.subscribe()
    else if (dice < 84) consumer.silent = !consumer.silent
    else if (dice < 88) consumer.leave(false)
    else if (dice < 92) consumer.leave(consumer.instanceId !== null)
    else if (dice < 96) this.changeTopics()
    else this.harness.failOver()
  }

  private changeTopics(): void {
    this.topicChanges += 1
    const dice = this.random.below(4)
    if (dice === 0) this.harness.setTopics(topic('orders', 1 + this.random.below(6), this.topicChanges))
    else if (dice === 1) this.harness.removeTopic('clicks')
    else if (dice === 2) this.harness.setTopics(topic('clicks', 3 + this.random.below(3)))
    else this.harness.setTopics(topic('views', 1 + this.random.below(3), this.topicChanges))
  }

  private check(): void {
    const group = this.harness.state.groups.get(groupId)
    if (group?.type !== 'consumer') return
    checkGroup(group)
    assert.ok(group.groupEpoch >= this.epoch, 'the group epoch decreased')
    this.epoch = group.groupEpoch
    this.checkOwners()
  }

  /** Checks that no two members consume, or may commit for, the same partition (G-1, G-5). */
  private checkOwners(): void {
    const users = new Map<string, Consumer>()
    const committers = new Map<string, Consumer>()
    for (const consumer of this.consumers) {
      for (const key of consumer.using) {
        if (consumer.isMember) {
          assert.equal(users.get(key)?.name, undefined, `${key} is used by ${users.get(key)?.name} and ${consumer.name}`)
          users.set(key, consumer)
        }
        if (consumer.epoch === 0 || !consumer.mayCommit(key)) continue
        assert.equal(
          committers.get(key)?.name,
          undefined,
          `${key} can be committed by both ${committers.get(key)?.name} and ${consumer.name}`,
        )
        committers.set(key, consumer)
      }
    }
  }

  /** Stops all faults and runs enough heartbeat rounds for every member to reach its target. */
  stabilize(): void {
    for (let round = 0; round < 24; round++) {
      for (const consumer of this.consumers) {
        consumer.silent = false
        consumer.isPrompt = true
        consumer.heartbeat(0)
      }
      // The rounds add up to more than a session, so abandoned static members expire
      this.harness.advance(4_000)
      this.check()
    }
  }

  checkStable(): void {
    const group = this.harness.group()
    assert.equal(group.stateName, 'Stable')
    const subscribed = new Set([...this.harness.topics.values()].filter(({ name }) => group.isSubscribedTo(name)))
    const expected = [...subscribed].flatMap(({ id, partitionCount }) => Array.from({ length: partitionCount }, (_, at) => `${id} ${at}`))
    const used = this.consumers.flatMap(({ using }) => [...using])
    assert.deepEqual(used.sort(), expected.sort())
  }
}

describe('under random member actions and message loss', () => {
  test('a partition has one owner at a time, epochs never decrease, the group stabilizes, and replay reproduces it', () => {
    for (let seed = 1; seed <= 60; seed++) {
      const run = new Run(seed)
      try {
        for (let step = 0; step < 150; step++) run.step()
        run.stabilize()
        run.checkStable()
        run.harness.check()
        checkKafkaCanLoad(run.harness.log)
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error })
      }
    }
  })
})
