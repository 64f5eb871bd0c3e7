// @tier integration
// @needs only-cpu
// @seconds 4
// With --allow-loss, a switch or a recovery stops at any other loss, also at one that appears while its question is open.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { test } from 'node:test'
import { applyReset } from '../../admin/groups/reset-offsets.ts'
import { awaitMirrors } from '../../admin/mirrors/await-mirrors.ts'
import { describeMirrors } from '../../admin/mirrors/describe-mirrors.ts'
import { createLink } from '../../admin/mirrors/links.ts'
import * as switchOver from '../../admin/mirrors/switch-over.ts'
import { createTopic } from '../../admin/topic-changes.ts'
import { messageOf } from '../../base/log-text.ts'
import { TopicWriter } from '../../client/records/topic-writer.ts'
import { plaintext } from '../../config/plaintext.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { imageOf, restoreImage } from '../../sim/disk-image.ts'
import { bootstrapServersOf, startSites } from '../../sim/scenario/sites.ts'
import { Context } from './context.ts'
import { recover } from './metadata-recover.ts'
import { failback, failover } from './mirror-actions.ts'

/** Returns the standard error, and the error or "Done." `meanwhile` runs while a question is open, which the user then accepts. */
async function command(
  site: ClusterWorld,
  allowLoss: readonly string[],
  run: (context: Context, flags: { readonly allowLoss: readonly string[] }) => Promise<void>,
  meanwhile = (): Promise<unknown> => Promise.resolve(),
): Promise<string> {
  const [stdin, stdout, stderr] = [Object.assign(new PassThrough(), { isTTY: true }), new PassThrough(), new PassThrough()]
  const terminal = { stdin, stdout, stderr, env: {}, onInterrupt: () => {}, exit: () => {} }
  const flags = { output: 'table', timeout: 10_000, allowLoss }
  const context = new Context(terminal, flags, { bootstrap: site.endpoints, security: plaintext }, new AbortController().signal)
  Object.assign(context, { client: site.admin(), confirm: meanwhile })
  const outcome = await site.run(
    run(context, flags).then(() => 'Done.', messageOf),
    60_000,
  )
  return `${stderr.read() ?? ''}${outcome}`
}

async function write(site: ClusterWorld, topic: string): Promise<void> {
  const producer = await TopicWriter.open(site.admin(), { topic })
  producer.append({ key: null, value: Buffer.from('record'), headers: [] }, 0)
  await producer.flush()
}

async function addMirrored(east: ClusterWorld, west: ClusterWorld, name: string): Promise<void> {
  await createTopic(east.admin(), { name, partitions: 1 })
  await write(east, name)
  await awaitMirrors(west.admin(), {}, ({ topics }) =>
    topics.find((it) => it.name === name)?.partitions[0]?.highWatermark === 1 ? [] : ['Lagging.'],
  )
}

async function mirroredSites() {
  const properties = Object.fromEntries(
    ['offsets.topic.replication.factor', 'share.coordinator.state.topic.replication.factor', 'share.coordinator.state.topic.min.isr'].map(
      (it) => [it, '1'],
    ),
  )
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['[a-c]'] }))
  for (const name of ['a', 'b']) await west.run(addMirrored(east, west, name), 60_000)
  return { east, west }
}

const statesOf = async (site: ClusterWorld) => (await site.run(describeMirrors(site.admin()))).topics.map((it) => it.state).join()
const countOf = (site: ClusterWorld, topic: string) => site.recordsOf(site.leaderOf(topic, 0), topic, 0).length

test('a failover needs the name of each topic that still follows the source', async () => {
  const { east, west } = await mirroredSites()
  const run = (names: string[], topic?: string[], meanwhile?: () => Promise<void>) =>
    command(
      west,
      names,
      (context, flags) => failover(context, 'east', { ...flags, ...(topic && { topic, fenceSource: false }) }),
      meanwhile,
    )
  assert.match(await run(['incomplete:a']), /not name: incomplete:b\. .*--allow-loss=incomplete:a,incomplete:b .*Nothing was changed/)
  assert.match(await run(['incomplete:a', 'incomplete:b'], undefined, () => addMirrored(east, west, 'c')), /not name: incomplete:c\./)
  assert.equal(await statesOf(west), 'mirroring,mirroring,mirroring')
  assert.match(await run(['incomplete:a'], ['a']), /Done\.$/)
  assert.match(await run(['incomplete:b', 'incomplete:c']), /Done\.$/)
  assert.match(await run([]), /Done\.$/)
  assert.equal(await statesOf(west), 'stopped,stopped,stopped')
})

test('a failover needs the name of a topic or of the groups that the link has skipped', async () => {
  const { east, west } = await mirroredSites()
  for (const site of [west, east]) await site.run(createTopic(site.admin(), { name: 'c', partitions: 1 }).then(() => write(site, 'c')))
  // The group has another type on each site.
  for (const site of [west, east]) {
    const changes = [{ topic: 'a', partition: 0, newOffset: 1 }]
    await site.run(applyReset(site.admin(), { groupId: 'g', ...(site === east && { isShare: true }), changes }), 60_000)
  }
  await west.run(
    awaitMirrors(west.admin(), {}, ({ links }) => (links[0]?.problems.length === 2 ? [] : ['Not skipped.'])),
    120_000,
  )
  const run = (names: string[]) => command(west, names, (context, flags) => failover(context, 'east', flags))
  assert.match(await run(['incomplete:a', 'incomplete:b']), /not name: incomplete:c, skipped:groups\./)
  assert.match(await run(['incomplete:a', 'incomplete:b', 'incomplete:c', 'skipped:groups']), /Done\.$/)
})

test('a failback stops before it truncates a topic that diverged after the plan', async () => {
  const { east, west } = await mirroredSites()
  await west.run(switchOver.failover(west.admin(), 'east', { fencesSource: false }))
  await east.run(write(east, 'a'))
  const run = (names: string[], meanwhile?: () => Promise<void>) =>
    command(
      east,
      names,
      (context, flags) => failback(context, 'west', { ...flags, from: bootstrapServersOf(west), discard: true }),
      meanwhile,
    )
  assert.match(await run(['a'], () => write(east, 'b')), /--allow-loss=a,b .*No records were deleted, and the topics stay read-only\.$/)
  assert.deepEqual([await statesOf(east), countOf(east, 'a'), countOf(east, 'b')], ['fenced,fenced', 2, 2])
  assert.match(await run(['a', 'b']), /Done\.$/)
})

test('a recovery of the metadata needs unknown:topics', async () => {
  const world = new ClusterWorld(2, 1, {}, { quorum: 'kraft', controllers: 1, hasSeparateRoles: true })
  await world.startAll()
  const { disk, config } = world.node(1)
  const backup = imageOf(disk, config.metadataLogDir)
  await world.run(createTopic(world.admin(), { name: 'late', partitions: 1, replicationFactor: 1 }))
  await world.run(write(world, 'late'))
  await world.clock.advance(2_000)
  for (const id of [1, 2]) world.kill(id)
  restoreImage(disk, config.metadataLogDir, backup)
  for (const id of [1, 2]) world.start(id)
  await world.clock.advance(8_000)
  const run = (names: string[], dryRun = false) => command(world, names, (context) => recover(context, { excludeBroker: [], dryRun }))
  assert.match(await run(['late'], true), /pass --allow-loss=unknown:topics to the real run\.\nDone\.$/)
  assert.match(await run(['late']), /--allow-loss=unknown:topics .*Nothing was changed\.$/)
  assert.equal(world.image().topics.byName('late'), undefined)
  assert.match(await run(['unknown:topics']), /Done\.$/)
  assert.notEqual(world.image().topics.byName('late'), undefined)
})
