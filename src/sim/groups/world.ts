import { assert } from '../../base/assert.ts'
import type { Millis, Offset } from '../../base/units.ts'
import type { GroupCommand, GroupReply } from '../../coordinators/groups/commands.ts'
import { GroupStateMachine } from '../../coordinators/groups/group-state-machine.ts'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { checkRule } from '../violation.ts'
import { SimulatedBroker } from './broker.ts'
import type { BugSwitches, HostedGroups } from './bug-switches.ts'
import { Channel } from './channel.ts'
import { ClassicClient } from './clients/classic-client.ts'
import { ConsumerClient } from './clients/consumer-client.ts'
import { Link } from './clients/link.ts'
import type { Member, MemberDeps } from './clients/member.ts'
import { SimpleClient } from './clients/simple-client.ts'
import type { CoordinatorBroker, CoordinatorDeps, SimulatedCoordinator } from './coordinator.ts'
import { LogChecker } from './log-checker.ts'
import { OffsetHistory, type PendingOp } from './offset-history.ts'
import type { GroupOptions, GroupsOptions } from './options.ts'
import { Ownership } from './ownership.ts'
import { type LogCopy, ReplicatedLog, type StoredBatch } from './replicated-log.ts'
import { Actor, Scheduler } from './scheduler.ts'
import { type PartitionKey, partitionKey } from './shadow.ts'
import { SimulatedTopics } from './topics.ts'
import { checkDisjoint, classicView, commandOf, consumerView, responseOf } from './views.ts'

const stallMinMs: Millis = 500
const stallMaxMs: Millis = 6_000
/** Limit on a coordinator's pending commands and responses while its whole log is committed. Groups are small, so more indicates a leak. */
const waitingMax = 100

interface PendingDeletion {
  readonly partition: number
  readonly end: number
  readonly op: PendingOp
}

/** The simulated cluster: brokers, logs, topics and members under one scheduler. `Faults` injects the failures. */
export class World implements CoordinatorDeps, MemberDeps {
  readonly options: GroupsOptions
  readonly bugs: BugSwitches
  readonly scheduler: Scheduler
  readonly channel: Channel
  readonly topics: SimulatedTopics
  readonly brokers: readonly SimulatedBroker[]
  readonly logs: readonly ReplicatedLog[]
  readonly members: Member[] = []
  readonly ownership = new Ownership()
  readonly history = new OffsetHistory()
  readonly checker: LogChecker
  readonly assignedFrom = new Map<string, string>()
  readonly counts = new Map<string, number>()
  isQuiet = false
  private deletions: PendingDeletion[] = []
  private offsetsGiven = 0

  constructor(seed: number, options: GroupsOptions, bugs: BugSwitches) {
    this.options = options
    this.bugs = bugs
    this.scheduler = new Scheduler(seed)
    const { random } = this.scheduler
    this.channel = new Channel(this.scheduler, options)
    this.topics = new SimulatedTopics(random)
    this.checker = new LogChecker(options, this.ownership)
    this.brokers = Array.from({ length: options.brokers }, (_, at) => new SimulatedBroker(at + 1, options, this))
    this.logs = Array.from({ length: options.partitions }, (_, partition) => {
      const log = new ReplicatedLog(partition, random.between(1, options.brokers), random, options.compaction)
      return log
    })
    for (let at = 0; at < options.topics; at += 1) this.topics.create(`t${at}`, random.between(1, options.topicPartitionsMax))
    for (const broker of this.brokers) broker.learnTopics(this.topics.version, this.topics.current)
    for (const log of this.logs) this.announce(log)
    options.groups.forEach((group, at) => this.populate(group, at % options.partitions))
  }

  get commitTimeoutMs(): Millis {
    return this.options.commitTimeoutMs
  }

  get requestTimeoutMs(): Millis {
    return this.options.requestTimeoutMs
  }

  get isFaulty(): boolean {
    return this.channel.isFaulty
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }

  nextOffset(): number {
    this.offsetsGiven += 1
    return this.offsetsGiven
  }

  // --- members ---

  partitionOf(groupId: string): number {
    return this.options.groups.findIndex((group) => group.groupId === groupId) % this.options.partitions
  }

  private populate(group: GroupOptions, partition: number): void {
    const { groupId, kind } = group
    if (kind === 'simple') {
      for (let at = 0; at < group.clients; at += 1) new SimpleClient(groupId, this.link(`${groupId}/s${at}`, partition), this).start()
      return
    }
    for (let at = 0; at < group.clients; at += 1) {
      const member = this.createMember(group, partition, at)
      this.members.push(member)
      member.link.actor.crash()
      this.scheduler.after(this.scheduler.between(0, 4000), () => {
        if (!member.link.actor.isUp) member.start()
      })
    }
    // A non-member, whose commits are rejected while the group has members
    if (this.scheduler.random.chance(0.3)) new SimpleClient(groupId, this.link(`${groupId}/s`, partition), this).start()
  }

  private createMember(group: GroupOptions, partition: number, at: number): Member {
    const { random } = this.scheduler
    const { groupId, kind } = group
    const instanceId = at < group.statics ? `${groupId}-i${at}` : null
    const all = Array.from({ length: this.options.topics }, (_, topic) => `t${topic}`)
    const some = random.chance(0.7) ? all : all.filter(() => random.chance(0.6))
    const topics = some.length === 0 ? all : some
    const isConsumer = kind === 'consumer' || (kind === 'mixed' && random.chance(0.5))
    const link = this.link(`${groupId}/${isConsumer ? 'k' : 'c'}${at}`, partition)
    if (!isConsumer) return new ClassicClient(link, { groupId, instanceId, topics }, this)
    const assignor = random.pick([null, 'uniform', 'range'])
    const regex = random.chance(0.15) ? 't.*' : null
    return new ConsumerClient(link, { groupId, instanceId, topics: regex === null ? topics : all, regex, assignor }, this)
  }

  private link(name: string, partition: number): Link {
    return new Link(new Actor(name), partition, this)
  }

  /** G-4: an epoch returned to a member must be in the current leader's log. */
  onEpochReceived(groupId: string, epoch: number): void {
    const { shadow } = this.logOf(groupId).copy
    if (this.checker.incarnationOf(groupId) > 0) return
    const known = Math.max(shadow.consumer.get(groupId)?.epoch ?? -1, shadow.classic.get(groupId)?.generation ?? -1)
    checkRule(epoch <= known, 'G-4', () => `a member of ${groupId} got epoch ${epoch}, but the log has only ${known}`)
  }

  onTaken(member: Member, added: readonly PartitionKey[]): void {
    const { groupId } = member
    const group = this.logOf(groupId).copy.shadow.consumer.get(groupId)
    const isAllowed = (memberId: string, key: PartitionKey): boolean => {
      const known = group?.members.get(memberId)
      return known?.isMember !== true || known.assigned.has(key) || known.revoking.has(key)
    }
    for (const key of added) {
      for (const other of this.ownership.others(groupId, member.memberId, key)) {
        if (this.checker.isStaleRelease(groupId, other, key)) continue
        const both = isAllowed(member.memberId, key) && isAllowed(other, key)
        checkRule(both, 'G-5', () => `${member.name} consumes ${key}, which '${other}' has not revoked`)
      }
    }
  }

  logOf(groupId: string): ReplicatedLog {
    const log = this.logs[this.partitionOf(groupId)]
    assert(log !== undefined, `no log for ${groupId}`)
    return log
  }

  // --- coordinators ---

  loadTime(): Millis {
    return this.scheduler.between(0, this.options.loadMaxMs)
  }

  createStateMachine(broker: CoordinatorBroker): HostedGroups {
    return this.bugs.wrap(new GroupStateMachine(broker.groupsDeps))
  }

  append(coordinator: SimulatedCoordinator, copy: LogCopy, records: readonly GroupLogRecord[], cause: GroupCommand | null): StoredBatch {
    const { scheduler } = this
    const log = this.logAt(coordinator.partition)
    const broker = this.brokerOf(coordinator)
    const isCurrentLeader = log.copy === copy
    if (isCurrentLeader) this.noteDeletions(log.partition, copy, records)
    this.checker.onAppend({ copy, broker, records, cause, now: scheduler.now })
    const batch = log.append(copy, records)
    scheduler.note(`append ${coordinator.partition} ${copy.epoch} ${batch.lastOffset} ${records.map(({ type }) => type).join()}`)
    this.count(isCurrentLeader ? 'batches' : 'batches of deposed leaders')
    return batch
  }

  private noteDeletions(log: number, copy: LogCopy, records: readonly GroupLogRecord[]): void {
    records.forEach((record, at) => {
      if (record.type !== 'offsetCommit' || record.value !== null) return
      const { group, topic, partition } = record.key
      const offset = copy.shadow.offsets.get(group)?.get(partitionKey(topic, partition))
      if (offset === undefined) return
      const op = this.history.deleted(group, partitionKey(offset.topicId, partition), this.scheduler.now)
      this.deletions.push({ partition: log, end: copy.endOffset + at + 1, op })
    })
  }

  logAt(partition: number): ReplicatedLog {
    const log = this.logs[partition]
    assert(log !== undefined, `no partition ${partition}`)
    return log
  }

  brokerOf({ broker }: SimulatedCoordinator): SimulatedBroker {
    const found = this.brokers.find(({ id }) => id === broker.id)
    assert(found !== undefined, `no broker ${broker.id}`)
    return found
  }

  onActive(coordinator: SimulatedCoordinator, copy: LogCopy): void {
    this.checker.onActive(copy, this.scheduler.now)
    this.scheduler.trace(
      `b${coordinator.broker.id} coordinates partition ${coordinator.partition} in epoch ${copy.epoch}, ${copy.endOffset} records`,
    )
  }

  onReplyDecided(copy: LogCopy, command: GroupCommand, reply: GroupReply): void {
    if (command.api !== 'consumerGroupHeartbeat' || reply.api !== 'consumerGroupHeartbeat') return
    const { groupId, memberId, memberEpoch } = command.request
    if (reply.response.errorCode === ErrorCode.NONE && memberEpoch >= 0)
      this.checker.onHeartbeat(copy, groupId, memberId, this.scheduler.now)
  }

  onDecided(coordinator: SimulatedCoordinator, command: GroupCommand): void {
    this.count(command.api)
    const { copy, waiting } = coordinator
    // Until the commit timeout, any number of retries can wait for a stalled log.
    if (copy !== null && copy.highWatermark < copy.endOffset) return
    checkRule(waiting <= waitingMax, 'responses', () => `${waiting} commands and responses are pending`)
  }

  replicate(coordinator: SimulatedCoordinator, copy: LogCopy): void {
    const { scheduler, options } = this
    const end = copy.endOffset
    if (end <= copy.highWatermark) return
    if (this.isFaulty && scheduler.random.chance(options.stallChance)) {
      copy.stalledUntil = Math.max(copy.stalledUntil, scheduler.now + scheduler.between(stallMinMs, stallMaxMs))
      this.count('stalls')
    }
    const delay = Math.max(scheduler.between(0.1, options.replicationMaxMs), copy.stalledUntil - scheduler.now)
    scheduler.afterFor(coordinator.broker.actor, delay, () => {
      const log = this.logAt(coordinator.partition)
      if (end <= copy.highWatermark) return
      if (log.copy !== copy) return this.commitOfDeposed(coordinator, copy, end)
      log.commit(copy, end)
      this.commitDeletions(log.partition, end)
      coordinator.onHighWatermark(copy)
    })
  }

  /** Happens only as an injected bug, because followers fetch from the new leader. */
  private commitOfDeposed(coordinator: SimulatedCoordinator, copy: LogCopy, end: Offset): void {
    if (!this.bugs.deposedLeadersCommit) return
    copy.highWatermark = end
    coordinator.onHighWatermark(copy)
  }

  private commitDeletions(partition: number, end: Offset): void {
    const isCommitted = (deletion: PendingDeletion): boolean => deletion.partition === partition && deletion.end <= end
    for (const { op } of this.deletions.filter(isCommitted)) op.op.end = this.scheduler.now
    this.deletions = this.deletions.filter((deletion) => !isCommitted(deletion))
  }

  /** After a leader change, marks the deletions that the new leader lacks as failed. */
  elected({ partition, copy }: ReplicatedLog): void {
    const isLost = (deletion: PendingDeletion): boolean => deletion.partition === partition && deletion.end > copy.endOffset
    for (const { op } of this.deletions.filter(isLost)) this.history.failed(op)
    this.deletions = this.deletions.filter((deletion) => !isLost(deletion))
  }

  /** Describes a random group on a random broker, whether or not that broker is its coordinator. */
  describeSome(): void {
    const broker = this.scheduler.random.pick(this.brokers)
    const { groupId } = this.scheduler.random.pick(this.options.groups)
    const partition = this.partitionOf(groupId)
    this.scheduler.afterFor(broker.actor, 0, () => {
      const classic = commandOf('describeGroups', { groups: [groupId], includeAuthorizedOperations: false })
      broker.submit(partition, classic, ({ reply }) => checkDisjoint(groupId, classicView(responseOf('describeGroups', reply))))
      const consumer = commandOf('consumerGroupDescribe', { groupIds: [groupId], includeAuthorizedOperations: false })
      broker.submit(partition, consumer, ({ reply }) => checkDisjoint(groupId, consumerView(responseOf('consumerGroupDescribe', reply))))
      broker.submit(partition, commandOf('listGroups', { statesFilter: [], typesFilter: [] }), () => {})
    })
  }

  // --- metadata propagation ---

  /** Sends the partition's leader to all brokers, each after its own delay. */
  announce(log: ReplicatedLog): void {
    for (const broker of this.brokers) this.sendLeader(broker, log)
  }

  sendLeader(broker: SimulatedBroker, { partition, copy }: ReplicatedLog): void {
    const { version, current } = this.topics
    this.scheduler.afterFor(broker.actor, this.metadataDelay(), () => {
      // Both come from one metadata log, so a broker that knows of its leadership also knows the topics at that time
      broker.learnTopics(version, current)
      broker.learnLeader(partition, copy.epoch, copy.leader, copy)
    })
  }

  announceTopics(): void {
    for (const broker of this.brokers) this.sendTopics(broker)
  }

  sendTopics(broker: SimulatedBroker): void {
    const { version, current } = this.topics
    this.scheduler.afterFor(broker.actor, this.metadataDelay(), () => broker.learnTopics(version, current))
  }

  private metadataDelay(): Millis {
    return this.scheduler.between(0.1, this.isFaulty ? this.options.noticeMaxMs : 5)
  }

  restart(broker: SimulatedBroker): void {
    broker.actor.restart()
    for (const log of this.logs) this.sendLeader(broker, log)
    this.sendTopics(broker)
  }
}
