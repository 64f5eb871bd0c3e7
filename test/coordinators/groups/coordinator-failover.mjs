// Kills or pauses a coordinator while the members of its groups commit continuously.
//
// Six groups share one partition of __consumer_offsets, so the faulted broker coordinates them all. Four have verifying clients:
//   java classic, java consumer   Two unmodified Java consumers per protocol, with mostly default settings (45 s sessions). They poll and
//                                 then call commitSync, at most every 20 ms.
//   raw classic, raw consumer     One raw protocol client per protocol. It sends one OffsetCommit at a time, at most every 10 ms, and times
//                                 out after `rawTimeoutMs`. 20 ms after an error or a closed connection, it asks another broker (never the
//                                 faulted one) for the coordinator. It shows the broker's share of the outage, without client backoff.
// The other two groups advance their generation or epoch once before and once after each fault.
//
// The measurement, for a signal at time S: find each member's longest interval without an acknowledged commit between S and the node's
// return. The figure is the time from S to the end of that interval, for the group's worst member. Responses that were in flight when the
// coordinator died do not end the interval. A broker under SIGSTOP neither responds nor closes connections, so those figures include the
// client's request timeout (1,000 ms for Java, 250 ms for raw clients). They include it twice if the client then asks the paused broker for
// the coordinator.
import { setTimeout as sleep } from 'node:timers/promises'
import { startCluster, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import {
  ClassicMember,
  ConsumerMember,
  coordinatorOf,
  errorName,
  groupWithSameCoordinator,
  offsetsPartition,
  readOffsets,
} from '../../rig/raw-groups.mjs'
import { WorkloadHistory } from './workload-history.mjs'
import { MemberProcess, nowMicros, untilHistory } from './workload.mjs'

export const requestTimeoutMs = 1000
export const rawTimeoutMs = 250
const intervalMs = 20
const quietMs = 500
const resumeTimeoutMs = 60_000
/** A join waits for the initial rebalance delay. */
const joinTimeoutMs = 2000
const rawEveryMs = 10
const rawRetryMs = 20
const rawBeatEveryMs = 1000
const partitions = [0, 1, 2, 3]
const topic = 'load'

/** @typedef {{ begin: number, end: number }} Span */

/**
 * The longest interval between `from` and `to` that contains none of `times`.
 * @param {number[]} times ascending @param {number} from @param {number} to @returns {Span}
 */
export function longestGap(times, from, to) {
  const within = [from, ...times.filter((time) => time > from && time < to), to]
  let longest = { begin: from, end: from }
  for (let i = 1; i < within.length; i += 1) {
    if (within[i] - within[i - 1] > longest.end - longest.begin) longest = { begin: within[i - 1], end: within[i] }
  }
  return longest
}

/** A raw protocol client that commits in a loop and reports the same events as a Java member. */
class RawVerifier {
  /** @param {WorkloadHistory} history @param {string} name @param {ClassicMember | ConsumerMember} member */
  constructor(history, name, member) {
    this.history = history
    this.name = name
    this.member = member
    this.stopping = false
    this.id = 0
    this.lastBeat = 0
    /** @type {string[]} */
    this.refused = []
    history.open(name, member.group)
    this.done = Promise.resolve()
  }

  async start() {
    if (this.member instanceof ClassicMember) await retry(() => this.enter())
    else
      await until(
        `${this.name} has joined`,
        async () => (await beatAll(this.member)) && this.member.ownedNames.length === partitions.length,
      )
    this.done = this.run()
  }

  /** Joins with a longer request timeout. */
  async enter() {
    const { link } = this.member
    link.requestTimeoutMs = joinTimeoutMs
    await this.member.enter()
    link.requestTimeoutMs = rawTimeoutMs
  }

  get generation() {
    return this.member instanceof ClassicMember ? this.member.generation : this.member.epoch
  }

  async run() {
    while (!this.stopping) {
      const began = performance.now()
      try {
        if (began - this.lastBeat > rawBeatEveryMs) {
          this.lastBeat = began
          this.checkError(await this.member.beat())
        }
        await this.commit()
        await sleep(Math.max(0, rawEveryMs - (performance.now() - began)))
      } catch {
        await sleep(rawRetryMs)
      }
    }
  }

  async commit() {
    const id = (this.id += 1)
    const offsets = Object.fromEntries(partitions.map((partition) => [partition, id]))
    this.report('commit', { id, offsets, generation: this.generation, memberId: this.member.memberId })
    const error = await this.member.commit(topic, offsets)
    this.report('committed', { id, generation: this.generation, once: true, ...(error === 0 ? {} : { error: errorName(error) }) })
    this.checkError(error)
    if (error !== 0) {
      this.member.link.drop()
      await sleep(rawRetryMs)
    }
  }

  /** Records errors that a coordinator failover must never cause. @param {number} error */
  checkError(error) {
    const name = errorName(error)
    if (
      [
        'UNKNOWN_MEMBER_ID',
        'ILLEGAL_GENERATION',
        'FENCED_MEMBER_EPOCH',
        'STALE_MEMBER_EPOCH',
        'REBALANCE_IN_PROGRESS',
        'GROUP_ID_NOT_FOUND',
      ].includes(name)
    )
      this.refused.push(name)
  }

  /** @param {string} event @param {object} rest */
  report(event, rest) {
    this.history.take({ event, member: this.name, at: nowMicros(), ...rest })
  }

  async stop() {
    this.stopping = true
    await this.done
    this.member.close()
  }
}

/** @param {ClassicMember | ConsumerMember} member */
async function beatAll(member) {
  const error = await member.beat()
  if (error !== 0) throw new Error(errorName(error))
  return true
}

/**
 * @typedef {{ signal: string, victim: number, wasController: boolean, gapsMs: Record<string, number>, moved: number }} Round
 * `gapsMs` is keyed by kind of client.
 */

export class CoordinatedGroups {
  /** @param {Awaited<ReturnType<typeof startCluster>>} cluster */
  constructor(cluster) {
    this.cluster = cluster
    this.history = new WorkloadHistory()
    this.java = new Java()
    this.members = new MemberProcess(this.history)
    const first = 'failover-java-classic'
    /** Group id by kind of client. */
    this.groups = {
      'java classic': first,
      'java consumer': groupWithSameCoordinator('failover-java-consumer', first),
      'raw classic': groupWithSameCoordinator('failover-raw-classic', first),
      'raw consumer': groupWithSameCoordinator('failover-raw-consumer', first),
    }
    const options = {
      requestTimeoutMs: rawTimeoutMs,
      sessionTimeoutMs: 45_000,
      topics: [topic],
      partitionsOf: { [topic]: partitions.length },
    }
    const joinOptions = { ...options, requestTimeoutMs: joinTimeoutMs }
    this.raws = [
      new RawVerifier(this.history, 'raw-classic', new ClassicMember(cluster, this.groups['raw classic'], options)),
      new RawVerifier(
        this.history,
        'raw-consumer',
        new ConsumerMember(cluster, this.groups['raw consumer'], { ...options, memberId: 'raw-consumer' }),
      ),
    ]
    this.generations = new ClassicMember(cluster, groupWithSameCoordinator('failover-turning', first), joinOptions)
    this.epochs = new ConsumerMember(cluster, groupWithSameCoordinator('failover-epochs', first), { ...joinOptions, memberId: 'epochs' })
    this.advances = 0
    /** @type {string[]} */
    this.problems = []
  }

  /** @param {Record<string, string | number>} [properties] of the brokers */
  static async start(properties = {}) {
    const cluster = await startCluster({
      properties: { 'group.initial.rebalance.delay.ms': 200, 'odradek.broker.stall.exclusion.max.ms': 0, ...properties },
    })
    const it = new CoordinatedGroups(cluster)
    try {
      await it.begin()
      return it
    } catch (error) {
      await it.stop()
      throw error
    }
  }

  async begin() {
    const { bootstrap } = this.cluster
    await this.java.run('createTopic', { bootstrap, topic, partitions: partitions.length })
    await this.cluster.waitInSync(topic)
    await this.java.run('loadStart', {
      bootstrap,
      topic,
      partitions,
      intervalMs,
      props: { 'request.timeout.ms': String(requestTimeoutMs) },
    })
    for (const kind of /** @type {const} */ (['classic', 'consumer'])) {
      const props = { 'group.protocol': kind, 'request.timeout.ms': String(requestTimeoutMs), 'default.api.timeout.ms': '30000' }
      for (const name of [`${kind}-1`, `${kind}-2`])
        this.members.open(name, { group: this.groups[`java ${kind}`], bootstrap, topic, props, commitEveryMs: 20 })
    }
    for (const raw of this.raws) await raw.start()
    await this.advanceEpochs()
    await untilHistory(this.history, 'the Java members share the partitions', () => this.isBalanced(), resumeTimeoutMs)
    await this.cluster.waitInSync('__consumer_offsets')
    await this.resumed(nowMicros())
    await sleep(quietMs)
  }

  isBalanced() {
    return ['java classic', 'java consumer'].every((kind) => {
      const holding = [...this.history.currentOwners(this.groups[kind]).values()].filter((it) => it.length > 0)
      return holding.length === 2 && holding.flat().length === partitions.length
    })
  }

  /** Advances one group's generation and another group's epoch, and checks that both increase. */
  async advanceEpochs() {
    this.advances += 1
    const before = { generation: this.generations.generation, epoch: this.epochs.epoch }
    await retry(() => this.generations.enter())
    if (this.advances > 1) this.epochs.subscribe(this.advances % 2 === 0 ? [topic, 'no-such-topic'] : [topic])
    // The new epoch may take a second, because of group.consumer.assignment.interval.ms
    await retry(async () => {
      await beatAll(this.epochs)
      if (this.epochs.epoch < before.epoch) this.problems.push(`the epoch decreased from ${before.epoch} to ${this.epochs.epoch}`)
      if (this.epochs.epoch === before.epoch) throw new Error(`still in epoch ${before.epoch}`)
    })
    if (this.generations.generation <= before.generation)
      this.problems.push(`generation ${before.generation} was followed by ${this.generations.generation}`)
  }

  /** The member names for a kind of client. @param {string} kind */
  names(kind) {
    return [...this.history.members].filter(([, { group }]) => group === this.groups[kind]).map(([name]) => name)
  }

  /** Each member's acknowledgement times. @param {string} kind @returns {Map<string, number[]>} */
  acks(kind) {
    /** @type {Map<string, number[]>} */
    const found = new Map(this.names(kind).map((name) => [name, []]))
    for (const { member, end } of this.history.acknowledged(this.groups[kind])) found.get(member)?.push(end)
    return found
  }

  /** Waits until every member has an acknowledged commit that it sent after `micros`. @param {number} micros */
  async resumed(micros) {
    const names = Object.keys(this.groups).flatMap((kind) => this.names(kind))
    const haveCommitted = () => names.every((name) => this.history.hasCommittedSince(name, micros))
    await untilHistory(this.history, 'all members commit again', haveCommitted, resumeTimeoutMs)
  }

  /**
   * One round: signals the coordinator, waits until every member commits again, brings the node back and waits until it is in the ISR.
   * @param {'SIGKILL' | 'SIGSTOP' | 'SIGTERM'} signal
   * @param {'controller' | 'other' | 'any'} [role] whether the coordinator should also be the active controller
   * @returns {Promise<Round>}
   */
  async round(signal, role = 'any') {
    if (role !== 'any') await this.placeCoordinator(role)
    await this.advanceEpochs()
    const node = await coordinatorOf(this.cluster, this.groups['java classic'])
    const wasController = (await this.cluster.activeController()).id === node.id
    const eventsBefore = this.history.assignmentEvents.length
    const begin = nowMicros()
    this.cluster.signal(node, signal)
    if (signal === 'SIGTERM') await node.waitDown()
    await until(
      'another broker is the coordinator',
      async () => (await coordinatorOf(this.cluster, this.groups['java classic'])).id !== node.id,
      {
        everyMs: 50,
      },
    )
    await this.resumed(nowMicros())
    await this.advanceEpochs()
    await sleep(quietMs)
    const middle = nowMicros()
    const gapsMs = Object.fromEntries(Object.keys(this.groups).map((kind) => [kind, this.gap(kind, begin, middle)]))
    if (signal === 'SIGSTOP') this.cluster.signal(node, 'SIGCONT')
    else {
      await node.waitDown()
      await node.restart()
    }
    await this.cluster.waitInSync(topic, '__consumer_offsets')
    await sleep(quietMs)
    const moved = this.history.assignmentEvents.slice(eventsBefore).filter((it) => it.partitions.length > 0).length
    return { signal, victim: node.id, wasController, gapsMs, moved }
  }

  /**
   * Moves the coordinator to the active controller or away from it, by reordering the replicas and electing the preferred leader.
   * @param {'controller' | 'other'} role
   */
  async placeCoordinator(role) {
    const { cluster } = this
    const name = '__consumer_offsets'
    const number = offsetsPartition(this.groups['java classic'], (await cluster.partitions(name)).length)
    await until(
      `the coordinator is ${role === 'controller' ? 'the active controller' : 'not the active controller'}`,
      async () => {
        const controller = (await cluster.activeController()).id
        const { leader, replicas } = (await cluster.partitions(name))[number]
        if ((leader === controller) === (role === 'controller')) return true
        const order = replicas.toSorted(
          (a, b) => Number((b === controller) === (role === 'controller')) - Number((a === controller) === (role === 'controller')),
        )
        await cluster.ask('alterPartitionReassignments', 1, {
          timeoutMs: 10_000,
          topics: [{ name, partitions: [{ partitionIndex: number, replicas: order }] }],
        })
        await cluster.ask('electLeaders', 2, {
          electionType: 0,
          topicPartitions: [{ topic: name, partitions: [number] }],
          timeoutMs: 10_000,
        })
        return false
      },
      { everyMs: 200 },
    )
    await this.resumed(nowMicros())
    await sleep(quietMs)
  }

  /** @param {string} kind @param {number} begin @param {number} end @returns {number} ms */
  gap(kind, begin, end) {
    return Math.max(...[...this.acks(kind).values()].map((times) => longestGap(times, begin, end).end - begin)) / 1000
  }

  /** Stops the workload and describes all violations. @returns {Promise<string[]>} */
  async verify() {
    for (const raw of this.raws) await raw.stop()
    await this.members.close()
    for (const group of Object.values(this.groups)) {
      const read = await readOffsets(this.cluster, group, topic, partitions)
      const [member] = [...this.history.members].find(([, it]) => it.group === group) ?? ['']
      this.history.take({ event: 'read', member, ...read })
    }
    const { errors } = await this.java.run('loadStop')
    return [
      ...this.problems,
      ...Object.entries(errors).map(([error, count]) => `${count} × ${error}`),
      ...this.raws.flatMap(({ name, refused }) => refused.map((error) => `${name} got ${error}`)),
      ...new Set(Object.values(this.groups).flatMap((group) => this.history.violations(group, partitions).map((it) => `${group}: ${it}`))),
    ]
  }

  async stop() {
    for (const raw of this.raws) await raw.stop()
    this.generations.close()
    this.epochs.close()
    await this.members.end()
    await this.java.stop()
    await this.cluster.stop()
  }
}

/** Retries `what` until the coordinator is reachable. @param {() => Promise<unknown>} what */
async function retry(what) {
  await until('the coordinator responds', async () => (await what(), true), { timeoutMs: resumeTimeoutMs, everyMs: rawRetryMs })
}
