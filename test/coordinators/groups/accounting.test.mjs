// @tier integration, full
// @always lost records
// @seconds 50
// A producer runs while members consume and commit. Other members join, leave, are killed and are paused beyond their session, and the
// coordinator is killed. Every record must be delivered at least once and in order, no partition may have two owners at once, and no
// committed offset may be lost or move back. Covers both protocols; each member is an unmodified Java consumer in its own process.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { after, before, describe, test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'
import { WorkloadHistory } from './workload-history.mjs'
import { coordinatorOf, readOffsets } from '../../rig/raw-groups.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { fastBrokerProperties, MemberProcess, nowMicros, protocols, untilHistory } from './workload.mjs'

const partitions = [0, 1, 2, 3, 4, 5]
const intervalMs = runsAllVariants ? 10 : 100
const commitEveryMs = runsAllVariants ? 20 : 100
const sessionMs = 3000
const watchEveryMs = runsAllVariants ? 100 : 200
/** Further members, which join a stable group and stay to the end. Each costs a JVM. */
const others = runsAllVariants ? ['dora', 'emil'] : []
/** After a fault, partitions must be reassigned within the session, one rebalance and a margin (G-6). */
const settleTimeoutMs = 25_000

/** One run of the workload with one protocol. */
class Workload {
  /** @param {Awaited<ReturnType<typeof startCluster>>} cluster @param {Java} java @param {'classic' | 'consumer'} protocol */
  constructor(cluster, java, protocol) {
    this.cluster = cluster
    this.java = java
    this.protocol = protocol
    this.topic = `accounted-${protocol}`
    this.group = `accounting-${protocol}`
    this.history = new WorkloadHistory()
    /** @type {Map<string, MemberProcess>} */
    this.processes = new Map()
    this.watching = Promise.resolve()
    this.stopped = false
  }

  async start() {
    const { bootstrap } = this.cluster
    await this.java.run('createTopic', { bootstrap, topic: this.topic, partitions: partitions.length })
    await this.cluster.waitInSync(this.topic)
    await this.java.run('loadStart', { bootstrap, topic: this.topic, partitions, intervalMs, props: {} })
  }

  /** @param {...string} names */
  async join(...names) {
    for (const name of names) {
      const process = new MemberProcess(this.history)
      this.processes.set(name, process)
      process.open(name, {
        group: this.group,
        bootstrap: this.cluster.bootstrap,
        topic: this.topic,
        props: protocols[this.protocol],
        commitEveryMs,
      })
    }
    await Promise.all(names.map((name) => this.process(name).begun()))
  }

  /** @param {string} name */
  process(name) {
    const found = this.processes.get(name)
    if (found === undefined) throw new Error(`no member ${name}`)
    return found
  }

  /**
   * Waits until these members share all partitions, and each has committed all of its own. No member is then fetching committed offsets. A
   * Java member of the consumer protocol that is paused and fenced during that fetch throws UnknownMemberIdException from poll(), as it
   * does with Kafka.
   * @param {string} step the preceding event @param {...string} names
   */
  async shared(step, ...names) {
    const began = nowMicros()
    const isShared = () => {
      const holding = this.history.currentOwners(this.group)
      const all = [...holding.values()].flat()
      if (all.length !== partitions.length || new Set(all).size !== all.length) return false
      if ([...holding.keys()].some((name) => !names.includes(name)) || holding.size !== names.length) return false
      return names.every((name) => this.history.hasCommittedAllSince(name, began))
    }
    await untilHistory(
      this.history,
      `${names.join(', ')} share the partitions of ${this.topic} and commit, after ${step}`,
      isShared,
      settleTimeoutMs,
    )
  }

  /** Polls the committed offsets concurrently with the members. */
  watch() {
    this.history.open('watch', this.group)
    this.watching = (async () => {
      while (!this.stopped) {
        await readOffsets(this.cluster, this.group, this.topic, partitions).then(
          (read) => this.history.take({ event: 'read', member: 'watch', ...read }),
          () => {},
        )
        await sleep(watchEveryMs)
      }
    })()
  }

  /**
   * Stops the producer and waits until all records are consumed and committed. @returns {Promise<Record<number, number>>} records by
   * partition
   */
  async drain() {
    const { sent, acknowledged, errors } = await this.java.run('loadStop')
    assert.deepEqual(errors, {})
    assert.equal(acknowledged, sent)
    const produced = Object.fromEntries(partitions.map((partition) => [partition, sent / partitions.length]))
    await untilHistory(
      this.history,
      'all records are consumed and committed',
      () => partitions.every((partition) => this.history.highestCommitted(this.group, partition) === produced[partition]),
      settleTimeoutMs,
    )
    return produced
  }

  async stop() {
    this.stopped = true
    await this.watching
    await Promise.all([...this.processes.values()].map((process) => process.end()))
  }
}

describe('a consume-and-commit workload under faults', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  before(async () => {
    cluster = await startCluster({
      properties: { ...fastBrokerProperties, 'group.consumer.assignment.interval.ms': 100, 'offsets.topic.num.partitions': 5 },
    })
    java = new Java()
  })
  after(async () => {
    await java?.stop()
    await cluster?.stop()
  })

  for (const protocol of ['classic', 'consumer']) {
    test(`members of the ${protocol} protocol join, leave, are killed and are paused`, async (t) => {
      const load = new Workload(cluster, java, protocol)
      try {
        await load.start()
        load.watch()
        await load.join('anna', 'bert')
        await load.shared('the first join', 'anna', 'bert')
        await load.join(...others)
        await load.shared('the other joins', 'anna', 'bert', ...others)
        await load.process('bert').kill()
        await load.join('carl')
        await load.shared('bert was killed and carl joined', 'anna', 'carl', ...others)
        load.process('carl').pause()
        await load.shared('carl was paused', 'anna', ...others)
        if (runsAllVariants) await sleep(sessionMs)
        load.process('carl').resume()
        await load.shared('carl was resumed', 'anna', 'carl', ...others)
        const coordinator = await coordinatorOf(cluster, load.group)
        cluster.signal(coordinator, 'SIGKILL')
        await coordinator.waitDown()
        await load.shared('the coordinator was killed', 'anna', 'carl', ...others)
        await coordinator.restart()
        await load.shared('the coordinator restarted', 'anna', 'carl', ...others)
        await load.process('anna').close()
        await load.shared('anna left', 'carl', ...others)
        const produced = await load.drain()
        for (const name of ['carl', ...others]) await load.process(name).close()
        const read = await readOffsets(cluster, load.group, load.topic, partitions)
        load.history.take({ event: 'read', member: 'watch', ...read })
        t.diagnostic(
          `${load.history.deliveries.reduce((sum, { first, last }) => sum + last - first + 1, 0)} deliveries of ${Object.values(produced).reduce((a, b) => a + b)} records (${load.history.repeated(load.group)} duplicates), ${load.history.acknowledged(load.group).length} commits acknowledged`,
        )
        assert.deepEqual(load.history.missing(load.group, produced), [])
        assert.deepEqual(load.history.violations(load.group, partitions), [])
        assert.deepEqual(read.offsets, produced)
      } catch (error) {
        t.diagnostic(JSON.stringify(load.history.assignmentEvents.slice(-30)))
        t.diagnostic([...load.processes].map(([name, { stderr }]) => `${name}: ${stderr.slice(-800)}`).join('\n'))
        throw error
      } finally {
        await load.stop()
      }
    })
  }
})
