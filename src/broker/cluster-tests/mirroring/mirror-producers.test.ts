// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { changeLink, createLink } from '../../../admin/mirrors/links.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import type { Peer } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, requestMs } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { openTransactions } from '../../mirroring/sync/source-transactions.ts'
import { contentOf } from '../../transactions/fixture.test.ts'
import { withoutFsync } from '../../../sim/without-fsync.ts'

/** Sends single requests to its current site, and returns the names of their errors. */
class RawProducer {
  identity = { producerId: -1, producerEpoch: -1 }
  private site: ClusterWorld
  private peer: Peer
  private readonly transactionalId: string
  private readonly versions: { readonly produce: number; readonly coordinator: number }

  constructor(site: ClusterWorld, transactionalId = '', versions = version1) {
    this.site = site
    this.peer = site.peer(1)
    this.transactionalId = transactionalId
    this.versions = versions
  }

  moveTo(site: ClusterWorld): void {
    this.site = site
    this.peer = site.peer(1)
  }

  async init(): Promise<string> {
    const transactionalId = this.transactionalId || null
    if (transactionalId !== null) await ask(this.site, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })
    return this.take(await ask(this.site, 1, apis.initProducerId, { transactionalId, transactionTimeoutMs: 60_000, ...this.identity }, 4))
  }

  /** Builds the batch again at each attempt, with a new timestamp. */
  async send(baseSequence: number, value: string, name = 't', timestamp = this.site.clock.wall()): Promise<string> {
    const transactionalId = this.transactionalId || null
    const header = { ...this.identity, baseSequence, isTransactional: transactionalId !== null, timestamp }
    const topicData = [{ name, partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from(value) }]) }] }]
    const body = { transactionalId, acks: -1, timeoutMs: 1000, topicData }
    const { responses } = await this.site.run(this.peer.request(apis.produce, this.versions.produce, body, { timeoutMs: requestMs }))
    return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1)
  }

  async add(): Promise<string> {
    const body = {
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.identity.producerId,
      v3AndBelowProducerEpoch: this.identity.producerEpoch,
      v3AndBelowTopics: [{ name: 't', partitions: [0] }],
    }
    const response = await ask(this.site, 1, apis.addPartitionsToTxn, body, this.versions.coordinator)
    return errorName(response.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode ?? -1)
  }

  /** Adds the partition if the client does that itself, and sends a batch. */
  async write(baseSequence: number, value: string): Promise<string> {
    const added = this.versions === version2 ? 'NONE' : await this.add()
    return added === 'NONE' ? this.send(baseSequence, value) : added
  }

  async end(result: 'commit' | 'abort', { losesResponse = false } = {}): Promise<string> {
    const body = { transactionalId: this.transactionalId, ...this.identity, committed: result === 'commit' }
    const response = await ask(this.site, 1, apis.endTxn, body, this.versions.coordinator)
    return losesResponse ? errorName(response.errorCode) : this.take(response)
  }

  private take({ errorCode, producerId, producerEpoch }: RawProducer['identity'] & { errorCode: number }): string {
    if (producerId >= 0) this.identity = { producerId, producerEpoch }
    return errorName(errorCode)
  }
}

const version1 = { produce: 9, coordinator: 3 }
const version2 = { produce: 12, coordinator: 5 }
const kafkajs = { produce: 7, coordinator: 1 }
const deferred = 'NOT_ENOUGH_REPLICAS'

async function expect(response: Promise<string>, error = 'NONE'): Promise<void> {
  assert.equal(await response, error)
}

async function start(...args: ConstructorParameters<typeof RawProducer>): Promise<RawProducer> {
  const producer = new RawProducer(...args)
  await expect(producer.init())
  return producer
}

async function twoSites(options?: Parameters<typeof startSites>[0]) {
  const { east, west } = await startSites(options)
  await createTopic(east, 't', 1)
  const link = async () => {
    await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['t'] }))
    await west.clock.advance(3_000)
  }
  const linkBack = async () => {
    const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
    await east.run(failback(east.admin(), plan))
    await east.clock.advance(3_000)
  }
  return { east, west, link, linkBack }
}

async function restart(site: ClusterWorld): Promise<void> {
  await site.stop(1)
  await site.startAll()
}

function valuesOf(site: ClusterWorld, topic = 't'): string {
  return contentOf(site.bytesOf(1, topic, 0))
    .filter((it) => it !== 'marker')
    .join(' ')
}

test("a moved producer that commits offsets with the source's topic id must abort", async () => {
  const { east, west, link } = await twoSites()
  const { identity } = await start(east, 'app', version2)
  await link()
  await west.run(failover(west.admin(), 'east'))
  const commit = async (topicId = '') => {
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }] }]
    const response = await ask(west, 1, apis.txnOffsetCommit, { transactionalId: 'app', groupId: 'g', ...identity, topics }, 6)
    return errorName(response.topics[0]?.partitions[0]?.errorCode ?? -1)
  }
  await expect(commit(east.image().topics.byName('t')?.id), 'TRANSACTION_ABORTABLE')
  await expect(commit(east.prng.uuid()), 'UNKNOWN_TOPIC_ID')
})

test("after a redirect, both sites accept a client that expects the other's cluster id", async () => {
  const { east, west, link } = await twoSites()
  const idOf = async (site: ClusterWorld) => (await ask(site, 1, apis.metadata, { topics: [] })).clusterId
  const [eastId, westId] = [await idOf(east), await idOf(west)]
  const greet = async (site: ClusterWorld, clusterId: string | null) => {
    const body = { clientSoftwareName: 'java', clientSoftwareVersion: '4.4', clusterId, nodeId: 1 }
    return errorName((await ask(site, 1, apis.apiVersions, body, 5)).errorCode)
  }
  await link()
  await expect(greet(west, eastId), 'REBOOTSTRAP_REQUIRED')
  await west.run(promote(west.admin(), 'east', { redirects: true }))
  await expect(greet(west, eastId))
  await expect(greet(east, westId))
  await expect(greet(west, 'another'), 'REBOOTSTRAP_REQUIRED')
})

test('after a switch, only an older librdkafka sees its first coordinator lookup fail', async () => {
  const { west, link } = await twoSites()
  const lookUpTwice = async (clientSoftwareVersion: string) => {
    const [peer, options] = [west.peer(1), { timeoutMs: requestMs }]
    await west.run(peer.request(apis.apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion }, options))
    const lookUp = async () => errorName((await west.run(peer.request(apis.findCoordinator, 2, { key: 'g' }, options))).errorCode)
    return [await lookUp(), await lookUp()]
  }
  await ask(west, 1, apis.findCoordinator, { coordinatorKeys: ['g'] })
  await link()
  assert.deepEqual(await lookUpTwice('2.0.2'), ['NONE', 'NONE'])
  await west.run(failover(west.admin(), 'east'))
  assert.deepEqual(await lookUpTwice('2.0.2'), ['COORDINATOR_NOT_AVAILABLE', 'NONE'])
  assert.deepEqual(await lookUpTwice('2.16.0'), ['NONE', 'NONE'])
})

test('two producers with one id store each record once, in mirrored and in local topics', async () => {
  const { east, west, link } = await twoSites()
  await createTopic(west, 'local', 1)
  const [moved, local] = [await start(east), await start(west)]
  assert.deepEqual(moved.identity, local.identity)
  await link()
  await west.run(failover(west.admin(), 'east'))
  moved.moveTo(west)
  for (const sequence of [0, 1, 0, 1, 2]) {
    await expect(local.send(sequence, `l${sequence}`, 'local'))
    await expect(moved.send(sequence, `m${sequence}`, 'local'))
  }
  assert.equal(valuesOf(west, 'local'), 'l0 m0 l1 m1 l2 m2')

  // The mirror is empty, because the producer's first batches were lost.
  await expect(moved.send(7, 'm7'))
  local.identity.producerEpoch = 1
  await expect(local.send(0, 'l0'))
  await expect(moved.send(8, 'm8'), deferred)
  await expect(moved.send(8, 'm8'))
  assert.equal(valuesOf(west), 'm7 l0 m8')
})

test('retries across a promotion are stored once and in order, also after a restart and on the way back', async () => {
  const { east, west, link, linkBack } = await twoSites()
  await createTopic(east, 'local', 1)
  const producer = await start(east)
  await expect(producer.send(0, 'x', 'local'))
  await expect(producer.send(0, 'a'))
  await expect(producer.send(1, 'b'))
  await link()
  await west.run(promote(west.admin(), 'east'))
  await restart(west)
  producer.moveTo(west)
  await expect(producer.send(3, 'd'), deferred)
  await expect(producer.send(4, 'e'), 'NOT_LEADER_OR_FOLLOWER')
  for (const [sequence, value] of ['a', 'b', 'c', 'd', 'e'].entries()) await expect(producer.send(sequence, value))
  await linkBack()
  await east.run(promote(east.admin(), 'west'))
  producer.moveTo(east)
  await expect(producer.send(4, 'e'))
  await expect(producer.send(5, 'f'))
  assert.equal(valuesOf(east), 'a b c d e f')
  await expect(producer.send(9, 'y', 'local'), deferred)
  await expect(producer.send(9, 'y', 'local'))
})

test('a late request of an abandoned connection is not stored again', async () => {
  const { west, link } = await twoSites()
  await createTopic(west, 'local', 1)
  const [abandoned, reconnected] = [await start(west), new RawProducer(west)]
  reconnected.identity = abandoned.identity
  await link()
  await expect(abandoned.send(0, '0', 'local'))
  for (let sequence = 0; sequence < 8; sequence++) await expect(reconnected.send(sequence, `${sequence}`, 'local'))
  for (const sequence of [1, 2]) await expect(abandoned.send(sequence, `${sequence}`, 'local'), deferred)
  assert.equal(valuesOf(west, 'local'), '0 1 2 3 4 5 6 7')
})

/** Two connections of one producer after a redirect. The first has stored "a". */
async function redirectedProducer(laterEpoch: number) {
  const { east, west, link } = await twoSites()
  const [abandoned, reconnected] = [await start(east), new RawProducer(west)]
  reconnected.identity = { ...abandoned.identity, producerEpoch: laterEpoch }
  await link()
  await west.run(promote(west.admin(), 'east', { redirects: true }))
  abandoned.moveTo(west)
  await expect(abandoned.send(0, 'a'))
  return { west, abandoned, reconnected }
}

test("a late request from before a moved producer's epoch bump is not stored again, whatever its timestamp", async () => {
  const { west, abandoned, reconnected } = await redirectedProducer(1)
  const createdAt = west.clock.wall()
  for (const [sequence, value] of 'b c d e f g'.split(' ').entries())
    await expect(reconnected.send(sequence, value, 't', createdAt - sequence))
  const errors = [await abandoned.send(1, 'b', 't', createdAt), await abandoned.send(2, 'c', 't', createdAt - 1)]
  assert.equal(valuesOf(west), 'a b c d e f g')
  assert.deepEqual(errors, [deferred, deferred])
})

for (const epoch of [0, 1]) {
  test(`the late retry of a deferred batch is not stored again after its producer has continued in epoch ${epoch}`, async () => {
    const { west, abandoned, reconnected } = await redirectedProducer(epoch)
    await expect(abandoned.send(2, 'c'), deferred)
    const firstSequence = epoch === 0 ? 1 : 0
    for (const [index, value] of 'b c d e f g h i'.split(' ').entries()) await expect(reconnected.send(firstSequence + index, value))
    const errors = [await abandoned.send(3, 'd'), await abandoned.send(1, 'b'), await abandoned.send(2, 'c')]
    assert.equal(valuesOf(west), 'a b c d e f g h i')
    assert.deepEqual(errors, [deferred, deferred, deferred])
  })
}

test('a producer retries only once when another producer with its id writes in a higher epoch', async () => {
  const { west, abandoned: lower, reconnected: higher } = await redirectedProducer(1)
  const createdAt = west.clock.wall()
  await expect(higher.send(0, 'h0'))
  await expect(lower.send(1, 'l1', 't', createdAt), deferred)
  for (const sequence of [1, 2, 3]) {
    await expect(higher.send(sequence, `h${sequence}`))
    await expect(lower.send(sequence, `l${sequence}`, 't', createdAt))
  }
  assert.equal(valuesOf(west), 'a h0 h1 l1 h2 l2 h3 l3')
})

test('a deferred batch does not pass an earlier batch that is rejected again', async () => {
  const { west, link } = await twoSites()
  await createTopic(west, 'local', 1)
  const producer = await start(west)
  await link()
  await expect(producer.send(0, 'a', 'local'))
  for (let attempt = 0; attempt < 2; attempt++) {
    await expect(producer.send(1, 'b'.repeat(1_100_000), 'local'), 'MESSAGE_TOO_LARGE')
    await expect(producer.send(2, 'c', 'local'), deferred)
  }
  await expect(producer.send(1, 'b', 'local'))
  await expect(producer.send(2, 'c', 'local'))
  assert.equal(valuesOf(west, 'local'), 'a b c')
})

test('a transaction that spans a failover cannot commit, and its producer continues after one abort, in both directions', async () => {
  const { east, west, link, linkBack } = await twoSites()
  const zombie = await start(east, 'one')
  const [one, two, old] = [await start(east, 'one'), await start(east, 'two', version2), await start(east, 'old', kafkajs)]
  const replaced = await start(east, 'replaced')
  for (const [site, name, connect] of [
    [west, 'east', link],
    [east, 'west', linkBack],
  ] as const) {
    await connect()
    await site.run(failover(site.admin(), name))
    for (const producer of [zombie, one, two, old, replaced]) producer.moveTo(site)
    await expect(zombie.init(), 'PRODUCER_FENCED')
    if (site === west) await start(site, 'replaced')
    await expect(replaced.init(), 'PRODUCER_FENCED')

    await expect(one.write(5, 'part'), 'UNKNOWN_PRODUCER_ID')
    await expect(two.write(0, 'part'), 'TRANSACTION_ABORTABLE')
    await expect(old.write(5, 'part'), 'INVALID_TXN_STATE')
    for (const producer of [one, two, old]) {
      await expect(producer.end('commit'), 'UNKNOWN_PRODUCER_ID')
      await expect(producer.end('abort', { losesResponse: true }))
      await expect(producer.end('abort'))
      if (producer === one) await expect(one.init())
      await expect(producer.write(producer === old ? 6 : 0, 'whole'))
      await expect(producer.end('commit'))
    }
  }
  assert.equal(valuesOf(east), 'whole whole whole whole whole whole')
})

test('a failover aborts the open transactions of the source', async () => {
  const { east, west, link } = await twoSites()
  await link()
  const producer = await start(east, 'one')
  await expect(producer.write(0, 'part'))
  await west.run(failover(west.admin(), 'east'))
  await expect(producer.end('commit'), 'UNKNOWN_PRODUCER_ID')
})

test('a failback after a drill aborts the open transactions of the old source, instead of waiting for them', async () => {
  const { east, west, link } = await twoSites()
  await link()
  const producer = await start(east, 'one')
  await expect(producer.write(0, 'part'))
  await west.run(failover(west.admin(), 'east', { fencesSource: false }))
  const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
  await east.run(failback(east.admin(), plan, { waitMs: 10_000 }))
  await expect(producer.end('commit'), 'UNKNOWN_PRODUCER_ID')
})

test('a failover reports that a source which runs Kafka cannot be fenced', async () => {
  const { west, link } = await twoSites({ east: { wrapHandlers: ({ describeMirrors: _missing, ...others }) => others } })
  await link()
  const report = await west.run(failover(west.admin(), 'east'))
  assert.equal(report.sourceFence, 'unsupported')
})

test('a producer that returns before the link has copied its id cannot commit a part of its transaction', async () => {
  const { east, west, link, linkBack } = await twoSites()
  await link()
  await west.run(failover(west.admin(), 'east'))
  const producer = await start(east, 'old', kafkajs)
  await linkBack()
  await east.run(changeLink(east.admin(), 'pause', 'west'))
  producer.moveTo(west)
  await ask(west, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: ['old'] })
  await west.clock.advance(2_000)
  await expect(producer.end('abort'))
  await expect(producer.write(0, 'first part'))
  await east.run(failover(east.admin(), 'west'))
  producer.moveTo(east)
  await expect(producer.write(0, 'second part'), 'INVALID_TXN_STATE')
  await expect(producer.end('commit'), 'UNKNOWN_PRODUCER_ID')
  await expect(producer.end('abort'))
  await expect(producer.write(0, 'whole'))
  await expect(producer.end('commit'))
  assert.equal(valuesOf(east), 'whole')
})

test('a moved producer cannot join or end the transaction of a local producer with its id', async () => {
  const { east, west, link } = await twoSites()
  const [moved, local] = [await start(east, 'moved'), await start(west, 'local')]
  assert.deepEqual(moved.identity, local.identity)
  await link()
  await west.run(failover(west.admin(), 'east'))
  moved.moveTo(west)
  await expect(local.write(0, 'local'))
  await expect(moved.send(1, 'part'), 'INVALID_TXN_STATE')
  await expect(moved.end('abort'))
  await expect(moved.add(), 'UNKNOWN_PRODUCER_ID')
  await expect(moved.init())
  await expect(moved.write(0, 'moved'))
  await expect(local.end('commit'))
  assert.equal(valuesOf(west), 'local moved')
})

test('an idempotent producer with a higher epoch does not fence a transactional one with its id', async () => {
  const { east, west, link } = await twoSites()
  const [moved, local] = [await start(east), await start(west, 'local')]
  assert.deepEqual(moved.identity, local.identity)
  await link()
  await west.run(failover(west.admin(), 'east'))
  moved.moveTo(west)
  moved.identity.producerEpoch = 3
  await expect(local.add())
  await expect(moved.send(0, 'a'))
  await expect(local.end('abort'))
  await expect(local.write(0, 'b'), deferred)
  await expect(local.send(0, 'b'))
  await expect(moved.send(1, 'c'), deferred)
  await expect(local.end('commit'))
  await expect(local.add())
  await expect(moved.send(1, 'c'))
  assert.equal(valuesOf(west), 'a b c')
})

test('a producer follows to a site that has no __transaction_state', async () => {
  const { east, west, link } = await twoSites()
  await link()
  await west.run(failover(west.admin(), 'east'))
  const producer = await start(east, 'late', version2)
  producer.moveTo(west)
  await expect(producer.write(0, 'part'), 'TRANSACTION_ABORTABLE')
  await expect(producer.init())
  await expect(producer.write(0, 'whole'))
})

test('the result that a cancelled promotion copied does not commit a later transaction after a failover', async () => {
  const { east, west, link } = await twoSites()
  const producer = await start(east, 'app')
  await expect(producer.write(0, 'whole'))
  await expect(producer.end('commit'))
  await link()
  const { owners } = await ask(east, 1, apis.moveTransactions, { copies: [] })
  assert.equal(owners[0]?.isCommitted, true)
  assert.equal((await ask(west, 1, apis.moveTransactions, { copies: owners, isFinal: true })).errorCode, 0)
  await west.run(failover(west.admin(), 'east', { fencesSource: false }))
  await expect(producer.write(1, 'lost'))
  producer.moveTo(west)
  await expect(producer.end('commit'), 'UNKNOWN_PRODUCER_ID')
})

test("after a loss, a mirror does not take its source's open transaction for a forgotten one", async () => {
  const events: string[] = []
  const { east, west, link } = await twoSites({ west: { properties: withoutFsync, onLine: (it) => void events.push(it.event) } })
  await start(west, 'local')
  west.kill(1, true)
  await west.startAll()
  await link()
  assert.ok((west.partition(TRANSACTIONS_TOPIC, 0)?.lossyEpoch ?? -1) >= 0)
  await expect((await start(east, 'app')).write(0, 'open'))
  await west.clock.advance(10_000)
  assert.deepEqual([contentOf(west.bytesOf(1, 't', 0)), events.includes('forgotten-transaction-aborted')], [['open'], false])
})

test('an interrupted producer survives, and a retried commit gets its true result after a promotion', async () => {
  const { east, west, link } = await twoSites()
  const [stays, moves] = [await start(east, 'stays', kafkajs), await start(east, 'moves')]
  const committed = [await start(east, 'one'), await start(east, 'two', version2)]
  await link()
  for (const producer of [stays, moves]) await expect(producer.write(0, 'open'))
  assert.deepEqual(await east.run(openTransactions(east.admin(), ['other'], { abort: true })), [])
  const aborted = await east.run(openTransactions(east.admin(), ['t'], { abort: true }))
  assert.deepEqual(
    aborted?.map((it) => it.transactionalId),
    ['stays', 'moves'],
  )
  await restart(east)
  for (const producer of [stays, ...committed]) producer.moveTo(east)
  await expect(stays.write(1, 'part'), 'INVALID_TXN_STATE')
  await expect(stays.end('commit'), 'UNKNOWN_PRODUCER_ID')
  await expect(stays.end('abort'))
  for (const producer of [stays, ...committed]) {
    await expect(producer.write(producer === stays ? 1 : 0, 'whole'))
    await expect(producer.end('commit', { losesResponse: true }))
  }

  await west.run(promote(west.admin(), 'east'))
  await expect(stays.add(), 'POLICY_VIOLATION')
  for (const producer of [stays, moves, ...committed]) producer.moveTo(west)
  for (const producer of committed) {
    await expect(producer.end('commit', { losesResponse: true }))
    await expect(producer.end('commit'))
  }
  await expect(moves.end('commit'), 'UNKNOWN_PRODUCER_ID')
  await expect(stays.add())
  await expect(stays.end('commit'), 'UNKNOWN_PRODUCER_ID')
})
