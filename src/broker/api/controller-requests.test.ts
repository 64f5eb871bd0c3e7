import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { NO_UUID } from '../../base/units.ts'
import { newRecord } from '../../metadata/new-record.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { apiVersionsFor } from '../../network/server/api-versions.ts'
import { type HandlerTable, handlerTable } from '../../network/server/handlers.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { addressBytes } from '../../protocol/inet-address.ts'
import { PeerVersions } from '../../network/client/negotiation.ts'
import { AutoTopicCreator } from '../channels/auto-topics.ts'
import { brokerHandlers } from '../broker-table.ts'
import { contextOf, FakeBroker, roundTrip } from '../../sim/broker/fake-broker.ts'
import { ProducerIds } from '../coordinators/producer-ids.ts'
import { initProducerIdHandler } from './transactions/init-producer-id.ts'

function setUp() {
  const clock = new ManualClock()
  const broker = new FakeBroker(clock)
  const table: HandlerTable = handlerTable(
    brokerHandlers(
      broker,
      new AutoTopicCreator(broker),
      () => table,
      () => 0,
    ),
  )
  return {
    clock,
    broker,
    table,
    handlers: brokerHandlers(
      broker,
      new AutoTopicCreator(broker),
      () => table,
      () => 0,
    ),
  }
}

const topic = { name: 'new', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }
const createTopics = { topics: [topic], timeoutMs: 1000, validateOnly: false }

describe('requests forwarded to the controller', () => {
  test("a request is forwarded in the client's version, and the response is returned", async () => {
    const { broker, handlers } = setUp()
    broker.stub = () => ({ topics: [{ name: 'new', errorCode: ErrorCode.TOPIC_ALREADY_EXISTS, errorMessage: 'there' }] })
    for (const version of [2, 4, 5, 7]) {
      const response = roundTrip(apis.createTopics, version, await handlers.createTopics?.(createTopics, contextOf(version)))
      assert.deepEqual(
        response.topics.map((it) => [it.name, it.errorCode, it.errorMessage]),
        [['new', ErrorCode.TOPIC_ALREADY_EXISTS, 'there']],
      )
    }
    assert.deepEqual(
      broker.seen.map((it) => [it.api, it.version]),
      [
        ['CreateTopics', 2],
        ['CreateTopics', 4],
        ['CreateTopics', 5],
        ['CreateTopics', 7],
      ],
    )
  })

  test('without a controller, every version of every API responds with REQUEST_TIMED_OUT', async () => {
    const { handlers } = setUp()
    const requests = {
      createTopics,
      deleteTopics: { topics: [{ name: 't', topicId: NO_UUID }], topicNames: [], timeoutMs: 1 },
      createPartitions: { topics: [{ name: 't', count: 2, assignments: null }], timeoutMs: 1, validateOnly: false },
      electLeaders: { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 1 },
      alterPartitionReassignments: {
        timeoutMs: 1,
        allowReplicationFactorChange: true,
        topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1] }] }],
      },
      listPartitionReassignments: { timeoutMs: 1, topics: null },
      describeQuorum: { topics: [] },
      updateFeatures: { timeoutMs: 1, featureUpdates: [], validateOnly: false },
      unregisterBroker: { brokerId: 1 },
      unregisterController: { controllerId: 1 },
      alterMirror: { operation: 'pause', link: 'east', topics: [] },
      importScramUsers: { users: [{ name: 'u', credentials: [] }] },
      recordBackup: { location: 's3://backups', selection: '', id: '', maxAgeMs: 0 },
      recoverMetadata: { validateOnly: false, brokers: [1], excludedBrokers: [], topics: [] },
      addRaftVoter: { clusterId: null, timeoutMs: 1, voterId: 4, voterDirectoryId: NO_UUID, listeners: [], ackWhenCommitted: true },
      removeRaftVoter: { clusterId: null, voterId: 4, voterDirectoryId: NO_UUID },
    }
    for (const [name, request] of Object.entries(requests)) {
      const api: Api = apis[name as keyof typeof requests]
      const handler = handlers[name as keyof typeof requests] as unknown as (request: unknown, context: unknown) => Promise<unknown>
      for (let version = api.versionMin; version <= api.versionMax; version += 1) {
        const body = name === 'deleteTopics' && version < 6 ? { ...request, topics: [], topicNames: ['t'] } : request
        const plain = name === 'electLeaders' && version === 0 ? { ...body, electionType: 0 } : body
        const response = JSON.stringify(roundTrip(api, version, await handler(plain, contextOf(version))))
        assert.match(response, new RegExp(`:${ErrorCode.REQUEST_TIMED_OUT}[,}]`), `${name} ${version}: ${response}`)
      }
    }
  })

  test('a rejected envelope gives UNKNOWN_SERVER_ERROR, and an unsupported version closes the connection', async () => {
    const { broker, handlers } = setUp()
    broker.stub = () => ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    const response = roundTrip(apis.createTopics, 7, await handlers.createTopics?.(createTopics, contextOf(7)))
    assert.equal(response.topics[0]?.errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    broker.stub = () => ErrorCode.UNSUPPORTED_VERSION
    await assert.rejects(async () => handlers.createTopics?.(createTopics, contextOf(7)), MalformedError)
  })

  test("client addresses are encoded like Java's InetAddress", () => {
    const hex = (address: string) => addressBytes(address).toString('hex')
    assert.deepEqual(['10.1.2.3', '::ffff:10.1.2.3', '::1', 'fe80::1:2%eth0', '1:2:3:4:5:6:7:8', '::', 'nonsense', '1.2.3.256'].map(hex), [
      '0a010203',
      '0a010203',
      '00000000000000000000000000000001',
      'fe800000000000000000000000010002',
      '00010002000300040005000600070008',
      '00000000000000000000000000000000',
      '00000000',
      '00000000',
    ])
  })
})

describe('ApiVersions', () => {
  const request = { clientSoftwareName: 'odradek', clientSoftwareVersion: '1', clusterId: null, nodeId: -1 }

  test('sends a client that expects another cluster or broker back to its bootstrap servers', async () => {
    const { broker, handlers } = setUp()
    for (const [clusterId, nodeId, error] of [
      [null, -1, 'NONE'],
      [broker.clusterId, broker.brokerId, 'NONE'],
      [broker.clusterId, broker.brokerId + 1, 'REBOOTSTRAP_REQUIRED'],
      ['other', broker.brokerId, 'REBOOTSTRAP_REQUIRED'],
      [broker.clusterId, -1, 'INVALID_REQUEST'],
      [null, broker.brokerId, 'INVALID_REQUEST'],
    ] as const) {
      const response = roundTrip(apis.apiVersions, 5, await handlers.apiVersions?.({ ...request, clusterId, nodeId }, contextOf(5)))
      assert.deepEqual([response.errorCode, response.apiKeys.length > 0], [ErrorCode[error], error === 'NONE'], `${clusterId} ${nodeId}`)
    }
  })

  test("does not advertise Odradek's own APIs to other clients", async () => {
    const response = await setUp().handlers.apiVersions?.({ ...request, clientSoftwareName: 'librdkafka' }, contextOf(4))
    assert.equal(roundTrip(apis.apiVersions, 4, response).apiKeys.at(-1)?.apiKey, apis.unregisterController.key)
  })

  test('advertises a forwarded API only up to the version of an older controller', async () => {
    const { broker, table } = setUp()
    const older = new PeerVersions([apis.updateFeatures, apis.fetch].map(({ key }) => ({ apiKey: key, minVersion: 0, maxVersion: 1 })))
    const handlers = brokerHandlers(
      Object.assign(broker, { controllerVersions: () => older }),
      new AutoTopicCreator(broker),
      () => table,
      () => 0,
    )
    const { apiKeys } = roundTrip(apis.apiVersions, 4, await handlers.apiVersions?.(request, contextOf(4)))
    const expected = apiVersionsFor('broker', table).map((it) => (it.apiKey === apis.updateFeatures.key ? { ...it, maxVersion: 1 } : it))
    assert.deepEqual(apiKeys, expected)
  })

  test("advertises every API that has a handler, and the cluster's features", async () => {
    const { handlers, table } = setUp()
    const response = roundTrip(apis.apiVersions, 4, await handlers.apiVersions?.(request, contextOf(4)))
    assert.deepEqual(
      response.apiKeys.map((it) => it.apiKey),
      apiVersionsFor('broker', table).map((it) => it.apiKey),
    )
    assert.deepEqual(
      response.supportedFeatures.map((it) => it.name),
      [
        'metadata.version',
        'kraft.version',
        'transaction.version',
        'group.version',
        'eligible.leader.replicas.version',
        'share.version',
        'streams.version',
      ],
    )
    assert.equal(response.finalizedFeaturesEpoch, 41)
  })
})

describe('InitProducerId', () => {
  function blocks(size: number) {
    const { clock, broker } = setUp()
    let start = 0
    broker.stub = () => {
      start += size
      return { errorCode: 0, producerIdStart: start - size, producerIdLen: size }
    }
    const ids = new ProducerIds(broker)
    return {
      clock,
      broker,
      ids,
      handler: initProducerIdHandler(broker, {
        producerIds: ids,
        admitId: () => true,
        confirmed: () => assert.fail('refused'),
        submit: () => assert.fail('submitted'),
      }),
    }
  }
  const request = {
    transactionalId: null,
    transactionTimeoutMs: 0,
    producerId: -1,
    producerEpoch: -1,
    enable2Pc: false,
    keepPreparedTxn: false,
  }

  test('a new range of ids discards the blocks and reservations of the earlier one', async () => {
    const { broker, ids } = blocks(10)
    await ids.reserve(1000)
    const nextProducerId = 2 ** 40
    broker.image.apply(newRecord('producerIds', broker.image.metadataVersion, { brokerId: -1, brokerEpoch: -1, nextProducerId }))
    broker.stub = () => ({ errorCode: 0, producerIdStart: nextProducerId, producerIdLen: 10 })
    assert.equal(await ids.next(1000), nextProducerId)
  })

  test('ids are unique across blocks, and the next block is prefetched', async () => {
    const { clock, broker, ids } = blocks(10)
    const given = await Promise.all(Array.from({ length: 25 }, async () => await ids.next(1000)))
    assert.deepEqual(
      given,
      Array.from({ length: 25 }, (_, i) => i),
    )
    await clock.settle()
    assert.equal(broker.seen.length, 3)
    for (let i = 0; i < 4; i += 1) void ids.next(1000)
    await clock.settle()
    assert.equal(broker.seen.length, 4)
    assert.equal(ids.next(1000), 29)
    assert.equal(ids.next(1000), 30)
  })

  test('without a controller, the client gets a retriable error and the broker keeps trying', async () => {
    const { clock, broker, handler } = blocks(10)
    const good = broker.stub
    broker.stub = () => null
    const late = Promise.resolve(handler(request, contextOf(5)))
    await clock.advance(30_000)
    const response = roundTrip(apis.initProducerId, 5, await late)
    assert.deepEqual([response.errorCode, response.producerId], [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, -1])
    broker.stub = good
    const next = Promise.resolve(handler(request, contextOf(5)))
    await clock.advance(100)
    assert.equal(roundTrip(apis.initProducerId, 5, await next).producerId, 0)
  })

  test('a reserved id is the next one, and reserving again uses no further id', async () => {
    const { ids } = blocks(10)
    assert.equal(ids.take(), null)
    await ids.reserve(1000)
    await ids.reserve(1000)
    assert.deepEqual([ids.take(), ids.take()], [0, 1])
  })

  test('invalid requests are rejected', async () => {
    const { handler } = blocks(10)
    const code = async (changes: Partial<typeof request> | { transactionalId: string }) =>
      roundTrip(apis.initProducerId, 5, await handler({ ...request, ...changes }, contextOf(5))).errorCode
    assert.equal(await code({ transactionalId: '' }), ErrorCode.INVALID_REQUEST)
    assert.equal(await code({ producerId: 5 }), ErrorCode.INVALID_REQUEST)
  })
})
