// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { type MetadataRecoveryOptions, recoverMetadata } from '../../../admin/metadata-recovery.ts'
import { reassign } from '../../../admin/rebalance/reassignments.ts'
import { createPartitions, createTopic as createAdminTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { setPassword } from '../../../admin/users.ts'
import { type NodeId, NO_UUID } from '../../../base/units.ts'
import type { ClientSecurity } from '../../../config/client-security.ts'
import { interBrokerSecurity } from '../../../config/node-security.ts'
import { plaintext } from '../../../config/plaintext.ts'
import { bootstrapRecords } from '../../../metadata/bootstrap-records.ts'
import { firstEpochOf } from '../../../metadata/deleted-epochs.ts'
import { writeBootstrap } from '../../../metadata/quorum/bootstrap.ts'
import { ELR_VERSION, METADATA_VERSION } from '../../../metadata/supported-features.ts'
import { recoveryGaps, recoveryOffsetKey } from '../../../metadata/quorum-recovery.ts'
import { isFrozen } from '../../../metadata/timeline.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { imageOf, restoreImage } from '../../../sim/disk-image.ts'
import { dropBatchesFrom } from '../../../sim/transaction-loss/cluster.ts'
import { avro, registryProperties, send } from '../../schema-registry/fixture.test.ts'

const controller = 1

class Cluster {
  readonly world: ClusterWorld
  readonly brokers: readonly NodeId[]

  /** The login of the admin client. */
  security: ClientSecurity = plaintext

  constructor(brokers: number, properties: Readonly<Record<string, string>> = {}) {
    const options = { quorum: 'kraft', controllers: 1, hasSeparateRoles: true } as const
    this.world = new ClusterWorld(brokers + 1, 1, { 'log.retention.check.interval.ms': '1000', ...properties }, options)
    this.brokers = this.world.brokerIds
  }

  async admin<T>(work: (client: AdminClient) => Promise<T>): Promise<T> {
    const { world, security } = this
    const client = new AdminClient(world.clientPorts(), { bootstrap: world.endpoints, timeoutMs: 10_000, security })
    try {
      return await this.world.run(work(client), 60_000)
    } finally {
      client.close()
    }
  }

  async write(topic: string, partition: number, ...values: string[]): Promise<void> {
    const client = this.world.client()
    for (const value of values)
      await this.world.run(client.produce({ topic, partition }, [{ value: Buffer.from(value) }], { timeoutMs: requestMs }))
    client.close()
  }

  /** Returns a function that stops all nodes, and starts the controller on this copy with the given brokers. */
  backUp(): (brokers?: readonly NodeId[]) => Promise<void> {
    const { disk, config } = this.world.node(controller)
    const image = imageOf(disk, config.metadataLogDir)
    return (brokers) => this.restart(() => restoreImage(disk, config.metadataLogDir, image), brokers)
  }

  async restart(whileStopped: () => void, brokers = this.brokers): Promise<void> {
    await this.world.clock.advance(2_000)
    for (const id of this.world.nodes.keys()) this.world.kill(id)
    whileStopped()
    await this.start([controller, ...brokers])
  }

  async start(ids: readonly NodeId[]): Promise<void> {
    for (const id of ids) this.world.start(id)
    await this.world.clock.advance(8_000)
  }

  health = () => this.admin(async (client) => evaluateHealth(await readHealthState(client)))
  recover = (options?: MetadataRecoveryOptions) => this.admin((client) => recoverMetadata(client, options))

  async move(topic: string, to: readonly NodeId[]): Promise<void> {
    await this.admin((client) => reassign(client, [{ topic, partition: 0, to }]))
    await this.world.until(() => this.world.partition(topic, 0)?.replicas.join() === to.join(), 20_000)
  }

  /** The values of a partition, once all running replicas are in sync and have the same bytes. */
  async values(topic: string, partition = 0): Promise<string> {
    const { world } = this
    const running = () => world.partition(topic, partition)?.replicas.filter((id) => world.node(id).incarnation !== null) ?? []
    await world.until(
      () => world.leaderOf(topic, partition) >= 0 && world.partition(topic, partition)?.isr.length === running().length,
      30_000,
    )
    await world.clock.advance(1_000)
    const leader = world.leaderOf(topic, partition)
    for (const id of running()) assert.deepEqual(world.bytesOf(id, topic, partition), world.bytesOf(leader, topic, partition))
    return textsOf(world.recordsOf(leader, topic, partition)).join()
  }
}

async function started(brokers: number, properties: Readonly<Record<string, string>> = {}): Promise<Cluster> {
  const cluster = new Cluster(brokers, properties)
  await cluster.world.startAll()
  return cluster
}

const kindsOf = (problems: readonly { readonly kind: string }[]) => [...new Set(problems.map((it) => it.kind))]

test('one command brings back the topics, partitions, replicas and records that restored metadata lacks', async () => {
  const cluster = await started(4)
  const { world } = cluster
  for (const name of ['stale', 'grown', 'moved']) await createTopic(world, name, 2)
  const deleted = await createTopic(world, 'deleted', 2)
  const renewed = await createTopic(world, 'renewed', 2)
  await cluster.move('stale', [5, 2])
  await cluster.move('moved', [2, 3])
  for (const name of ['stale', 'moved', 'renewed']) await cluster.write(name, 0, 'early')
  const restore = cluster.backUp()

  await cluster.admin((client) => deleteTopic(client, { name: 'deleted', id: deleted }))
  await cluster.admin((client) => deleteTopic(client, { name: 'renewed', id: renewed }))
  for (const name of ['created', 'renewed']) await createTopic(world, name, 3)
  await cluster.admin((client) => createPartitions(client, 'grown', 2))
  await cluster.move('moved', [4, 5])
  await world.stop(5)
  for (const name of ['stale', 'moved', 'created', 'renewed']) await cluster.write(name, 0, 'late')
  await cluster.write('grown', 1, 'late')
  const { nextProducerId } = world.image()
  await restore()

  assert.ok(kindsOf((await cluster.health()).problems).includes('metadata-conflict'))
  const plan = await cluster.recover({ dryRun: true })
  assert.equal(world.image().topics.byName('created'), undefined)
  assert.deepEqual(await cluster.recover(), plan)
  assert.deepEqual(Object.fromEntries(plan.topics.map((it) => [it.name, it.change])), {
    created: 'created',
    renewed: 'replaced',
    grown: 'extended',
    moved: 'reassigned',
    deleted: 'empty',
  })
  assert.equal(await cluster.values('stale'), 'early,late')
  assert.equal(await cluster.values('moved'), 'early,late')
  assert.equal(await cluster.values('created'), 'late')
  assert.equal(await cluster.values('renewed'), 'late')
  assert.ok(firstEpochOf(world.image(), 'renewed') > 0, 'the replaced topic counts as deleted')
  assert.equal(await cluster.values('grown', 1), 'late')
  assert.deepEqual(world.partition('moved', 0)?.replicas, [4, 5])
  assert.ok(world.image().nextProducerId >= nextProducerId + recoveryGaps.producerIds / 2)
  const health = await cluster.health()
  assert.deepEqual([health.problems, kindsOf(health.warnings)], [[], ['unclean-recovery', 'recovery-in-progress']])

  assert.ok(!world.lines.some((it) => it.includes('has no effect')))

  const before = world.partition('stale', 0)
  assert.deepEqual(await cluster.recover(), { conflictingBrokers: [], topics: [] })
  assert.equal(world.partition('stale', 0), before)
  await cluster.write('created', 0, 'again')
  await cluster.restart(() => {})
  assert.equal(await cluster.values('created'), 'late,again')
})

test('a cluster whose controller has lost everything continues from the logs', async () => {
  const cluster = await started(3)
  await createTopic(cluster.world, 't', 3, {}, 3)
  for (const partition of [0, 1, 2]) await cluster.write('t', partition, `p${partition}`)
  await cluster.restart(() => cluster.world.replaceAllDisks(controller, 'automatic'))
  assert.deepEqual((await cluster.recover()).conflictingBrokers, cluster.brokers)
  for (const partition of [0, 1, 2]) assert.equal(await cluster.values('t', partition), `p${partition}`)
  assert.deepEqual((await cluster.health()).problems, [])
})

for (const [variant, isFull] of [
  ['', false],
  [', even if the disk has no space to set them aside', true],
] as const) {
  test(`records that two histories wrote at the same offset in the same epoch do not mix${variant}`, async () => {
    const cluster = await started(2)
    const { world } = cluster
    await createTopic(world, 't', 2, { 'unclean.leader.election.enable': 'true' })
    await cluster.move('t', [2, 3])
    await cluster.write('t', 0, 'common')
    for (const id of [3, 2]) await world.stop(id)
    const restore = cluster.backUp()
    await cluster.start([2])
    await cluster.write('t', 0, 'first', 'first')
    const epoch = world.partition('t', 0)?.leaderEpoch
    await restore([3])
    await cluster.write('t', 0, 'second')
    assert.equal(world.partition('t', 0)?.leaderEpoch, epoch)
    await cluster.start([2])
    const { disk } = world.node(3)
    // A tail is first copied into a -delete directory.
    if (isFull) disk.fault = (_operation, path) => (path.includes('-delete') ? 'ENOSPC' : null)
    await cluster.recover()
    if (isFull) {
      await world.clock.advance(25_000)
      assert.deepEqual(world.partition('t', 0)?.isr, [2])
      disk.fault = () => null
    }
    assert.equal(await cluster.values('t'), 'common,first,first')
    const { problems } = await cluster.health()
    assert.deepEqual(
      problems.map(({ kind, nodes, partitions }) => ({ kind, nodes, partitions })),
      [{ kind: 'set-aside-data', nodes: [3], partitions: ['t-0'] }],
    )
  })
}

test('a recovery waits for a broker that is down, unless it is excluded', async () => {
  const cluster = await started(3)
  await createTopic(cluster.world, 't', 3)
  const restore = cluster.backUp()
  await createTopic(cluster.world, 'later', 3)
  await cluster.write('t', 0, 'a')
  await restore([2, 3])
  await assert.rejects(cluster.recover(), /Broker 4 has not listed its logs.*--exclude-broker 4/)
  await cluster.recover({ excludedBrokers: [4] })
  assert.equal(await cluster.values('t'), 'a')
  await cluster.start([4])
  assert.equal(await cluster.values('t'), 'a')
  assert.equal(cluster.world.partition('t', 0)?.isr.length, 3)
})

test('a recovery waits for a broker that is starting', async () => {
  const cluster = await started(2)
  await createTopic(cluster.world, 't', 2)
  const restore = cluster.backUp()
  await createTopic(cluster.world, 'later', 2)
  await restore([2])
  cluster.world.clock.after(2_000, () => void cluster.world.start(3))
  await cluster.recover()
  assert.equal(await cluster.values('later'), '')
  assert.equal(cluster.world.partition('later', 0)?.isr.length, 2)
})

/** Restores metadata that lacks the compacted topic `later`. Broker 2 holds its only log, so the controller will admit broker 3. */
async function restoredWithoutBrokers(): Promise<Cluster> {
  const cluster = await started(2)
  const restore = cluster.backUp()
  const topic = { name: 'later', assignment: [[2]], configs: [{ name: 'cleanup.policy', value: 'compact' }] }
  await cluster.admin((client) => createAdminTopic(client, topic))
  await restore([])
  return cluster
}

test('a recovery reaches a broker whose saved settings the frozen controller refuses', async () => {
  const cluster = await restoredWithoutBrokers()
  const { world } = cluster
  const epochOf3 = () => world.image().brokers.byId(3)?.epoch
  const epochBefore = epochOf3()
  world.start(3)
  await world.until(() => epochOf3() !== epochBefore, 10_000)
  world.freeze(3)
  world.start(2)
  await world.until(() => isFrozen(world.image()), 10_000)
  world.thaw(3)
  await world.until(() => world.lines.some((it) => it.includes('opens no replica until')), 10_000)

  // The timeout is shorter than the delay of requests that wait for an unfenced broker.
  const client = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(3)], timeoutMs: 1_000 })
  assert.deepEqual((await world.run(recoverMetadata(client))).conflictingBrokers, [2])
  client.close()
  await world.untilAllServe()
  assert.equal(await cluster.values('later'), '')
  assert.equal(world.image().configs.ofTopic('later').get('cleanup.policy'), 'compact')
  assert.deepEqual((await cluster.health()).problems, [])
})

test('an adopted topic gets its settings although a broker returned the same copy before the recovery', async () => {
  const cluster = await restoredWithoutBrokers()
  const { world } = cluster
  await cluster.start([3])
  assert.ok(world.lines.some((it) => it.includes('Sent the settings')))
  await cluster.start([2])
  await cluster.recover()
  await world.untilAllServe()
  assert.equal(world.image().configs.ofTopic('later').get('cleanup.policy'), 'compact')
})

test('retention deletes nothing until the recovery is ended', async () => {
  const cluster = await started(1)
  const { world } = cluster
  const change = (resource: { type: 'topic' | 'broker'; name: string }, name: string) =>
    cluster.admin((client) => alterConfigs(client, [{ ...resource, changes: [{ name, operation: 'delete' }] }]))
  await createTopic(world, 't', 1, { 'retention.ms': '5000' })
  const restore = cluster.backUp()
  await createTopic(world, 'later', 1)
  await cluster.write('t', 0, 'kept')
  await restore()
  await cluster.recover()
  await world.clock.advance(10_000)
  assert.equal(await cluster.values('t'), 'kept')
  const { warnings } = await cluster.health()
  assert.ok(warnings.some((it) => /^Topic t .* deletes up to 1 records \(retention.ms=5000/.test(it.message)))
  await change({ type: 'broker', name: '' }, recoveryOffsetKey)
  await world.clock.advance(10_000)
  assert.equal(await cluster.values('t'), '')
  assert.deepEqual(kindsOf((await cluster.health()).warnings), ['unclean-recovery'])
})

test('a second recovery from the same backup reuses no producer id or epoch of the first', async () => {
  const cluster = await started(2)
  const { world } = cluster
  await createTopic(world, 't', 2)
  const restore = cluster.backUp()
  await createTopic(world, 'later', 2)
  await cluster.write('later', 0, 'a')
  const recover = async () => {
    await restore()
    await cluster.recover()
    assert.equal(await cluster.values('later'), 'a')
    // The producer writes nothing, so no log shows its id.
    const initProducer = () => ask(world, 2, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 1 })
    await initProducer()
    await world.clock.advance(200)
    const { producerId } = await initProducer()
    assert.ok(producerId >= recoveryGaps.producerIds)
    return { producerId, ...(world.partition('t', 0) ?? assert.fail()) }
  }
  const [first, second] = [await recover(), await recover()]
  assert.ok(second.producerId > first.producerId + recoveryGaps.producerIds / 2, `${first.producerId}, then ${second.producerId}`)
  for (const epoch of ['leaderEpoch', 'partitionEpoch'] as const) assert.ok(second[epoch] > first[epoch] + recoveryGaps.epochs / 2, epoch)
  assert.deepEqual((await cluster.health()).problems, [])
})

test('reassignments that were in progress at the backup or at the restore lose no records', async () => {
  const cluster = await started(3)
  const { world } = cluster
  const begin = (topic: string, to: readonly NodeId[]) => cluster.admin((client) => reassign(client, [{ topic, partition: 0, to }]))
  for (const name of ['finished', 'begun']) {
    await createTopic(world, name, 1)
    await cluster.move(name, [2])
    await cluster.write(name, 0, 'early')
  }
  await world.stop(3)
  await begin('finished', [3])
  const restore = cluster.backUp()
  await cluster.start([3])
  await world.stop(4)
  await begin('begun', [3, 4])
  for (const name of ['finished', 'begun']) await cluster.write(name, 0, 'late')
  assert.deepEqual([world.partition('finished', 0)?.replicas, world.partition('begun', 0)?.addingReplicas], [[3], [3, 4]])
  await restore()
  await cluster.recover()
  for (const name of ['finished', 'begun']) assert.equal(await cluster.values(name), 'early,late')
  assert.deepEqual([world.partition('finished', 0)?.replicas, world.partition('begun', 0)?.replicas], [[3], [2, 3]])
  assert.deepEqual((await cluster.health()).problems, [])
})

test('a recovery keeps offsets and decided transactions, aborts open ones, and returns a deleted topic without its offsets', async () => {
  const cluster = await started(2, {
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '2',
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': '2',
    'transaction.state.log.min.isr': '1',
  })
  const { world } = cluster
  const deleted = await createTopic(world, 'deleted', 2)
  const restore = cluster.backUp()
  await createTopic(world, 't', 2)
  const names = ['t', 'deleted']
  for (const name of names) await cluster.write(name, 0, 'a')
  for (const keyType of [0, 1]) await ask(world, 2, apis.findCoordinator, { keyType, coordinatorKeys: ['any'] })
  await world.clock.advance(1_000)
  const [groups, transactions] = [() => world.leaderOf(OFFSETS_TOPIC, 0), () => world.leaderOf(TRANSACTIONS_TOPIC, 0)]
  const topics = names.map((name) => ({ name, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }] }))
  await ask(world, groups(), apis.offsetCommit, { groupId: 'g', memberId: '', generationIdOrMemberEpoch: -1, topics }, 9)
  await cluster.admin((client) => deleteTopic(client, { name: 'deleted', id: deleted }))
  const begin = async (transactionalId: string) => {
    const { producerId, producerEpoch } = await ask(world, transactions(), apis.initProducerId, {
      transactionalId,
      transactionTimeoutMs: 60_000,
    })
    const header = { producerId, producerEpoch, baseSequence: 0, isTransactional: true, timestamp: world.clock.wall() }
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from('b') }]) }] }]
    await ask(world, world.leaderOf('t', 0), apis.produce, { transactionalId, acks: -1, timeoutMs: 1_000, topicData }, 12)
    return { transactionalId, producerId, producerEpoch }
  }
  const [open, decided] = [await begin('open'), await begin('decided')]
  assert.equal((await ask(world, transactions(), apis.endTxn, { ...decided, committed: true })).errorCode, ErrorCode.NONE)
  await restore()
  // Only the decision commits the transaction: its marker and the CompleteCommit record are gone.
  await cluster.restart(() => {
    for (const id of cluster.brokers) {
      dropBatchesFrom(world, id, { topic: 't', partition: 0 }, 3)
      dropBatchesFrom(world, id, { topic: TRANSACTIONS_TOPIC, partition: 0 }, world.recordsOf(id, TRANSACTIONS_TOPIC, 0).length - 1)
    }
  })
  await cluster.recover()
  await world.clock.advance(8_000)

  const ended = await ask(world, transactions(), apis.endTxn, { ...open, committed: true })
  assert.equal(ended.errorCode, ErrorCode.PRODUCER_FENCED)
  await world.clock.advance(1_000)
  const fetch = {
    maxWaitMs: 0,
    minBytes: 0,
    isolationLevel: 1,
    topics: [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 }] }],
  }
  const read = (await ask(world, world.leaderOf('t', 0), apis.fetch, fetch, 12)).responses[0]?.partitions[0]
  assert.equal(read?.lastStableOffset, read?.highWatermark)
  assert.deepEqual(
    read?.abortedTransactions?.map((it) => [it.producerId, it.firstOffset]),
    [[open.producerId, 1]],
  )
  assert.equal(await cluster.values('deleted'), '')
  const request = { groups: [{ groupId: 'g', topics: names.map((name) => ({ name, partitionIndexes: [0] })) }] }
  const [group] = (await ask(world, groups(), apis.offsetFetch, request, 9)).groups
  assert.deepEqual(
    group?.topics.map((it) => it.partitions[0]?.committedOffset),
    [1, -1],
  )
})

test('held brokers log in SCRAM users, and apply the ACLs of the restored metadata to a recovery', async () => {
  const plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'
  const cluster = await started(2, {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config': plain,
    'listener.name.plaintext.scram-sha-256.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
    'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.controller.plain.sasl.jaas.config': plain,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:node',
  })
  const mechanism = 'SCRAM-SHA-256'
  const node = interBrokerSecurity(cluster.world.node(2).config)
  const logIn = (username: string) => (cluster.security = { ...node, sasl: { mechanism, username, password: 'secret' } })
  const addUser = (user: string, operation: 'ALTER' | 'DESCRIBE') =>
    cluster.admin(async (client) => {
      await setPassword(client, { user, mechanism, iterations: 4096 }, 'secret')
      const resource = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', patternType: 'LITERAL' } as const
      await createAcls(client, [{ ...resource, principal: `User:${user}`, host: '*', operation, permission: 'ALLOW' }])
    })
  cluster.security = node
  await addUser('operator', 'ALTER')
  await addUser('viewer', 'DESCRIBE')
  const restore = cluster.backUp()
  await addUser('later', 'ALTER')
  await cluster.admin((client) => createAdminTopic(client, { name: 't', partitions: 1, replicationFactor: 2 }))
  await restore()
  logIn('later')
  await assert.rejects(cluster.recover(), /credentials|authenticat/i)
  logIn('viewer')
  assert.ok(kindsOf((await cluster.health()).problems).includes('metadata-conflict'))
  await assert.rejects(cluster.recover(), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
  logIn('operator')
  assert.deepEqual((await cluster.recover()).conflictingBrokers, cluster.brokers)
  assert.equal(await cluster.values('t'), '')
})

test('the controller refuses a list of logs that is not valid', async () => {
  const cluster = await started(1)
  const { world } = cluster
  const restore = cluster.backUp()
  await createTopic(world, 't', 1)
  await restore()
  const partition = { partition: 0, latestEpoch: 0, holders: [2] }
  const topic = { name: 'a', topicId: world.prng.uuid(), sizeBytes: 1, partitions: [partition] }
  const lists = [
    [topic, topic],
    [{ ...topic, name: '../a' }],
    [{ ...topic, topicId: NO_UUID }],
    [{ ...topic, partitions: [] }],
    ...[{ partition: -1 }, { partition: 2 ** 31 - 1 }, { holders: [] }, { holders: [2, 2] }, { holders: [9] }].map((it) => [
      { ...topic, partitions: [{ ...partition, ...it }] },
    ]),
  ]
  for (const topics of lists) {
    const response = await ask(world, 2, apis.recoverMetadata, { validateOnly: false, brokers: [2], excludedBrokers: [], topics })
    assert.notEqual(response.errorCode, ErrorCode.NONE, JSON.stringify(topics))
  }
  assert.equal(world.image().topics.size, 0)
})

for (const [name, feature, level] of [
  ['without eligible leader replicas', ELR_VERSION, 0],
  ['at a metadata version that has no last known ELR', METADATA_VERSION, 21],
] as const) {
  test(`the most complete log is elected ${name}`, async () => {
    const cluster = new Cluster(2)
    const { world } = cluster
    const { disk, config } = world.node(controller)
    if (feature === METADATA_VERSION) writeBootstrap(disk, config.metadataLogDir, bootstrapRecords(level), world.clock.wall())
    await world.startAll()
    const featureUpdates = [{ feature: ELR_VERSION, maxVersionLevel: 0, upgradeType: 2 }]
    await ask(world, 2, apis.updateFeatures, { timeoutMs: requestMs, featureUpdates, validateOnly: false })
    assert.equal(world.image().features.level(feature), level)
    await createTopic(world, 't', 2)
    await cluster.move('t', [3, 2])
    const restore = cluster.backUp()
    await world.stop(3)
    await cluster.write('t', 0, 'a')
    await restore()
    await cluster.recover()
    assert.equal(await cluster.values('t'), 'a')
  })
}

for (const isInBackup of [true, false]) {
  test(`the schema registry waits for the recovery, and then continues (${isInBackup ? 'with' : 'without'} its topic in the backup)`, async () => {
    const cluster = await started(1, { ...registryProperties, 'offsets.topic.replication.factor': '1' })
    const { world } = cluster
    const register = async (name: string) => {
      await send(world, 2, 'GET /')
      return world.run(send(world, 2, `POST /subjects/${name}/versions`, avro(name)))
    }
    if (isInBackup) await register('A')
    const restore = cluster.backUp()
    await register('B')
    await createTopic(world, 'later', 1)
    await restore()
    assert.match((await register('C')).message, /metadata conflicts/)
    await cluster.recover()
    await cluster.values('_schemas')
    assert.equal((await register('C')).id, isInBackup ? recoveryGaps.schemaIds + 2 : 2)
  })
}
