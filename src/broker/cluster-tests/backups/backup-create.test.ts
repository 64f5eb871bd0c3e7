// @tier integration
// @needs only-cpu
// @seconds 16
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup, type CreateOptions } from '../../../admin/backup/create.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { alterQuotas } from '../../../admin/quotas.ts'
import { deleteRecords, planDeletion } from '../../../admin/records/delete-records.ts'
import { createTopic as createTopicWith, deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import type { FetchResponse } from '../../../protocol/messages/fetch.ts'
import { batchOf, createTopic, produceRaw, recordsIn, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { imageOf, restoreImage } from '../../../sim/disk-image.ts'
import { MemoryBucket } from '../../../sim/tiered-storage/memory-bucket.ts'

const longMs = 3_600_000
const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '1000', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0' }
const padded = (count: number, bytes = 1_000): string[] => Array.from({ length: count }, (_, at) => `k${at}=${'x'.repeat(bytes)}`)

/** Topic t has a replica on every node. */
async function setUp(nodes = 1, configs: Record<string, string> = {}, properties: Record<string, string> = {}) {
  const world = new ClusterWorld(nodes, 1, { 'log.cleaner.backoff.ms': '200', ...properties })
  await world.startAll()
  await createTopic(world, 't', nodes, configs)
  const bucket = new MemoryBucket(world.clock)
  const admin = world.admin()
  const producer = world.client()
  const repository = new Repository(bucket.open(), admin)
  /** 'a=1' is a record, and 'a' a tombstone. */
  const send = (text: string, topic = 't', partition = 0) => {
    const [key = '', value] = text.split('=')
    const record = { key: Buffer.from(key), value: value === undefined ? null : Buffer.from(value) }
    return producer.produce({ topic, partition }, [record], { timeoutMs: requestMs })
  }
  const write = async (texts: readonly string[], topic = 't', partition = 0): Promise<void> => {
    for (const text of texts) await world.run(send(text, topic, partition))
  }
  const start = (options: CreateOptions = {}, client = admin) => createBackup(client, bucket.open(), options)
  const read = async (id: string, topic = 't', index = 0) => {
    const { topics } = await world.run(repository.readManifest(id))
    const partition = topics.find((it) => it.name === topic)?.partitions[index] ?? assert.fail(`no ${topic}-${index}`)
    const objects = await world.run(Promise.all(partition.objects.map((it) => repository.readObject(it))))
    const records = recordsIn(Buffer.concat(objects)).filter((it) => it.offset >= partition.logStartOffset)
    return { ...partition, texts: records.map(({ key, value }) => (value === null ? String(key) : `${String(key)}=${String(value)}`)) }
  }
  const compact = async (rounds = 10): Promise<void> => {
    for (let round = 0; round < rounds; round += 1) {
      await write(['filler=x'])
      await world.clock.advance(400)
    }
  }
  const deleteBefore = async (offset: number) => deleteRecords(admin, await planDeletion(admin, { topic: 't' }, { type: 'offset', offset }))
  const backUp = (options: CreateOptions = {}) => world.run(start(options), longMs)
  return { world, bucket, admin, send, write, start, backUp, read, compact, deleteBefore }
}

test('a later run copies only new records, and drops the objects below the log start', async () => {
  const { world, write, backUp, read, deleteBefore } = await setUp()
  await write(['a=1', 'b=2'])
  const first = await backUp()
  assert.deepEqual([(await read(first.id)).texts, first.omissions], [['a=1', 'b=2'], []])
  assert.equal((await backUp()).copiedBytes, 0)
  await write(['c=3'])
  const third = await backUp()
  assert.deepEqual([(await read(third.id)).texts, third.copiedBytes], [['a=1', 'b=2', 'c=3'], first.copiedBytes / 2])
  await world.run(deleteBefore(2))
  const trimmed = await backUp()
  assert.deepEqual([(await read(trimmed.id)).texts, trimmed.objectCount, trimmed.copiedBytes], [['c=3'], 1, 0])
  assert.equal((await backUp({ isFull: true })).copiedBytes, third.copiedBytes)
  await assert.rejects(backUp({ topics: ['t', 'typo.*'] }), /No topic matches 'typo\.\*'/)

  await world.run(deleteTopic(world.admin(), { name: 't', id: NO_UUID }))
  await createTopic(world, 't', 1)
  await write(['x=1', 'y=2', 'z=3', 'w=4'])
  assert.deepEqual((await read((await backUp()).id)).texts, ['x=1', 'y=2', 'z=3', 'w=4'])
})

test('a log that repeats its offsets and epochs with other records is copied again', async () => {
  const { world, write, backUp, read } = await setUp()
  await write(['a=1'])
  await world.stop(1)
  const { disk } = world.node(1)
  const image = imageOf(disk, '/data')
  for (const text of ['lost', 'kept']) {
    restoreImage(disk, '/data', image)
    world.start(1)
    await world.untilAllServe()
    await produceRaw(world, 1, { topic: 't', partition: 0 }, batchOf(text))
    const { id, drops } = await backUp()
    assert.deepEqual((await read(id)).texts, ['a=1', `null=${text}`])
    assert.deepEqual(
      drops.map((it) => it.kind),
      text === 'kept' ? ['truncated'] : [],
    )
    await world.stop(1)
  }
})

test('a compacted partition is continued until a tombstone has vanished unseen', async () => {
  const { write, backUp, read, compact } = await setUp(1, compacted)
  await write(['a=1', 'b=1'])
  await backUp()
  await write(['b=2'])
  await compact()
  assert.deepEqual((await read((await backUp()).id)).texts.slice(0, 3), ['a=1', 'b=1', 'b=2'])
  await write(['a'])
  await compact()
  const { texts } = await read((await backUp()).id)
  assert.deepEqual(
    texts.filter((it) => it !== 'filler=x'),
    ['b=2'],
  )
})

test('a cut is taken again if records below it are deleted before they are copied', async () => {
  const { world, send, write, start, read, deleteBefore } = await setUp()
  await write(['a=1'])
  const client = world.admin()
  let [cuts, isArmed] = [0, true]
  const { connections } = client
  const sendRequest = connections.send.bind(connections)
  // Two records are written just before the first cut, and the first of them is deleted just before its fetch.
  let written: Promise<unknown> = Promise.resolve()
  connections.send = async (endpoint, api, body, options) => {
    await written
    if (cuts === 1 && isArmed && options.connection?.startsWith('backup-') === true) {
      isArmed = false
      await deleteBefore(2)
    }
    return sendRequest(endpoint, api, body, options)
  }
  let previous = ''
  const onProgress = ({ phase }: { phase: string }): void => {
    if (phase === 'cut' && previous !== 'cut' && ++cuts === 1) written = send('b=2').then(() => send('c=3'))
    previous = phase
  }
  const { id } = await world.run(start({ onProgress }, client))
  const { logStartOffset, texts } = await read(id)
  assert.deepEqual([cuts, logStartOffset, texts], [2, 2, ['c=3']])
})

test('a log whose last offsets have no batch is backed up to its end offset', async () => {
  const { world, write, start, read } = await setUp()
  await write(['a=1'])
  await world.run(start())
  await write(['b=2'])
  const client = world.admin()
  const { connections } = client
  const sendRequest = connections.send.bind(connections)
  // Odradek's cleaner keeps the last batch, so the responses hide it instead.
  connections.send = async (endpoint, api, body, options) => {
    const response = await sendRequest(endpoint, api, body, options)
    if (api.name === 'Fetch')
      for (const it of (response as unknown as FetchResponse).responses.flatMap((topic) => topic.partitions))
        if (it.records?.length && it.records.readBigInt64BE(0) === 1n) Object.assign(it, { records: null })
    return response
  }
  const { texts, endOffset } = await read((await world.run(start({ waitMsMax: 10_000 }, client))).id)
  assert.deepEqual([texts, endOffset], [['a=1'], 2])
})

test('a topic whose records are deleted after every cut gets a backup with an omission', async () => {
  const { world, send, start, read, deleteBefore } = await setUp()
  const client = world.admin()
  const { connections } = client
  const sendRequest = connections.send.bind(connections)
  let [endOffset, phaseNow] = [0, '']
  let written: Promise<unknown> = Promise.resolve()
  connections.send = async (endpoint, api, body, options) => {
    await written
    if (phaseNow === 'cut' && options.connection?.startsWith('backup-') === true) await deleteBefore(endOffset - 1)
    return sendRequest(endpoint, api, body, options)
  }
  const onProgress = ({ phase }: { phase: string }): void => {
    if (phase === 'cut' && phaseNow !== 'cut') {
      endOffset += 2
      written = send('finished=1').then(() => send('waiting=1'))
    }
    phaseNow = phase
  }
  const { id, omissions } = await world.run(start({ onProgress }, client), longMs)
  const { logStartOffset, texts } = await read(id)
  assert.deepEqual([logStartOffset, texts], [21, ['waiting=1']])
  assert.match(omissions.join(), /^Records of t-0 were deleted between the cut and their copy/)
})

test('a run ends under a write rate above its throttle, and keeps to the throttle', async () => {
  const { world, admin, send, write, start, read } = await setUp()
  await write(padded(10))
  let isWriting = true
  const writer = async (): Promise<void> => {
    while (isWriting) await send(padded(1)[0] ?? '').then(() => admin.sleep(400))
  }
  const writing = writer()
  const startedAt = world.clock.mono()
  const { id, copiedBytes } = await world.run(start({ throttleBytesPerSecond: 2_000 }), longMs)
  assert.ok(copiedBytes <= 2 * (world.clock.mono() - startedAt + 500))
  isWriting = false
  await world.run(writing)
  const { texts, endOffset } = await read(id)
  assert.ok(endOffset > 10)
  assert.equal(texts.length, endOffset)
})

test('a run continues after the loss of its bootstrap broker, which is also the leader', async () => {
  const { world, write, start, read } = await setUp(3)
  const texts = padded(20)
  await write(texts)
  const leader = world.leaderOf('t', 0)
  const client = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(leader)], timeoutMs: requestMs })
  world.clock.after(1_000, () => world.kill(leader))
  const backup = await world.run(start({ throttleBytesPerSecond: 10_000 }, client), longMs)
  assert.deepEqual([(await read(backup.id)).texts, backup.copiedBytes], [texts, backup.sizeBytes])
})

test('a full target and an interrupt publish nothing, and the next run continues the interrupted one', async () => {
  const { world, bucket, write, start, backUp, read } = await setUp()
  const texts = padded(5, 900_000)
  await write(texts)
  bucket.fault = ({ operation, key }) => (operation === 'put' && key.includes('/objects/') ? { problem: 'access-denied' } : null)
  await assert.rejects(backUp(), { name: 'StoreError' })
  assert.deepEqual(bucket.keys(), [])
  bucket.fault = () => null
  const client = world.admin()
  bucket.onChange = (key) => {
    if (key.includes('/objects/')) client.close()
  }
  await assert.rejects(world.run(start({ throttleBytesPerSecond: 2_000_000 }, client)), { code: 'CANCELLED' })
  assert.ok(!bucket.keys().some((it) => it.endsWith('.manifest')))
  const { id, copiedBytes, sizeBytes } = await backUp()
  assert.ok(copiedBytes < sizeBytes / 2)
  assert.ok((await read(id)).texts.join() === texts.join())
})

test('a run obeys a client quota', async () => {
  const { world, admin, write, backUp, read } = await setUp(1, {}, { 'quota.window.num': '2' })
  await write(padded(20))
  await world.run(alterQuotas(admin, { 'client-id': null }, new Map([['consumer_byte_rate', 3_000]])))
  await world.clock.advance(200)
  const startedAt = world.clock.mono()
  assert.equal((await read((await backUp()).id)).texts.length, 20)
  assert.ok(world.clock.mono() - startedAt > 3_000)
})

test('slow remote reads are awaited, and an unreadable remote tier is an omission', async () => {
  const properties = {
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': 'file:///bucket',
    'remote.log.manager.task.interval.ms': '500',
    'log.retention.check.interval.ms': '500',
  }
  const { world, write, backUp, read } = await setUp(1, { 'remote.storage.enable': 'true', 'local.retention.ms': '1' }, properties)
  await write(['a=1', 'b=2'])
  const log = () => [...(world.node(1).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't')?.log
  await world.until(() => log()?.localLogStartOffset === 2, 60_000)
  world.bucket.fault = () => ({ problem: 'unavailable' })
  assert.match((await backUp({ waitMsMax: 3_000 })).omissions.join(), /t-0 \(no copy\).*Cannot read t-0 at offset 0/)
  world.bucket.fault = () => ({ delayMs: 3_000 })
  assert.deepEqual((await read((await backUp()).id)).texts, ['a=1', 'b=2'])
})

test('unchanged partitions are verified in shared fetches', async () => {
  const { world, admin, write, start, backUp } = await setUp()
  await world.run(createTopicWith(admin, { name: 'wide', partitions: 40 }))
  for (let partition = 0; partition < 40; partition += 1) await write(['a=1'], 'wide', partition)
  assert.equal((await backUp()).objectCount, 40)
  const client = world.admin()
  const { connections } = client
  const sendRequest = connections.send.bind(connections)
  let fetches = 0
  connections.send = (endpoint, api, body, options) => {
    if (api.name === 'Fetch') fetches += 1
    return sendRequest(endpoint, api, body, options)
  }
  const { copiedBytes, objectCount } = await world.run(start({}, client))
  assert.deepEqual([copiedBytes, objectCount, fetches], [0, 40, 4])
})

test('steady topic creation does not prevent a backup, which names the topic that it lacks', async () => {
  const { world, admin, write, start, read } = await setUp()
  await write(['a=1'])
  const client = world.admin()
  const toBroker = client.toBroker.bind(client)
  let count = 0
  client.toBroker = async (id, api, body, options) => {
    if (api.key === apis.listGroups.key) await createTopicWith(admin, { name: `new-${++count}`, partitions: 1 })
    return toBroker(id, api, body, options)
  }
  const { id, omissions, topicCount } = await world.run(start({}, client), longMs)
  assert.deepEqual([(await read(id)).texts, topicCount], [['a=1'], count])
  assert.match(omissions.join(), new RegExp(`created during the cut: new-${count}\\.$`))
})
