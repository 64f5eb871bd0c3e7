// Topics that change while a classic member or its view cannot see the change at once.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { AdminClient } from '../../network/client/admin-client.ts'
import { ClusterView } from '../../network/client/cluster-view.ts'
import { Connections } from '../../network/client/connections.ts'
import { standInId } from '../../network/client/stand-in-ids.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { networkTo } from '../../sim/client/other-brokers.ts'
import { startCluster } from '../fixture.test.ts'
import { commitOffsets } from './offsets.ts'
import type { PartitionRunner } from './partition-runner.ts'
import { Starts } from './starts.ts'
import type { ConsumerOptions } from './types.ts'

const properties = { 'group.initial.rebalance.delay.ms': '0' }
const subscription = { group: 'g', groupProtocol: 'classic', topics: ['a', 'b'] } as const
const ignore = (): void => {}

for (const exactlyOnce of [false, true])
  test(`a topic that returns with fewer partitions stops no other (exactlyOnce: ${exactlyOnce})`, async () => {
    const { world, open, run, until, createTopic, deleteTopic } = await startCluster({ properties })
    for (const name of subscription.topics) await createTopic(name, 2)
    const { client, host, events } = await open()
    // A start from `onAssign` is committed without a fetch.
    const consumer = client.consume({ ...subscription, exactlyOnce, onAssign: () => 0 }, ignore)
    await run(consumer.ready)
    host.freeze()
    await deleteTopic('b')
    await createTopic('b', 1)
    host.thaw()
    await world.clock.advance(2_000)
    await run(client.send('a', { value: 'later' }))
    await until(() => events.some((it) => it.type === 'committed' && it.offsets.some(({ offset }) => offset === 1)), 2_000)
    assert.equal(consumer.status().partitions.length, 3)
  })

test("a static leader that returns to a broker without KIP-814 assigns another member's new partitions", async () => {
  const { world, open, run, until, createTopic, growTopic } = await startCluster({ properties })
  for (const name of subscription.topics) await createTopic(name)
  const [first, second] = [await open({ profile: 'kafka-3.0' }), await open({ profile: 'kafka-3.0' })]
  const lead = () => first.client.consume({ ...subscription, topics: ['a'], instanceId: 'pod' }, ignore)
  const leader = lead()
  await run(leader.ready)
  const follower = second.client.consume({ ...subscription, topics: ['b'], instanceId: 'pod-2' }, ignore)
  await run(follower.ready)
  await run(leader.close())
  await run(lead().ready)
  await world.clock.advance(2_000)
  assert.ok(!second.events.some((it) => it.type === 'revoked'), 'the return causes no rebalance')
  await growTopic('b', 2)
  await until(() => follower.status().partitions.length === 2, 15_000)
})

test('during an upgrade, a view that has a topic id returns to a broker that gives ids', async () => {
  const { world, run, admin, createTopic, deleteTopic } = await startCluster({ brokers: 3 })
  await createTopic('a')
  const ports = world.clientPorts()
  const network = networkTo({ name: 'redpanda', upgradedNode: 3 }, world, ports)
  const view = new ClusterView(new AdminClient({ ...ports, network }, { bootstrap: world.endpoints, timeoutMs: 5_000 }), ['a'])
  view.update(await run(admin.toAny(apis.metadata, { topics: [{ name: 'a' }] })))
  await deleteTopic('a')
  await createTopic('a')
  for (let left = world.nodes.size; left > 0; left -= 1) await run(view.refresh())
  assert.equal(view.topic('a')?.id, world.image().topics.byName('a')?.id)
})

/** Delays the responses that complete a commit, until `release` is called. */
function holdCommits(t: TestContext) {
  const held: (() => void)[] = []
  const original = Reflect.get(Connections.prototype, 'send')
  const { mock } = t.mock.method(
    Connections.prototype,
    'send',
    async function (this: Connections, ...request: Parameters<Connections['send']>) {
      const response: unknown = await original.apply(this, request)
      if ([apis.offsetCommit.key, apis.endTxn.key].includes(request[1].key)) await new Promise<void>((resolve) => held.push(resolve))
      return response
    },
  )
  const release = (): void => {
    mock.restore()
    for (const resolve of held) resolve()
  }
  return { held, release }
}

interface Recreation {
  readonly offset: number
  readonly values: readonly string[]
  readonly exactlyOnce: boolean
  /** The member loses the partition before its commit is acknowledged. */
  readonly isCommitSlow?: boolean
}

/** A member without topic ids reads two records. The topic is then recreated with `values`, and the group has `offset` for it. */
async function readAfterRecreation(t: TestContext, options: Recreation) {
  const { world, open, run, until, admin, createTopic, deleteTopic } = await startCluster({ properties })
  await createTopic('a')
  const [{ client, host, events }, other] = [await open({ profile: 'redpanda' }), await open()]
  const send = (values: readonly string[]) =>
    run(
      other.client.send(
        'a',
        values.map((value) => ({ value })),
      ),
    )
  const handled: string[] = []
  const sessionTimeoutMs = 6_000
  const consumer = client.consume(
    { group: 'g', topics: ['a'], sessionTimeout: sessionTimeoutMs, exactlyOnce: options.exactlyOnce },
    ({ value }) => {
      handled.push(String(value))
    },
  )
  await run(consumer.ready)
  const commits = holdCommits(t)
  await send(['old 0', 'old 1'])
  await until(() => commits.held.length > 0)
  if (options.isCommitSlow !== true) commits.release()
  await deleteTopic('a')
  await until(() => consumer.status().partitions.length === 0)
  commits.release()
  await until(() => events.some((it) => it.type === 'committed' && it.offsets[0]?.offset === 2))
  // Odradek removes a deleted topic's offsets, so the test commits one. That needs a group without members.
  host.freeze()
  await world.clock.advance(2 * sessionTimeoutMs)
  await createTopic('a')
  // In Kafka 2.8, both topics have epoch 0, so the epoch reveals nothing.
  const leaderEpoch = world.image().topics.byName('a')?.partitions[0]?.leaderEpoch ?? assert.fail()
  const member = { groupId: 'g', memberId: '', memberEpoch: -1 }
  const offsets = [{ topic: 'a', topicId: standInId(null, 'a'), partition: 0, offset: options.offset, leaderEpoch }]
  assert.deepEqual(await run(commitOffsets(new ClusterView(admin), member, offsets)), [ErrorCode.NONE])
  await send(options.values)
  host.thaw()
  await until(() => handled.at(-1) === options.values.at(-1))
  return { handled: handled.slice(2), wasReported: events.some((it) => it.type === 'position-reset') }
}

for (const exactlyOnce of [false, true]) {
  const values = ['new 0', 'new 1', 'new 2', 'new 3']

  // Kafka checks that a commit's topic exists before it locks the group, so a commit during the deletion can remain.
  test(`without topic ids, a member's commit that outlives its topic skips no record (exactlyOnce: ${exactlyOnce})`, async (t) => {
    assert.deepEqual(await readAfterRecreation(t, { offset: 2, values, exactlyOnce }), { handled: values, wasReported: true })
  })

  test(`a commit that is acknowledged after its partition was lost skips no record (exactlyOnce: ${exactlyOnce})`, async (t) => {
    const result = await readAfterRecreation(t, { offset: 2, values, exactlyOnce, isCommitSlow: true })
    assert.deepEqual(result, { handled: values, wasReported: true })
  })

  test(`without topic ids, another member's commit in a recreated topic counts (exactlyOnce: ${exactlyOnce})`, async (t) => {
    assert.deepEqual(await readAfterRecreation(t, { offset: 1, values, exactlyOnce }), { handled: values.slice(1), wasReported: false })
  })
}

// After a truncation, or on a site that has diverged, the sample would cause a replay of the whole log. The epochs show where to continue.
test("a commit's sample applies only to another topic id in the same cluster", async () => {
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, committedOffset: 2, committedLeaderEpoch: 0, errorCode: 0 }] }]
  const toCoordinator = () => Promise.resolve({ errorCode: 0, topics, groups: [{ groupId: 'g', errorCode: 0, topics }] })
  const view = { clusterId: 'first', client: { ports: {} }, toCoordinator }
  const starts = new Starts(view as unknown as ClusterView, { emit: ignore, onError: assert.fail }, null)
  const sample = { baseOffset: 0 }
  const runner = (deletions: number) => {
    const topicId = standInId(view.clusterId, 'a', deletions)
    return { topic: 'a', partition: 0, topicId, state: 'new', committed: 2, epochs: { sample } } as PartitionRunner
  }
  const sampleFor = (deletions: number) =>
    new Promise(
      (resolve) => void starts.find([runner(deletions)], { group: 'g' } as ConsumerOptions, (_, it) => resolve(it.epochs?.sample)),
    )
  starts.onCommitted(runner(0))
  assert.equal(await sampleFor(1), sample)
  assert.equal(await sampleFor(0), undefined)
  view.clusterId = 'second'
  assert.equal(await sampleFor(0), undefined)
})
