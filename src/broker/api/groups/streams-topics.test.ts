import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { InternalTopic } from '../../../coordinators/groups/streams/topology/configure.ts'
import { StatusCode } from '../../../coordinators/groups/streams/topology/topology.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Access } from '../../../network/server/authorization/access.ts'
import type { RequestOf } from '../../../network/server/handlers.ts'
import { contextOf, FakeBroker } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { StreamsTopicCreator, topicNamesProblem } from './streams-topics.ts'

const heartbeatIntervalMs = 1000
const topic = (name: string, partitions = 2): InternalTopic => ({ name, partitions, replicationFactor: 0, topicConfigs: null })

function setUp() {
  const clock = new ManualClock()
  const broker = new FakeBroker(clock)
  broker.stub = () => ({ topics: [] })
  const creator = new StreamsTopicCreator(broker)
  const status = [{ statusCode: StatusCode.MISSING_INTERNAL_TOPICS, statusDetail: 'Missing' }]
  const heartbeat = (topics: readonly InternalTopic[], access?: Access) =>
    creator.create(topics, status, { ...contextOf(0), ...(access === undefined ? {} : { access }) }, heartbeatIntervalMs)[0]?.statusDetail
  const requested = () => broker.seen.map(({ request }) => (request as RequestOf<'createTopics'>).topics.map(({ name }) => name))
  return { clock, broker, heartbeat, requested }
}

test('a topic has one request in flight, and a failure is reported until its retry', async () => {
  const { clock, broker, heartbeat, requested } = setUp()
  broker.stub = () => ({ topics: [{ name: 'c', errorCode: ErrorCode.INVALID_REPLICATION_FACTOR, errorMessage: 'too few brokers' }] })
  assert.equal(heartbeat([topic('c')]), 'Missing')
  assert.equal(heartbeat([topic('c')]), 'Missing')
  await clock.settle()
  assert.equal(heartbeat([topic('c')]), 'Missing; Creation failed: c (too few brokers).')
  await clock.advance(2 * heartbeatIntervalMs)
  assert.deepEqual(requested(), [['c']])
  heartbeat([topic('c')])
  await clock.settle()
  assert.deepEqual(requested(), [['c'], ['c']])
})

test('topics with many partitions are spread over several requests', async () => {
  const { clock, heartbeat, requested } = setUp()
  const topics = [topic('a', 4000), topic('b', 4000), topic('c')]
  heartbeat(topics)
  heartbeat(topics)
  await clock.settle()
  assert.deepEqual(requested(), [['a', 'c'], ['b']])
})

test('no topic is created unless the member may create all of them', async () => {
  const { clock, heartbeat, requested } = setUp()
  const allows: Access['has'] = (_, name) => name === 'allowed'
  const access = { authorize: allows, has: allows, hasOnAny: () => true, operations: () => 0, aclVersion: 0 }
  assert.equal(heartbeat([topic('allowed'), topic('denied')], access), 'Missing; Unauthorized to CREATE on topics denied.')
  heartbeat([topic('allowed')], access)
  await clock.settle()
  assert.deepEqual(requested(), [['allowed']])
})

test('the message about invalid names fits in a protocol string', () => {
  const message = topicNamesProblem(Array.from({ length: 100 }, (_, index) => `${index}${'€'.repeat(10_000)}`)) ?? ''
  assert.match(message, /and 80 more are not valid topic names\.$/)
  assert.ok(Buffer.byteLength(message) < 32_767)
})
