// Runs a sequence of requests (from sequences/*.mjs) against a single-node cluster and returns the normalized responses. Generated ids are
// replaced with the names under which the sequence saved them, lists are sorted, and hosts and ports are dropped.
//
// A step is one of:
//   { call, version, body }   A request and its response. Optional keys:
//       on: 'b'                     the connection to use, one per name; 'a' by default
//       client: 'name'              the client id
//       save: { m1: 'path' }        saves a response field (a dotted path); later bodies refer to it as '$m1'
//       until: { path, is | not }   repeats the request until the condition holds; only the last response counts
//       park: true                  does not wait for the response; a later { take: 'b' } does
//       omit: ['field']             response fields, at any depth, that may differ
//       drop: (item) => boolean     selects list items, at any depth, that are not compared
//       differs: 'why'              the response deliberately differs from Kafka's and is not compared; later steps need the request
//   { take: 'b', save }       The response to the request that is parked on a connection.
//   { disconnect: 'b' }       Closes a connection.
//   { pauseMs }               Waits.
// In bodies, a leading '@' stands for the sequence's group id prefix, '$name' for a saved value, '#topic' for the id of a fixture topic,
// and '#none' for a topic id that does not exist. A function receives the saved values and returns the field's value.
import { setTimeout as sleep } from 'node:timers/promises'
import { baseOffsetAt, batchHeaders, lastOffsetAt } from '../../../dist/protocol/records/batch-header.js'
import { underTest } from '../../rig/cluster.mjs'
import { apis, connect } from '../../rig/wire.mjs'

const kafkaParkMs = 60
const retryEveryMs = 40
const untilTimeoutMs = 15_000
const replyTimeoutMs = 20_000
export const missingTopicId = 'b2RyYWRlay1taXNzaW5nLQ'

/** The fixture topics that every sequence may use, with their partition counts. */
export const topics = { t1: 1, t2: 2, t4: 4, other: 1, 'regex-a': 1, 'regex-b': 1 }

/** The broker settings that the sequences need, for both Kafka and Odradek. */
export const properties = {
  'auto.create.topics.enable': 'false',
  'group.initial.rebalance.delay.ms': 50,
  'group.min.session.timeout.ms': 1000,
  'group.max.session.timeout.ms': 60_000,
  'group.max.size': 3,
  'group.consumer.max.size': 3,
  'group.consumer.min.session.timeout.ms': 1000,
  'group.consumer.min.heartbeat.interval.ms': 200,
  'group.consumer.assignment.interval.ms': 0,
  // An internal Kafka setting that makes it compute assignments synchronously, as Odradek does
  'group.consumer.assignor.offload.enable': 'false',
  'offsets.topic.num.partitions': 5,
  'offsets.topic.replication.factor': 1,
}

/** @typedef {{ name: string, steps: readonly any[] }} Sequence */

class Connections {
  /** @param {number} port */
  constructor(port) {
    this.port = port
    /** @type {Map<string, Promise<import('../../rig/wire.mjs').Wire>>} */
    this.open = new Map()
    /** @type {Map<string, Promise<any>>} */
    this.parked = new Map()
  }

  /** @param {string} name */
  get(name) {
    const found = this.open.get(name) ?? connect(this.port)
    this.open.set(name, found)
    return found
  }

  /** @param {string} name */
  async disconnect(name) {
    const wire = await this.get(name)
    this.open.delete(name)
    wire.close()
  }

  async close() {
    for (const wire of this.open.values()) (await wire).close()
    // Pending requests fail when their connection closes
    await Promise.allSettled(this.parked.values())
  }
}

/** @param {any} value @param {string} path */
const at = (value, path) => path.split('.').reduce((it, key) => it?.[key], value)

/** One run of one sequence. */
class Replay {
  /** @param {number} port @param {string} prefix @param {Record<string, string>} topicIds */
  constructor(port, prefix, topicIds) {
    this.prefix = prefix
    this.topicIds = topicIds
    this.connections = new Connections(port)
    /** @type {Map<string, any>} */
    this.saved = new Map()
  }

  /** Replaces the placeholders in a request body. @param {any} value @returns {any} */
  resolve(value) {
    if (typeof value === 'string') return this.resolveString(value)
    if (typeof value === 'function') return value(Object.fromEntries(this.saved))
    if (Array.isArray(value)) return value.map((it) => this.resolve(it))
    if (value === null || typeof value !== 'object' || Buffer.isBuffer(value)) return value
    return Object.fromEntries(Object.entries(value).map(([key, it]) => [key, this.resolve(it)]))
  }

  /** @param {string} text */
  resolveString(text) {
    if (text.startsWith('@')) return this.prefix + text.slice(1)
    if (text === '#none') return missingTopicId
    if (text.startsWith('#')) return this.topicIds[text.slice(1)] ?? text
    if (!text.startsWith('$')) return text
    if (!this.saved.has(text.slice(1))) throw new Error(`no value was saved as ${text}`)
    return this.saved.get(text.slice(1))
  }

  /** @param {any} step */
  async step(step) {
    if (step.pauseMs !== undefined) {
      await sleep(step.pauseMs)
      return undefined
    }
    if (step.disconnect !== undefined) {
      await this.connections.disconnect(step.disconnect)
      return undefined
    }
    if (step.park === true) return this.park(step)
    const response = await (step.take === undefined ? this.askUntil(step) : this.take(step.take))
    for (const [name, path] of Object.entries(step.save ?? {})) this.saved.set(name, at(response, path))
    return this.normal(response, step)
  }

  /** Sends a request, and returns when no later request can overtake it. @param {any} step */
  async park(step) {
    const roundTrip = (on) => this.ask({ call: 'apiVersions', version: 0, body: {}, on })
    // The first round trip shows that the broker reads this connection, and the second that its event loop has polled it again.
    await roundTrip(step.on)
    const response = this.ask(step)
    response.catch(() => {})
    this.connections.parked.set(step.on, response)
    await roundTrip('barrier')
    // Kafka handles connections on several threads, so a round trip does not order them.
    if (underTest === 'kafka') await sleep(kafkaParkMs)
  }

  /** @param {string} name */
  take(name) {
    const response = this.connections.parked.get(name)
    if (response === undefined) throw new Error(`no request is parked on connection ${name}`)
    this.connections.parked.delete(name)
    return response
  }

  /** @param {any} step */
  async ask({ call, version, body, on = 'a', client = 'rig' }) {
    try {
      const wire = await this.connections.get(on)
      wire.clientId = client
      return await wire.call(call, version, this.resolve(body), replyTimeoutMs)
    } catch (error) {
      if (!(error instanceof Error) || !error.message.includes('closed the connection')) throw error
      this.connections.open.delete(on)
      return { closed: true }
    }
  }

  /** @param {any} step */
  async askUntil(step) {
    const { until } = step
    const deadline = performance.now() + untilTimeoutMs
    for (;;) {
      const response = await this.ask(step)
      if (until === undefined) return response
      const value = JSON.stringify(at(response, until.path) ?? null)
      if ('is' in until ? value === JSON.stringify(until.is) : value !== JSON.stringify(until.not)) return response
      if (performance.now() > deadline) return { ...response, 'not within the time': until }
      await sleep(retryEveryMs)
    }
  }

  /** @param {any} response @param {any} step */
  normal(response, step) {
    const found = normalise(response, {
      names: this.names(),
      omit: new Set(['host', 'port', 'throttleTimeMs', ...(step.omit ?? [])]),
      drop: step.drop,
    })
    // Other sequences run concurrently, so drop their groups
    if (step.call === 'listGroups') found.groups = found.groups.filter((it) => it.groupId.startsWith('@'))
    return found
  }

  /** Pairs of a value and its placeholder, in the order in which they are replaced. @returns {[string, string][]} */
  names() {
    const saved = [...this.saved].filter(([, value]) => typeof value === 'string' && value.length >= 20)
    const ids = Object.entries(this.topicIds)
    return /** @type {[string, string][]} */ ([
      ...saved.map(([name, value]) => [value, `<${name}: ${form(value)}>`]),
      ...ids.map(([name, id]) => [id, `<id of ${name}>`]),
      [missingTopicId, '<id of no topic>'],
      [this.prefix, '@'],
    ])
  }
}

const uuid = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g

/** The shape of an id, without its random part. @param {string} value */
function form(value) {
  return value.replace(uuid, 'uuid').replace(/^[\w-]{22}$/, 'id of 22')
}

/** Masks UUIDs, and abbreviates long runs of one character. @param {string} text */
const short = (text) => text.replace(uuid, 'uuid').replace(/(.)\1{99,}/gu, (run, one) => `${one} × ${run.length}`)

/** @typedef {{ names: [string, string][], omit: Set<string>, drop?: (item: any) => boolean }} Rules */

/** @param {any} value @param {Rules} rules @returns {any} */
function normalise(value, rules) {
  if (typeof value === 'string') return short(rules.names.reduce((text, [found, name]) => text.replaceAll(found, name), value))
  if (typeof value === 'bigint') return Number(value)
  if (Buffer.isBuffer(value)) return value.length === 0 ? 'no bytes' : `bytes ${value.toString('hex')}`
  if (Array.isArray(value)) return normaliseList(value, rules)
  if (value === null || typeof value !== 'object') return value
  const kept = Object.entries(value).filter(([key, it]) => !rules.omit.has(key) && it !== undefined)
  return Object.fromEntries(kept.map(([key, it]) => [key, normaliseField(key, it, rules)]))
}

/** @param {string} key @param {any} value @param {Rules} rules */
function normaliseField(key, value, rules) {
  if (key === 'records' && Buffer.isBuffer(value)) return batchBounds(value)
  return key === 'memberId' ? maskGeneratedId(normalise(value, rules)) : normalise(value, rules)
}

/** The first and last offset of each batch. The bytes hold timestamps, which differ between runs. @param {Buffer} records */
const batchBounds = (records) => [...batchHeaders(records)].map(({ at }) => `${baseOffsetAt(records, at)}-${lastOffsetAt(records, at)}`)

/** Masks a member id that the consumer protocol generated and no step saved. @param {any} id */
const maskGeneratedId = (id) => (typeof id === 'string' && /^[\w-]{22}$/.test(id) ? 'id of 22' : id)

/** @param {any[]} list @param {Rules} rules */
function normaliseList(list, rules) {
  const items = list.filter((it) => rules.drop?.(it) !== true).map((it) => normalise(it, rules))
  return items
    .map((it) => /** @type {const} */ ([typeof it === 'number' ? String(it).padStart(10, '0') : JSON.stringify(it), it]))
    .sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0))
    .map(([, it]) => it)
}

/**
 * Runs a sequence.
 * @param {number} port @param {Sequence} sequence @param {string} prefix for its group ids @param {Record<string, string>} topicIds
 * @returns {Promise<any[]>} the response of each step that has one
 */
export async function replay(port, sequence, prefix, topicIds) {
  const run = new Replay(port, prefix, topicIds)
  const responses = []
  try {
    for (const [index, step] of sequence.steps.entries()) {
      try {
        const response = await run.step(step)
        if (response !== undefined) responses.push(response)
      } catch (error) {
        throw new Error(`${sequence.name}, step ${index + 1} (${step.call ?? ''}): ${String(error)}`, { cause: error })
      }
    }
    return responses
  } finally {
    await run.connections.close()
  }
}

/** Creates the fixture topics. @param {number} port @returns {Promise<Record<string, string>>} their ids by name */
export async function createTopics(port) {
  const wire = await connect(port)
  try {
    const wanted = Object.entries(topics).map(([name, numPartitions]) => ({ name, numPartitions, replicationFactor: 1 }))
    const created = await wire.call('createTopics', 7, { topics: wanted, timeoutMs: 10_000 })
    return Object.fromEntries(created.topics.map(({ name, topicId }) => [name, topicId]))
  } finally {
    wire.close()
  }
}

/** The text that identifies a request in kafka-answers.json. @param {any} step */
export function describeStep(step) {
  if (step.take !== undefined) return `the answer parked on ${step.take}`
  const name = apis[step.call]?.name ?? step.call
  const text = JSON.stringify(step.body, (key, value) => (value?.type === 'Buffer' ? `${value.data.length} bytes` : value)) ?? ''
  return `${name} v${step.version} ${short(text)}`
}
