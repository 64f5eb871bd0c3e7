// A simulated cluster for the partition leader's side of transactions. Node 1 is a scripted coordinator; nodes 2 and 3 host topic `t`.
import assert from 'node:assert/strict'
import type { NodeId } from '../../base/units.ts'
import type { Peer } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AddPartitionsToTxnRequest } from '../../protocol/messages/add-partitions-to-txn.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { Handler, Handlers } from '../../network/server/handlers.ts'
import { ask, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { TransactionMarker } from '../replicas/verification-guard.ts'

export const leader = 2
export const follower = 3
export const limit = { timeoutMs: requestMs }
export const timestamp = 1_700_000_000_000

export class ScriptedCoordinator {
  readonly requests: AddPartitionsToTxnRequest[] = []
  errorOf: (partition: number) => ErrorCode = () => ErrorCode.NONE
  private held: Promise<void> = Promise.resolve()

  /** Delays the responses until the returned function is called. */
  hold(): () => void {
    let release = (): void => undefined
    this.held = new Promise((resolve) => (release = resolve))
    return release
  }

  readonly handler: Handler<'addPartitionsToTxn'> = async (request) => {
    this.requests.push(request)
    const resultsByTransaction = request.transactions.map(({ transactionalId, topics }) => ({
      transactionalId,
      topicResults: topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: this.errorOf(partitionIndex) })),
      })),
    }))
    await this.held
    return { throttleTimeMs: 0, resultsByTransaction }
  }
}

export interface BatchFields {
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly timestamp?: number
}

export function transactional(text: string, fields: BatchFields = {}): Buffer {
  const options = { timestamp, producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true, ...fields }
  return buildBatch(options, [{ value: Buffer.from(text) }])
}

/** The values of the data records, and `marker` for each control batch. */
export function contentOf(bytes: Buffer | null): readonly string[] {
  if (bytes === null) return []
  return [...batchHeaders(bytes)].flatMap(({ at, header }) => (header.isControl ? ['marker'] : textsOf(decodeRecords(bytes, at))))
}

export interface ProduceOptions {
  readonly version?: number
  readonly transactionalId?: string | null
  readonly acks?: number
}

/** Sends `batches[i]` to partition i, skipping nulls. */
export async function send(peer: Peer, batches: readonly (Buffer | null)[], options: ProduceOptions = {}) {
  const { version = 11, transactionalId = 'tx', acks = -1 } = options
  const partitionData = batches.flatMap((records, index) => (records === null ? [] : [{ index, records }]))
  const body = { transactionalId, acks, timeoutMs: 5_000, topicData: [{ name: 't', partitionData }] }
  return (await peer.request(apis.produce, version, body, limit)).responses[0]?.partitionResponses ?? []
}

export interface ClusterOptions {
  readonly properties?: Readonly<Record<string, string>>
  readonly topicConfigs?: Readonly<Record<string, string>>
  /** Node 1 runs the product's coordinator, and Produce requests are decoded in place as in production. */
  readonly hasRealCoordinator?: boolean
}

export async function transactionCluster({ properties = {}, topicConfigs: configs = {}, hasRealCoordinator = false }: ClusterOptions = {}) {
  const coordinator = new ScriptedCoordinator()
  const wrapHandlers = (handlers: Handlers): Handlers => ({ ...handlers, addPartitionsToTxn: coordinator.handler })
  const longAppends = { fromBytes: 20_000, pieceBytes: 500 }
  const world = new ClusterWorld(3, 1, properties, hasRealCoordinator ? { longAppends } : { longAppends, wrapHandlers })
  await world.startAll()
  const topic = (name: string, replicas: readonly (readonly NodeId[])[], values: typeof configs) => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    configs: Object.entries(values).map(([key, value]) => ({ name: key, value })),
  })
  const replicas = [leader, follower]
  const topics = [topic('t', [replicas, replicas], configs), topic(TRANSACTIONS_TOPIC, [[1]], {})]
  const topicId = (await ask(world, 1, apis.createTopics, { topics, timeoutMs: requestMs })).topics.find((it) => it.name === 't')?.topicId
  assert.ok(topicId !== undefined)
  await world.clock.advance(100)
  const peer = world.peer(leader)
  const markerPeer = world.peer(leader)

  const sendMarker = async (fields: Partial<TransactionMarker> = {}, over = markerPeer, name = 't', partitionIndexes = [0]) => {
    const { committed = false, ...rest } = fields
    const marker = { producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, transactionVersion: 0, ...rest, transactionResult: committed }
    const response = await over.request(apis.writeTxnMarkers, 2, { markers: [{ ...marker, topics: [{ name, partitionIndexes }] }] }, limit)
    return response.markers[0]?.topics[0]?.partitions.map((it) => it.errorCode) ?? []
  }
  const hosted = (node: NodeId, index = 0) => {
    const partition = [...(world.node(node).incarnation?.broker.partitions ?? [])].find((it) => it.name === `t-${index}`)
    assert.ok(partition !== undefined)
    return partition
  }
  return {
    world,
    topicId,
    coordinator,
    peer,
    hosted,
    sendMarker,
    mark: async (fields: Partial<TransactionMarker> = {}) => (await world.run(sendMarker(fields)))[0],
    /** Produces to partition 0, and returns the error code. */
    produce: async (batch: Buffer, options: ProduceOptions = {}) => (await world.run(send(peer, [batch], options)))[0]?.errorCode,
    content: (partition = 0, node: NodeId = leader) => contentOf(world.bytesOf(node, 't', partition)),
  }
}
