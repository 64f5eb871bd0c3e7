// Group members backed by the stock Java consumer, and assertions on their assignments and delivered records.
import assert from 'node:assert/strict'
import { until } from './cluster.mjs'

/**
 * Broker properties that make rebalances take tenths of a second. Kafka accepts all of them. A member that stops sending heartbeats expires
 * after three seconds.
 */
export const quickGroups = {
  'group.initial.rebalance.delay.ms': 100,
  'group.min.session.timeout.ms': 1000,
  'group.consumer.min.heartbeat.interval.ms': 100,
  'group.consumer.heartbeat.interval.ms': 200,
  'group.consumer.min.session.timeout.ms': 1000,
  'group.consumer.session.timeout.ms': 3000,
  'group.consumer.assignment.interval.ms': 100,
}

/** The matching Java consumer properties. In the `consumer` protocol the coordinator sets the heartbeat interval and session timeout. */
export const quickMember = {
  classic: { 'group.protocol': 'classic', 'session.timeout.ms': '3000', 'heartbeat.interval.ms': '200', 'metadata.max.age.ms': '500' },
  consumer: { 'group.protocol': 'consumer', 'metadata.max.age.ms': '500' },
}

/** @typedef {[partition: string, offset: number, value: string]} Delivered */
/** @typedef {import('./java.mjs').Java} Java */

let opened = 0

/** A KafkaConsumer that polls on its own thread in a Java process (Members.java). */
export class Member {
  /** @param {Java} java @param {string} name */
  constructor(java, name) {
    this.java = java
    this.name = name
    /** @type {Delivered[]} all records that poll() has returned so far */
    this.records = []
    this.closed = false
    /** @type {{ assignment: string[], events: [string, string[]][], commits: number, commitErrors: string[], memberId: string, generation: number, error: string | null, ended: boolean }} */
    this.last = { assignment: [], events: [], commits: 0, commitErrors: [], memberId: '', generation: -1, error: null, ended: false }
  }

  take({ records, ...last }) {
    this.records.push(...records)
    this.last = last
    return this.last
  }

  async state() {
    return this.take(await this.java.run('memberState', { member: this.name, from: this.records.length }))
  }

  /** Waits for a state of the member, and fails immediately if poll() threw. @param {(state: Member['last']) => boolean} when */
  waitUntil(what, when, timeoutMs = 30_000) {
    return until(
      `${this.name} ${what}; initial state ${JSON.stringify(this.last)} with ${this.records.length} records`,
      async () => {
        const state = await this.state()
        return (state.error !== null || when(state)) && state
      },
      { timeoutMs },
    ).then(
      (state) => {
        assert.equal(state.error, null)
        return state
      },
      async (error) => {
        throw new Error(`${error.message}; final state ${JSON.stringify(await this.state())} with ${this.records.length} records`, {
          cause: error,
        })
      },
    )
  }

  /** @param {string[]} partitions */
  owns(partitions) {
    return this.waitUntil(`owns ${partitions.join(', ')}`, ({ assignment }) => sameSet(assignment, partitions))
  }

  /** @param {number} count */
  has(count) {
    return this.waitUntil(`has ${count} records`, () => this.records.length >= count)
  }

  /** Waits until poll() throws, and checks the exception. @param {RegExp} what */
  async fails(what) {
    const { error } = await until(`${this.name} fails`, async () => (await this.state()).error !== null && this.last)
    assert.match(String(error), what)
  }

  /** Runs an action on the member's thread, between two polls. @param {string} what @param {object} [options] */
  act(what, options = {}) {
    return this.java.run('memberDo', { ...options, member: this.name, act: what })
  }

  /** @param {'default' | 'leave' | 'remain'} [leave] */
  async close(leave = 'default') {
    if (this.closed) return
    this.closed = true
    this.take(await this.java.run('memberClose', { member: this.name, from: this.records.length, leave }))
  }
}

/** Opens members, and closes any that are still open when their test ends. */
export class MemberFactory {
  /** @param {Java} java @param {string} bootstrap */
  constructor(java, bootstrap) {
    this.java = java
    this.bootstrap = bootstrap
  }

  /**
   * @param {{ after: (fn: () => Promise<void>) => void }} t the test context
   * @param {string} group
   * @param {object} options see Members.java
   * @param {Java} [java] the process that hosts the member, if not the shared one
   */
  async open(t, group, options, java = this.java) {
    opened += 1
    const member = new Member(java, `${group}-${opened}`)
    await java.run('memberOpen', { bootstrap: this.bootstrap, member: member.name, group, ...options })
    t.after(() => member.close('leave').catch(() => {}))
    return member
  }
}

const sameSet = (a, b) => a.length === b.length && a.every((one) => b.includes(one))

/** The names of a topic's partitions. @param {string} topic @param {number} count */
export const partitionsOf = (topic, count) => Array.from({ length: count }, (_, partition) => `${topic}-${partition}`)

/** Waits until each partition has exactly one owner and the members' assignments differ in size by at most one. */
export function waitAssigned(members, partitions) {
  return until(`${members.length} members share ${partitions.join(', ')}`, async () => {
    const owned = []
    for (const member of members) {
      const { assignment, error } = await member.state()
      assert.equal(error, null)
      owned.push(assignment)
    }
    const sizes = owned.map((it) => it.length)
    return sameSet(owned.flat(), partitions) && Math.max(...sizes) - Math.min(...sizes) <= 1 && owned
  })
}

/**
 * Waits until the members have received `count` records in total, and asserts that they have no more. @param {Member[]} members @param
 * {number} count
 */
export async function waitForRecords(members, count) {
  await until(`${members.map(({ name }) => name).join(', ')} have ${count} records`, async () => {
    for (const member of members) if (!member.closed) await member.state()
    return members.reduce((sum, { records }) => sum + records.length, 0) >= count
  })
  assert.equal(
    members.reduce((sum, { records }) => sum + records.length, 0),
    count,
  )
}

/** Asserts that the members together received each of the first `count` records of each partition exactly once. */
export function assertExactly(members, partitions, count) {
  const seen = new Map(partitions.map((name) => [name, []]))
  for (const { records } of members) for (const [partition, offset, value] of records) seen.get(partition)?.push([offset, value])
  for (const [name, records] of seen) {
    records.sort(([a], [b]) => a - b)
    const expected = Array.from({ length: count }, (_, i) => [i, `${name}:${i}`])
    assert.deepEqual(records, expected, name)
  }
}

/** Asserts that each member received each partition's offsets in increasing order. @param {Member[]} members */
export function assertInOrder(...members) {
  for (const { name, records } of members) {
    const next = new Map()
    for (const [partition, offset] of records) {
      const expected = next.get(partition)
      if (expected !== undefined) assert.ok(offset >= expected, `${name}: ${partition} offset ${offset} after ${expected - 1}`)
      next.set(partition, offset + 1)
    }
  }
}

/** Produces `count` records to each partition, numbered from `from`: `topic-0:0`, `topic-0:1`, … @param {Java} java */
export async function fill(java, bootstrap, topic, partitions, count, from = 0) {
  const records = Array.from({ length: count }, (_, i) =>
    Array.from({ length: partitions }, (__, partition) => ({ partition, value: `${topic}-${partition}:${from + i}` })),
  ).flat()
  await java.run('produce', { bootstrap, topic, records })
}
