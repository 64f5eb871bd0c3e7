// Default kafkajs producers that send without a break while brokers fail.
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import { cliFor } from './cli.mjs'
import { until } from './processes.mjs'

const partitions = 6
const concurrentCalls = 3
/** A call without keys is partitioned again by each retry, unless its size is a multiple of the partition count. */
const recordsPerCall = 7

export const faults = {
  drain: (cluster, id) => cliFor(cluster.bootstrapServers).ok(`node drain ${id} --wait`),
  async restart(cluster, id) {
    await cluster.broker(id).stop()
    await cluster.broker(id).restart()
  },
  kill: (cluster, id) => cluster.broker(id).kill(),
}

/** Runs a producer with keys and one without, on new topics, before, during and after `fault`. `options` are those of `Kafka`. */
export async function loadDuring(cluster, name, fault, options = {}) {
  const logLevel = kafkajs.logLevel.NOTHING
  const kafka = new kafkajs.Kafka({ brokers: cluster.bootstrapServers, logLevel, ...cluster.admin?.kafkajs, ...options })
  const runs = ['keyed', 'keyless'].map((kind) => ({ kind, topic: `${name}-${kind}`, resolved: [], rejectedCalls: 0, calls: 0 }))
  let isOver = false
  const sendUntilOver = async (producer, run) => {
    // oxlint-disable-next-line no-unmodified-loop-condition
    while (!isOver) {
      const call = (run.calls += 1)
      const values = Array.from({ length: recordsPerCall }, (_, at) => `${call}.${at}`)
      const messages = values.map((value) => ({ key: run.kind === 'keyed' ? value : null, value }))
      await producer.send({ topic: run.topic, messages }).then(
        () => run.resolved.push(...values),
        () => (run.rejectedCalls += 1),
      )
      await sleep(5)
    }
  }
  const progress = () => {
    const goals = runs.map((it) => it.resolved.length + 20 * recordsPerCall)
    return until('further calls have resolved', () => runs.every((it, at) => it.resolved.length >= goals[at]), { timeoutMs: 60_000 })
  }
  for (const { topic } of runs) await cluster.createTopic(topic, { partitions })
  const loads = runs.map(async (run) => {
    const producer = kafka.producer()
    await producer.connect()
    await Promise.all(Array.from({ length: concurrentCalls }, () => sendUntilOver(producer, run)))
    await producer.disconnect()
  })
  try {
    await progress()
    await fault(progress)
    await progress()
  } finally {
    isOver = true
    await Promise.all(loads)
  }
  const results = {}
  for (const { kind, topic, resolved, rejectedCalls } of runs) {
    const records = await cluster.records(topic)
    const stored = new Set(records.map((it) => String(it.value)))
    const lost = resolved.filter((it) => !stored.has(it)).length
    results[kind] = { resolved: resolved.length, lost, duplicated: records.length - stored.size, rejectedCalls }
  }
  return results
}
