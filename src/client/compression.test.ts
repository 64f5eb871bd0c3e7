// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createQueue } from '../admin/queues/create-queue.ts'
import { readBatchHeader } from '../protocol/records/batch-header.ts'
import type { ClusterWorld } from '../sim/cluster-world.ts'
import { startCluster } from './fixture.test.ts'

/** Above the default `max.message.bytes`, unless it is compressed. */
const large = 'tea '.repeat(300_000)

function codecsOf(world: ClusterWorld, topic: string): string[] {
  const log = world.bytesOf(1, topic, 0)
  const codecs: string[] = []
  for (let at = 0; at < log.length; at += 12 + log.readInt32BE(at + 8)) codecs.push(readBatchHeader(log, at).codec)
  return codecs
}

test('by default no batch is compressed, and a record that needs compression is refused with that advice', async () => {
  const { world, run, open, createTopic } = await startCluster()
  await createTopic('t')
  const { client } = await open()
  const burst = Array.from({ length: 40 }, () => ({ value: 'tea '.repeat(25_000) }))
  await run(client.send('t', burst))
  await run(client.transaction((it) => it.send('t', burst)))
  await assert.rejects(run(client.send('t', { value: large })), { code: 'MESSAGE_TOO_LARGE', stored: 'no', message: /use compression/ })
  assert.deepEqual(new Set(codecsOf(world, 't')), new Set(['none']))
  await run((await open({ codec: 'lz4' })).client.send('t', { value: large }))
  assert.equal(codecsOf(world, 't').at(-1), 'lz4')
})

for (const exactlyOnce of [false, true])
  test(`only a dead letter that needs compression gets it (exactlyOnce: ${exactlyOnce})`, async () => {
    const { world, run, open, until, createTopic } = await startCluster()
    for (const name of ['t', 'dead']) await createTopic(name)
    const writer = (await open({ codec: 'zstd' })).client
    for (const value of [large, 'tea '.repeat(1_000)]) await run(writer.send('t', { value }))
    const { client, events, codes } = await open()
    client.consume({ group: 'g', topics: ['t'], deadLetterTopic: 'dead', attempts: 1, exactlyOnce }, () => assert.fail('bad'))
    await until(() => events.filter((it) => it.type === 'dead-letter').length === 2)
    assert.deepEqual(codecsOf(world, 'dead').slice(0, 2), ['gzip', 'none'])
    assert.deepEqual(codes, ['HANDLER_FAILED', 'HANDLER_FAILED'])
  })

test('a job that needs compression passes its delay and a back-off', async () => {
  const { admin, run, open, until } = await startCluster()
  await run(createQueue(admin, { name: 'jobs', jobDelays: true, backoffMs: 70_000 }))
  await run((await open({ codec: 'lz4' })).client.send('jobs', { value: large, delay: 3_000 }))
  const { client, codes } = await open()
  const sizes: number[] = []
  client.work({ group: 'jobs', topics: ['jobs'] }, ({ value }) => {
    if (sizes.push(String(value).length) === 1) throw new Error('first attempt')
  })
  await until(() => sizes.length === 2, 200_000)
  assert.deepEqual([sizes, codes], [[large.length, large.length], ['HANDLER_FAILED']])
})
