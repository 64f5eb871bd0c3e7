// The commands and `health` on internal topics, against simulated clusters.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { evaluateHealth } from '../../admin/health/evaluate.ts'
import { readHealthState } from '../../admin/health/read-state.ts'
import { changeConfigs } from '../../admin/propagation.ts'
import { restoreTopic } from '../../admin/restore/restore-topic.ts'
import { plaintext } from '../../config/plaintext.ts'
import { topicProtectionKey } from '../../config/tables/internal-topics.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { ask, createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { Context } from './context.ts'
import { alter, remove } from './topic-actions.ts'

const namesSetting = /odradek\.internal\.topic\.protection\.enable=false/
const apply = { dryRun: false }

async function start(quorum: 'kraft' | 'zookeeper') {
  const world = new ClusterWorld(1, 1, { 'odradek.deleted.topic.retention.ms': '600000' }, { quorum })
  await world.startAll()
  for (const name of [OFFSETS_TOPIC, 'orders']) await createTopic(world, name, 1)
  const client = world.admin()
  /** A command without a terminal. */
  const script = (yes = false): Context => {
    const streams = { stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() }
    const terminal = { ...streams, env: {}, onInterrupt: () => {}, exit: () => {} }
    const connection = { bootstrap: [world.endpoint(1)], security: plaintext }
    return Object.assign(new Context(terminal, { output: 'table', timeout: 10_000, yes }, connection, new AbortController().signal), {
      client,
    })
  }
  const protect = (isEnabled: boolean) =>
    world.run(
      changeConfigs(client, {
        type: 'broker',
        name: '',
        changes: [{ name: topicProtectionKey.name, operation: 'set', value: String(isEnabled) }],
      }),
    )
  const warnings = async () => evaluateHealth(await world.run(readHealthState(client))).warnings.map((it) => it.kind)
  return { world, client, script, protect, warnings }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`a script that deletes all topics spares the internal ones (${quorum})`, async () => {
    const { world, script, protect } = await start(quorum)
    await assert.rejects(world.run(remove(script(), [OFFSETS_TOPIC], { dryRun: true })), namesSetting)
    await assert.rejects(world.run(remove(script(true), [OFFSETS_TOPIC, 'orders'], apply)), namesSetting)
    const { responses } = await ask(world, 1, apis.deleteTopics, { topicNames: [OFFSETS_TOPIC], timeoutMs: 5_000 }, 1)
    assert.equal(responses[0]?.errorCode, ErrorCode.POLICY_VIOLATION)
    assert.match(world.lines.find((it) => it.includes('Refused to delete')) ?? '', namesSetting)
    await protect(false)
    await assert.rejects(world.run(remove(script(), [OFFSETS_TOPIC], apply)), /without --yes/)
    assert.deepEqual([...world.image().topics.names()], [OFFSETS_TOPIC])
  })

  test(`health reports a lifted protection, a wrong policy and a deletion, which a restore undoes (${quorum})`, async () => {
    const { world, client, script, protect, warnings } = await start(quorum)
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: 'kept' }] }]
    await ask(world, 1, apis.offsetCommit, { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', topics }, 8)
    assert.deepEqual(await warnings(), [])
    await protect(false)
    await world.run(alter(script(true), OFFSETS_TOPIC, { ...apply, config: ['cleanup.policy=delete'] }))
    assert.deepEqual(await warnings(), ['internal-topics-unprotected', 'internal-topic-misconfigured'])
    await world.run(alter(script(true), OFFSETS_TOPIC, { ...apply, config: ['cleanup.policy=compact'] }))
    await world.run(remove(script(true), [OFFSETS_TOPIC], apply))
    await protect(true)
    assert.deepEqual(await warnings(), ['internal-topic-deleted'])
    await createTopic(world, OFFSETS_TOPIC, 1)
    assert.deepEqual(await warnings(), ['internal-topic-deleted'])

    const restore = () => world.run(restoreTopic(client, OFFSETS_TOPIC, { replace: true }))
    await assert.rejects(restore(), namesSetting)
    await protect(false)
    await restore()
    await protect(true)
    assert.deepEqual(await warnings(), [])
    const fetched = await ask(world, 1, apis.offsetFetch, { groupId: 'g', topics: null }, 7)
    assert.equal(fetched.topics[0]?.partitions[0]?.metadata, 'kept')
  })
}
