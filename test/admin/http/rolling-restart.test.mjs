// @tier integration
// @always lost records
// @seconds 20
// A rolling restart as a StatefulSet performs it: the only input is the readiness endpoint. The load comes from KafkaJS.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import '../../rig/kafkajs-guard.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'

const topic = 'rolled'
const partitions = 6
const sendEveryMs = 100

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
/** @type {Kafka} */
let kafka

before(async () => {
  cluster = await startCluster({ kind: 'odradek', security: 'plaintext', http: true, properties: { 'offsets.topic.num.partitions': 3 } })
  const retry = { retries: 200, initialRetryTime: 20, maxRetryTime: 100 }
  kafka = new Kafka({ brokers: cluster.bootstrapList, logLevel: logLevel.NOTHING, retry })
})
after(() => cluster.stop())

/** @typedef {import('../../rig/node.mjs').Node} Node */

/** @param {Node} node @param {string} check */
async function health(node, check) {
  const response = await fetch(`${node.httpUrl}/health/${check}`)
  const { reasons } = /** @type {{ reasons: { code: string }[] }} */ (await response.json())
  return { status: response.status, codes: reasons.map((it) => it.code) }
}

/** @param {Node} node @param {string} check @param {string} [code] the expected reason; without one the check must pass */
function waitFor(node, check, code) {
  return until(`/health/${check} of node ${node.id} reports ${code ?? 'ok'}`, async () => {
    const { status, codes } = await health(node, check)
    return code === undefined ? status === 200 : status === 503 && codes.includes(code)
  })
}

const allLogs = () => cluster.nodes.map((node) => readFileSync(node.logFile, 'utf8')).join('')

test('a rolling restart that waits only for /health/in-sync causes no producer error and loses nothing', async () => {
  const admin = kafka.admin()
  await admin.createTopics({ topics: [{ topic, numPartitions: partitions, replicationFactor: 3 }] })
  await admin.disconnect()
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  let sent = 0
  const stop = new AbortController()
  /** @type {unknown[]} */
  const errors = []
  /** @type {Set<number>} the acknowledged records that have not been consumed */
  const missing = new Set()
  // One partition per call: when KafkaJS retries a call, it skips the brokers that have responded, even if a failed partition has moved there.
  const produce = async (/** @type {number} */ partition) => {
    while (!stop.signal.aborted) {
      const ids = Array.from({ length: 10 }, () => (sent += 1))
      await producer.send({ topic, acks: -1, messages: ids.map((id) => ({ partition, value: String(id).padEnd(200) })) })
      for (const id of ids) missing.add(id)
      await sleep(sendEveryMs)
    }
  }
  const load = Promise.all(Array.from({ length: partitions }, (_, partition) => produce(partition).catch((error) => errors.push(error))))

  try {
    for (const node of cluster.nodes.toReversed()) {
      const acknowledgedBefore = missing.size
      node.kill('SIGTERM')
      await node.waitDown()
      assert.equal(node.ended?.code, 0)
      node.spawn()
      await waitFor(node, 'in-sync')
      // These checks do not wait, so they cannot hide an endpoint that passes too early.
      for (const { partition, isr } of await cluster.partitions(topic, node))
        assert.ok(isr.includes(node.id), `node ${node.id} is ready, but not in the ISR of partition ${partition}`)
      assert.ok(missing.size > acknowledgedBefore, `no record was acknowledged during the restart of node ${node.id}`)
    }
  } finally {
    stop.abort()
    await load
    await producer.disconnect()
  }
  assert.deepEqual(errors, [])

  const consumer = kafka.consumer({ groupId: 'verifier', maxWaitTimeInMs: 100 })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachBatch: async ({ batch }) => {
      for (const { value } of batch.messages) missing.delete(Number(String(value)))
    },
  })
  try {
    await until('every acknowledged record is consumed', () => missing.size === 0)
  } finally {
    await consumer.disconnect()
  }
})

test('the log names each start, and each change once', () => {
  const logs = allLogs()
  const count = (/** @type {RegExp} */ pattern) => logs.split('\n').filter((line) => pattern.test(line)).length
  assert.equal(count(new RegExp(`Starting Odradek \\d.* cluster.id=${cluster.clusterId} .* listeners=PLAINTEXT:.* log.dirs=/`)), 6)
  assert.equal(count(/Transitioning from RECOVERY to RUNNING/), 6)
  assert.equal(count(/Created topic rolled with topic ID \S+, 6 partitions and replication factor 3/), 1)
  assert.match(logs, /Preparing to rebalance group "verifier" in state Empty with old generation 0/)
  assert.match(logs, /Stabilized group "verifier" generation 1 with 1 member/)
  assert.match(logs, /Member ".+" in group "verifier" has left the group/)
})

test('with one voter down, the others stay in sync but must not stop; without a quorum, a broker stays ready', async () => {
  const [first, second, third] = [cluster.node(1), cluster.node(2), cluster.node(3)]
  for (const node of cluster.nodes) await waitFor(node, 'quorum')
  third.kill('SIGKILL')
  for (const node of [first, second]) {
    await waitFor(node, 'quorum', cluster.ensemble === undefined ? 'quorum-critical' : undefined)
    await waitFor(node, 'in-sync')
  }
  if (cluster.ensemble !== undefined) return
  second.kill('SIGKILL')
  await waitFor(first, 'in-sync', 'no-quorum-leader')
  assert.equal((await health(first, 'ready')).status, 200)

  first.kill('SIGKILL')
  await first.waitDown()
  first.spawn()
  await waitFor(first, 'live')
  for (const check of ['started', 'ready', 'in-sync']) assert.deepEqual(await health(first, check), { status: 503, codes: ['starting'] })
  second.spawn()
  for (const node of [first, second]) await waitFor(node, 'in-sync')
})
