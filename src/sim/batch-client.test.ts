import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { buildBatch } from '../protocol/records/batch-builder.ts'
import { readBatchHeader } from '../protocol/records/batch-header.ts'
import { apiVersionsHandler } from '../network/server/api-versions.ts'
import { type Handlers, handlerTable, type HandlerTable } from '../network/server/handlers.ts'
import { serve } from '../network/server/serve.ts'
import { ManualClock } from './manual-clock.ts'
import { MemoryNetwork } from './memory-network.ts'
import { BatchClient } from './batch-client.ts'

/** Two brokers with one partition. They record the sequence numbers of the batches that the leader accepts. */
class Cluster {
  readonly clock = new ManualClock()
  readonly network = new MemoryNetwork(this.clock)
  readonly ports = { clock: this.clock, network: this.network, log: { write: () => {} }, entropy: new Prng(1) }
  leader = 1
  nextProducerId = 7
  readonly sequences: string[] = []
  /** The errors that the leader returns for the next batches, before it accepts any. */
  readonly errors: number[] = []
  created = 0
  /** This broker never responds to Metadata. */
  hung = -1
  /** The batches in every Fetch response. */
  batches: readonly Buffer[] = []

  async start(): Promise<BatchClient> {
    for (const id of [1, 2]) {
      const table: HandlerTable = handlerTable({
        ...this.handlers(id),
        apiVersions: apiVersionsHandler(
          'broker',
          () => table,
          () => ({}),
        ),
      })
      await serve(this.ports, { host: 'b', port: id, listenerName: 'P', listenerKind: 'broker' }, table)
    }
    return new BatchClient(this.ports, { bootstrap: [1, 2].map((port) => ({ host: 'b', port })), clientId: 'c' })
  }

  private handlers(id: number): Handlers {
    const partitions = () => [{ errorCode: 0, partitionIndex: 0, leaderId: this.leader, replicaNodes: [1, 2], isrNodes: [1, 2] }]
    return {
      metadata: () =>
        id === this.hung
          ? new Promise(() => {})
          : {
              brokers: [1, 2].map((nodeId) => ({ nodeId, host: 'b', port: nodeId })),
              topics: [{ errorCode: 0, name: 't', partitions: partitions() }],
            },
      initProducerId: () => ({ errorCode: 0, producerId: (this.nextProducerId += 1), producerEpoch: 0 }),
      createTopics: (request) => {
        this.created += 1
        return { topics: request.topics.map(({ name }) => ({ name, errorCode: ErrorCode.TOPIC_ALREADY_EXISTS, errorMessage: null })) }
      },
      fetch: () => ({
        responses: [
          { topic: 't', partitions: [{ partitionIndex: 0, errorCode: 0, highWatermark: 3, records: Buffer.concat(this.batches) }] },
        ],
      }),
      produce: (request) => {
        const bytes = request.topicData[0]?.partitionData[0]?.records
        assert.ok(Buffer.isBuffer(bytes))
        const { producerId, baseSequence } = readBatchHeader(bytes, 0)
        const errorCode = id === this.leader ? (this.errors.shift() ?? 0) : ErrorCode.NOT_LEADER_OR_FOLLOWER
        if (errorCode === 0) this.sequences.push(`${id}:${producerId}/${baseSequence}`)
        return { responses: [{ name: 't', partitionResponses: [{ index: 0, errorCode, baseOffset: 40 }] }] }
      },
    }
  }
}

const at = { topic: 't', partition: 0 }
const record = { key: null, value: Buffer.from('v') }
const options = { timeoutMs: 2_000 }

test('produce follows the leader, sending one batch at a time with consecutive sequence numbers', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  const first = client.produce(at, [record, record], options)
  await cluster.clock.settle()
  assert.equal(await first, 40)
  cluster.leader = 2
  const more = [client.produce(at, [record], options), client.produce(at, [record], options)]
  await cluster.clock.advance(500)
  await Promise.all(more)
  assert.deepEqual(cluster.sequences, ['1:8/0', '2:8/2', '2:8/3'])
})

test('after the leader dies, the client finds the new leader through the other brokers', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  const first = client.produce(at, [record], options)
  await cluster.clock.settle()
  await first
  cluster.network.kill('b', 1)
  cluster.leader = 2
  const next = client.produce(at, [record], options)
  await cluster.clock.advance(1_000)
  await next
  assert.deepEqual(cluster.sequences, ['1:8/0', '2:8/1'])
})

test('a hung broker costs one attempt', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  await Promise.all([client.metadata([], options), cluster.clock.settle()])
  cluster.hung = 1
  const [{ brokers }] = await Promise.all([client.metadata([], { timeoutMs: 8_000 }), cluster.clock.advance(8_000)])
  assert.equal(brokers.length, 2)
})

test('the first contact is retried', async () => {
  const cluster = new Cluster()
  const produced = new BatchClient(cluster.ports, { bootstrap: [{ host: 'b', port: 1 }] }).produce(at, [record], options)
  await cluster.clock.advance(300)
  await cluster.start()
  await cluster.clock.advance(1_500)
  assert.equal(await produced, 40)
})

test('a non-retriable error is returned, and the client gets a new producer id', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  cluster.errors.push(ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.MESSAGE_TOO_LARGE)
  const refused = assert.rejects(client.produce(at, [record], options), { name: 'AdminError', code: 'MESSAGE_TOO_LARGE' })
  await cluster.clock.advance(500)
  await refused
  const next = client.produce(at, [record], options)
  await cluster.clock.advance(500)
  await next
  assert.deepEqual(cluster.sequences, ['1:9/0'])
})

test('retriable errors are retried only until the timeout', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  cluster.errors.push(...Array.from({ length: 100 }, () => ErrorCode.NOT_ENOUGH_REPLICAS))
  const refused = assert.rejects(client.produce(at, [record], options), { code: 'NOT_ENOUGH_REPLICAS' })
  await cluster.clock.advance(2_000)
  await refused
})

test('creating an existing topic fails on the first attempt', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  const refused = assert.rejects(client.createTopics([{ name: 't', partitions: 1, replicationFactor: 1 }], options), {
    code: 'TOPIC_ALREADY_EXISTS',
  })
  await cluster.clock.settle()
  await refused
  assert.equal(cluster.created, 1)
})

test('fetch omits earlier records and control batches', async () => {
  const cluster = new Cluster()
  const client = await cluster.start()
  cluster.batches = [buildBatch({ timestamp: 0 }, [record, record]), buildBatch({ timestamp: 0, baseOffset: 2, isControl: true }, [record])]
  const fetching = client.fetch(at, 1, { ...options, maxWaitMs: 0 })
  await cluster.clock.settle()
  const { records } = await fetching
  assert.deepEqual(
    records.map((it) => it.offset),
    [1],
  )
})
