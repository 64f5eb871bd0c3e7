import type { GroupReply } from '../../coordinators/groups/commands.ts'
import { GroupStateMachine } from '../../coordinators/groups/group-state-machine.ts'
import { checkRule, Violation } from '../violation.ts'
import type { Request, Response } from './clients/link.ts'
import type { Member } from './clients/member.ts'
import type { SimulatedCoordinator } from './coordinator.ts'
import type { GroupOptions } from './options.ts'
import { compacted, decodeBatch, type ReplicatedLog, type StoredBatch } from './replicated-log.ts'
import { type PartitionKey, partitionKey } from './shadow.ts'
import { checkDisjoint, classicView, commandOf, consumerView, type Described, type GroupView, responseOf } from './views.ts'
import { checkKafkaCanLoad } from './kafka-loading.ts'
import type { World } from './world.ts'

/** A coordinator responds within this time when there are no faults. */
const responseTimeoutMs = 2_000

/** Sends read-only requests to a coordinator, or to a state machine that has only replayed a log. */
interface Queryable {
  ask<K extends Described>(api: K, request: Request<K>): Response<K>
}

/** Checks the final state, after the faults have stopped. */
export class FinalChecker {
  private readonly world: World

  constructor(world: World) {
    this.world = world
  }

  /** G-6, G-5: every group is stable, its members are the running clients, and every partition has exactly one owner. */
  checkStable(): void {
    for (const group of this.world.options.groups) if (group.kind !== 'simple') this.checkGroupStable(group)
  }

  private checkGroupStable({ groupId }: GroupOptions): void {
    const log = this.world.logOf(groupId)
    const view = this.viewOf(this.coordinatorOf(log), log, groupId)
    const running = this.world.members.filter((member) => member.groupId === groupId && member.isActive)
    const describeGroup = (): string =>
      `${groupId} is ${view.state}: ${[...view.assigned].map(([id, keys]) => `${id} [${[...keys].join(' ')}]`).join(', ')}; running: ${running.map((member) => member.describe()).join('; ')}`
    if (running.length === 0) return checkRule(view.state === 'Empty' || view.state === 'Dead', 'G-6', describeGroup)
    checkRule(view.state === 'Stable', 'G-6', describeGroup)
    checkRule(view.assigned.size === running.length && running.every(({ memberId }) => view.assigned.has(memberId)), 'G-6', describeGroup)
    const expected = this.partitionsOf(running)
    const all = [...view.assigned.values()].flatMap((keys) => [...keys])
    checkDisjoint(groupId, view)
    const isComplete = all.length === expected.size && all.every((key) => expected.has(key))
    checkRule(isComplete, 'G-5', () => `${describeGroup()}; expected: ${[...expected].join(' ')}`)
    for (const member of running) {
      const own = member.ownedByName()
      const assigned = view.assigned.get(member.memberId)
      checkRule(own.size === assigned?.size && [...own].every((key) => assigned.has(key)), 'G-6', describeGroup)
    }
  }

  /** G-7: each group's generation or epoch, which restarts of static members must not change. */
  epochs(): ReadonlyMap<string, number> {
    const epochs = new Map<string, number>()
    for (const { groupId } of this.world.options.groups) {
      const { shadow } = this.world.logOf(groupId).copy
      const epoch = shadow.consumer.get(groupId)?.epoch ?? shadow.classic.get(groupId)?.generation
      if (epoch !== undefined) epochs.set(groupId, epoch)
    }
    return epochs
  }

  checkEpochsUnchanged(before: ReadonlyMap<string, number>): void {
    for (const [groupId, epoch] of this.epochs())
      checkRule(
        before.get(groupId) === epoch,
        'G-7',
        () => `the epoch of ${groupId} changed from ${before.get(groupId)} to ${epoch}, although only static members restarted`,
      )
  }

  private partitionsOf(members: readonly Member[]): ReadonlySet<PartitionKey> {
    const keys = new Set<PartitionKey>()
    for (const name of new Set(members.flatMap(({ topics }) => topics))) {
      const count = this.world.topics.current.get(name)?.partitionCount ?? 0
      for (let partition = 0; partition < count; partition += 1) keys.add(partitionKey(name, partition))
    }
    return keys
  }

  coordinatorOf(log: ReplicatedLog): Queryable {
    for (const broker of this.world.brokers) {
      const coordinator = broker.coordinators[log.partition]
      if (coordinator?.isActive === true && coordinator.copy === log.copy)
        return { ask: (api, request) => this.askCoordinator(coordinator, api, request) }
    }
    throw new Violation('G-6', `partition ${log.partition} has no active coordinator`)
  }

  private askCoordinator<K extends Described>(coordinator: SimulatedCoordinator, api: K, request: Request<K>): Response<K> {
    let reply: GroupReply | null = null
    coordinator.submit(commandOf(api, request), (served) => (reply = served.reply))
    const { scheduler } = this.world
    for (const end = scheduler.now + responseTimeoutMs; reply === null && scheduler.now < end;)
      scheduler.runUntil(scheduler.now + 10, () => {})
    if (reply === null) throw new Violation('G-6', `${api} got no response`)
    return responseOf(api, reply)
  }

  private viewOf(target: Queryable, log: ReplicatedLog, groupId: string): GroupView {
    return log.copy.shadow.consumer.has(groupId)
      ? consumerView(target.ask('consumerGroupDescribe', { groupIds: [groupId], includeAuthorizedOperations: false }))
      : classicView(target.ask('describeGroups', { groups: [groupId], includeAuthorizedOperations: false }))
  }

  /** Checks that replaying the log, compacted or not, reproduces the coordinator's state. */
  checkReplay(): void {
    for (const log of this.world.logs) {
      const active = this.describe(this.coordinatorOf(log), log)
      const { batches } = log.copy
      checkKafkaCanLoad(batches.flatMap((batch) => decodeBatch(batch)))
      for (const [what, replayedBatches] of [
        ['the log', batches],
        ['the compacted log', compacted(batches, false)],
        ['the compacted log without tombstones', compacted(batches, true)],
      ] as const) {
        const fresh = this.describe(this.replayed(replayedBatches), log)
        checkRule(
          fresh === active,
          'replay',
          () =>
            `replaying ${what} of partition ${log.partition} does not reproduce its coordinator's state:\n${firstDifference(fresh, active)}`,
        )
      }
    }
  }

  private replayed(batches: readonly StoredBatch[]): Queryable {
    const [broker] = this.world.brokers
    if (broker === undefined) throw new RangeError('no broker')
    const stateMachine = new GroupStateMachine(broker.groupsDeps)
    for (const batch of batches) for (const record of decodeBatch(batch)) stateMachine.replay(record)
    return {
      ask: (api, request) => {
        const { replies, records } = stateMachine.decide(broker.mono(), 1, commandOf(api, request))
        const [first] = replies
        checkRule(
          first !== undefined && records.length === 0,
          'replay',
          () => `${api} on a freshly replayed state machine wrote records or got no response`,
        )
        return responseOf(api, first.reply)
      },
    }
  }

  /** Describes the groups as text. Omits groups without records and offsets, which exist only in the coordinator's memory. */
  private describe(target: Queryable, log: ReplicatedLog): string {
    const groups = this.world.options.groups.map(({ groupId }) => groupId).filter((groupId) => this.world.logOf(groupId) === log)
    const listed = target.ask('listGroups', { statesFilter: [], typesFilter: [] }).groups
    const lines: unknown[] = []
    for (const groupId of groups) {
      const offsets = target.ask('offsetFetch', { groups: [{ groupId, topics: null }], requireStable: false }).groups[0]?.topics ?? []
      const { shadow } = log.copy
      if (offsets.length === 0 && !shadow.classic.has(groupId) && !shadow.consumer.has(groupId)) continue
      const classic = target.ask('describeGroups', { groups: [groupId], includeAuthorizedOperations: false }).groups
      const consumer = target.ask('consumerGroupDescribe', { groupIds: [groupId], includeAuthorizedOperations: false }).groups
      lines.push(
        listed.find((group) => group.groupId === groupId) ?? null,
        classic.map((group) => ({ ...group, members: group.members.toSorted(byMember) })),
        consumer.map((group) => ({ ...group, members: group.members.toSorted(byMember) })),
        offsets.toSorted(byName).map((topic) => ({ ...topic, partitions: topic.partitions.toSorted(byIndex) })),
      )
    }
    return lines.map((line) => JSON.stringify(line)).join('\n')
  }
}

const byMember = (a: { readonly memberId: string }, b: { readonly memberId: string }): number => (a.memberId < b.memberId ? -1 : 1)
const byName = (a: { readonly name: string }, b: { readonly name: string }): number => (a.name < b.name ? -1 : 1)
const byIndex = (a: { readonly partitionIndex: number }, b: { readonly partitionIndex: number }): number =>
  a.partitionIndex - b.partitionIndex

function firstDifference(one: string, other: string): string {
  const [ones, others] = [one.split('\n'), other.split('\n')]
  const at = ones.findIndex((line, index) => line !== others[index])
  return `${ones[at] ?? 'nothing'}\n${others[at] ?? 'nothing'}`
}
