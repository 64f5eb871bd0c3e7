// @tier integration
// @always lost records
// @seconds 15
// `produce` and `consume` under failovers, lost responses, slow readers and cancellation.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import kafkajs from 'kafkajs'
import { dist } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { spawnBound, until } from '../rig/processes.mjs'

const { startCluster } = await import(pathToFileURL(join(dist, 'testing', 'index.js')).href)
const cluster = await startCluster({ brokers: 3, config: { 'min.insync.replicas': 2, 'auto.create.topics.enable': false } })
after(() => cluster.stop())
const cli = cliFor(cluster.bootstrapServers)
const numbered = (from, count, width = 8) =>
  Array.from({ length: count }, (_, at) => `${String(from + at).padStart(width, '0')}\n`).join('')
const stored = async (topic) => (await cluster.records(topic)).map((it) => `${it.value}\n`).join('')

test('a missing topic fails at once if the broker does not create topics', async () => {
  const { status, stderr } = await cli.run('produce missing', { input: 'a\n' })
  assert.equal(status, 1)
  assert.match(stderr, /auto\.create\.topics\.enable is false/)
})

test('a lost response and a leader failover lose, repeat and reorder nothing', async () => {
  await cluster.createTopic('failover', { partitions: 1, replicationFactor: 3 })
  const dropped = await cluster.dropNextResponse('Produce', { topic: 'failover' })
  const consuming = cli.ok('consume failover --from start -n 30000')
  async function* input() {
    for (let at = 0; at < 30; at += 1) {
      yield Buffer.from(numbered(at * 1000, 1000))
      if (at !== 15) continue
      await until('some records are written', async () => (await cluster.records('failover')).length > 1000)
      const lost = await cluster.dropNextResponse('Produce', { topic: 'failover' })
      yield Buffer.from(numbered(++at * 1000, 1000))
      await lost.waitUntilFired()
      await cluster.broker(await cluster.leaderOf('failover', 0)).kill()
    }
  }
  await cli.ok('produce failover', { input: Readable.from(input()) })
  assert.equal(await dropped.timesFired(), 1)
  assert.equal(await stored('failover'), numbered(0, 30_000))
  assert.equal(await consuming, numbered(0, 30_000))
  await cluster.heal()
})

test('produce stops reading while the broker refuses, and reports what it has written', async () => {
  await cluster.createTopic('stalled', { partitions: 1 })
  const injection = await cluster.failNext('Produce', { topic: 'stalled', error: 'NOT_ENOUGH_REPLICAS', times: 1000 })
  const chunk = Buffer.from(numbered(0, 64, 1023))
  let bytesRead = 0
  const input = new Readable({
    read() {
      bytesRead += chunk.length
      this.push(chunk)
    },
  })
  const { status, stderr } = await cli.run('produce stalled --timeout 1s', { input })
  await injection.cancel()
  assert.equal(status, 1)
  assert.match(stderr, /0 records were written/)
  assert.ok(bytesRead < 9 * 1024 * 1024, `${bytesRead} bytes were read`)
})

test('an interrupt ends consume, and ends produce after it has written what it has read', async () => {
  await cluster.createTopic('interrupted', { partitions: 1 })
  const interrupt = new AbortController()
  const { signal } = interrupt
  const input = new PassThrough()
  input.write('a\nincomplete')
  const [produced, consumed] = await Promise.all([
    cli.run('produce interrupted', { input, signal }),
    cli.run('consume interrupted --from start', { signal, onOutput: () => interrupt.abort() }),
  ])
  assert.deepEqual([produced.status, produced.stderr], [130, 'Interrupted. 1 record was written.\n'])
  assert.deepEqual([consumed.status, consumed.stdout, consumed.stderr], [130, 'a\n', ''])
})

test('consume fetches no faster than its reader, skips deleted records with a note, and ends quietly on a closed pipe', async () => {
  await cluster.createTopic('slow', { partitions: 1 })
  await cli.ok('produce slow', { input: numbered(0, 6000, 1023) })
  const start = () => {
    const argv = [process.execPath, join(dist, 'app', 'main.js'), 'consume', 'slow', '-e', '-b', String(cluster.bootstrapServers)]
    const child = spawnBound(argv, { stdio: 'pipe' })
    return {
      stdout: child.stdout,
      ended: Promise.all([once(child, 'exit'), child.stderr.toArray()]).then(([[status], errors]) => [status, errors.join('')]),
    }
  }
  const [slow, closed] = [start(), start()]
  await Promise.all([once(slow.stdout, 'readable'), once(closed.stdout, 'readable')])
  closed.stdout.destroy()
  assert.deepEqual(await closed.ended, [0, ''])

  const admin = new kafkajs.Kafka({ brokers: cluster.bootstrapServers, logLevel: kafkajs.logLevel.NOTHING }).admin()
  try {
    // kafkajs deletes records only of a topic whose metadata it has loaded.
    await admin.fetchTopicOffsets('slow')
    await admin.deleteTopicRecords({ topic: 'slow', partitions: [{ partition: 0, offset: '5990' }] })
  } finally {
    await admin.disconnect()
  }
  const output = (await slow.stdout.toArray()).join('')
  assert.ok(output.endsWith(numbered(5990, 10, 1023)) && output.length < 2 * 1024 * 1024)
  const [status, errors] = await slow.ended
  assert.equal(status, 0)
  assert.match(errors, /^Offset \d+ of slow-0 is not in the log\. Continuing at offset 5990\.\n$/)
})

test('consume --group does not commit records that a closed pipe has refused', async () => {
  await cluster.createTopic('unread', { partitions: 1 })
  await cli.ok('produce unread', { input: 'a\n' })
  const words = ['consume', 'unread', '-e', '-g', 'unread']
  const child = spawnBound([process.execPath, join(dist, 'app', 'main.js'), ...words, '-b', String(cluster.bootstrapServers)], {
    stdio: 'pipe',
  })
  child.stdout.destroy()
  assert.deepEqual(await once(child, 'exit'), [0, null])
  assert.equal(await cli.ok(words), 'a\n')
})

test('consume --group follows its coordinator through a failover, and reads added partitions', async () => {
  await cluster.createTopic('moving', { partitions: 1, replicationFactor: 3 })
  await cli.ok('produce moving', { input: 'skipped\na\n' })
  let printed = ''
  const consuming = cli.ok('consume moving -g m --from 1 -n 2', { onOutput: (text) => (printed += text) })
  await until('the first record is printed', () => printed !== '')
  const offsetsTopic = await cli.json('topic describe __consumer_offsets')
  // A group's partition is the Java hash of its id, which for one letter is the letter's code.
  await cluster.broker(offsetsTopic.partitions['m'.charCodeAt(0) % offsetsTopic.partitions.length].leader).kill()
  await cluster.heal()
  await cli.ok('topic alter moving -p 2')
  await until('the new partition takes a record', async () => (await cli.run('produce moving -p 1', { input: 'b\n' })).status === 0)
  assert.equal(await consuming, 'a\nb\n')
  assert.equal(await cli.ok('consume moving -g m -e'), '')
})
