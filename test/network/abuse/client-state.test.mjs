// @tier integration
// @seconds 45
// A real node with a small heap and default limits survives floods of every kind of client state, and recovers from its logs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch, ErrorCode, isRetriable } from '../../rig/build.mjs'
import { produceAndConsume, runServer, stockClient } from '../../rig/plain-server.mjs'
import { freePorts, temporaryDirectory } from '../../rig/processes.mjs'
import { ask, connect } from '../../rig/wire.mjs'

/** Unbounded, their state would not fit in the heap. */
const producerIds = 300_000
const batchesPerRequest = 100

/** Sends requests with new names over several connections until each connection gets `refusal`. Returns their number. */
async function floodUntil(port, refusal, request) {
  let count = 0
  const run = async () => {
    const wire = await connect(port)
    try {
      for (let error = 0; error !== refusal; error = await request(wire, `generated-${count++}`))
        assert.ok(error === 0 || isRetriable(error), `error ${error}`)
    } finally {
      wire.close()
    }
  }
  await Promise.all(Array.from({ length: 16 }, run))
  return count
}

function produceRequest(firstProducerId, count) {
  const partitionData = Array.from({ length: count }, (_, i) => ({
    index: 0,
    records: buildBatch({ timestamp: Date.now(), producerId: firstProducerId + i, producerEpoch: 0, baseSequence: 0 }, [
      { value: Buffer.from('x') },
    ]),
  }))
  return { acks: -1, timeoutMs: 10_000, topicData: [{ name: 'flooded', partitionData }] }
}

test('a node with a heap of 96 MiB survives floods of producers, groups and transactional ids', { timeout: 180_000 }, async (t) => {
  const [port, controllerPort] = await freePorts(2)
  const cwd = temporaryDirectory('client-state')
  const env = {
    NODE_OPTIONS: '--max-old-space-size=96',
    KAFKA_NODE_ID: '1',
    KAFKA_PROCESS_ROLES: 'broker,controller',
    KAFKA_LOG_DIRS: `${cwd}/data`,
    KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: `1@127.0.0.1:${controllerPort}`,
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
    KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '1',
    KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: '1',
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
  }
  const server = runServer(t, [], { cwd, env })
  await server.started()
  await produceAndConsume(stockClient([port]), 'flooded', 'existing')
  await ask(port, 'findCoordinator', 4, { keyType: 1, coordinatorKeys: ['a'] }, 10_000)

  const groups = await floodUntil(port, ErrorCode.GROUP_MAX_SIZE_REACHED, async (wire, groupId) => {
    const join = {
      groupId,
      memberId: 'm',
      memberEpoch: 0,
      rebalanceTimeoutMs: 30_000,
      subscribedTopicNames: ['flooded'],
      topicPartitions: [],
    }
    return (await wire.call('consumerGroupHeartbeat', 1, join)).errorCode
  })
  const ids = await floodUntil(port, ErrorCode.POLICY_VIOLATION, async (wire, transactionalId) => {
    return (await wire.call('initProducerId', 4, { transactionalId, transactionTimeoutMs: 1000 })).errorCode
  })
  t.diagnostic(`refused after ${groups} groups and ${ids} transactional ids`)
  const wire = await connect(port)
  t.after(() => wire.close())
  const errors = new Set()
  for (let id = 0; id < producerIds; id += batchesPerRequest) {
    const { responses } = await wire.call('produce', 9, produceRequest(id, batchesPerRequest))
    for (const { errorCode } of responses[0].partitionResponses) errors.add(errorCode)
  }
  assert.deepEqual([...errors], [0, ErrorCode.NOT_ENOUGH_REPLICAS])
  assert.match(server.output(), /max.entries=24576\. .* came from client 'odradek-rig'/)

  await server.stop('SIGKILL')
  await runServer(t, [], { cwd, env }).started()
  assert.deepEqual(await produceAndConsume(stockClient([port]), 'other', 'existing'), ['existing'])
  const retry = await ask(port, 'produce', 9, produceRequest(0, 1))
  assert.equal(retry.responses[0].partitionResponses[0].baseOffset, 1)
})
