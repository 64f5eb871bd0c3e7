// @tier integration
// `produce`, `consume` and `group` against three brokers, checked with kafkajs. CLUSTER=kafka runs it against Apache Kafka.
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { after, describe, test } from 'node:test'
import { Consumer } from '@platformatic/kafka'
import * as fc from 'fast-check'
import kafkajs from 'kafkajs'
import { cliFor } from '../rig/cli.mjs'
import { startClientCluster } from '../rig/client-cluster.mjs'
import '../rig/kafkajs-guard.mjs'
import { until } from '../rig/processes.mjs'

const cluster = await startClientCluster()
const cli = cliFor(cluster.bootstrapList)
const kafka = new kafkajs.Kafka({
  brokers: cluster.bootstrapList,
  logLevel: kafkajs.logLevel.NOTHING,
  retry: { retries: 10, initialRetryTime: 50 },
})
const admin = kafka.admin()
const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
await Promise.all([admin.connect(), producer.connect()])
after(async () => {
  await Promise.all([admin.disconnect(), producer.disconnect()])
  await cluster.stop()
})

async function createTopic(topic, numPartitions = 1, configs = {}) {
  const configEntries = Object.entries({ 'retention.ms': '-1', ...configs }).map(([name, value]) => ({ name, value }))
  await admin.createTopics({ waitForLeaders: false, topics: [{ topic, numPartitions, replicationFactor: 3, configEntries }] })
  await until(`every broker knows ${topic}`, async () => {
    const results = await Promise.all(cluster.bootstrapList.map((it) => cliFor(it).run(`consume ${topic} -e`)))
    return results.every((it) => it.status === 0)
  })
}

const linesOf = (values) => values.map((it) => `${it}\n`).join('')
const jsonLinesOf = (records) => linesOf(records.map((it) => JSON.stringify(it)))
const parseLines = (text) =>
  text
    .split('\n')
    .filter(Boolean)
    .map((it) => JSON.parse(it))
const recordsOf = async (topic) => parseLines(await cli.ok(`consume ${topic} -e -o json`))
const numbers = (count) => Array.from({ length: count }, (_, at) => at)

async function assertFails(words, input, message) {
  const { status, stdout, stderr } = await cli.run(words, { input })
  assert.match(stderr, message)
  assert.deepEqual({ status, stdout, lines: stderr.trimEnd().split('\n').length }, { status: 1, stdout: '', lines: 1 })
}

/** Resolves with a running kafkajs consumer, and the list that it fills. */
async function startConsumer(groupId, topic) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100 })
  const messages = []
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message, partition }) => void messages.push({ ...message, partition }) })
  return { consumer, messages }
}

describe('produce and consume', { concurrency: 4 }, () => {
  test('produce creates a missing topic, and keeps empty lines and a last line without a line feed', async () => {
    await cli.ok('produce created', { input: 'a\r\n\nb' })
    assert.equal(await cli.ok('consume created --from start -n 3'), 'a\n\nb\n')
  })

  test('consume prints several topics with a format string', async () => {
    await Promise.all([createTopic('left'), createTopic('right')])
    const headers = [
      { key: 'a', value: '1' },
      { key: 'b', value: null },
    ]
    await cli.ok('produce left -i json', { input: jsonLinesOf([{ key: '%s', value: 'é\u001b', timestamp: 5, headers }]) })
    await cli.ok('produce right -i json', { input: jsonLinesOf([{ value: null, timestamp: 6 }]) })
    const text = await cli.ok(String.raw`consume left right left --from-beginning -n 2 -f %t|%p|%o|%T|%k|%K|%s|%S|%h\t\x41%%\n`, {
      isTTY: true,
    })
    assert.deepEqual(text.split('\n').sort(), ['', 'left|0|0|5|%s|2|é\\u001B|3|a=1,b=NULL\tA%', 'right|0|0|6||-1||-1|\tA%'])
    assert.equal(await cli.ok('consume left -e -f %R%s'), '\0\0\0\x03é\u001b')
    for (const flags of ['-f %z', '-f %s%', '-f %s\\q', '-f %R', '-f json', '-f %s -o json', '-g g -p 0', '--from 1 --from-beginning'])
      assert.equal((await cli.run(`consume left -e ${flags}`, { isTTY: true })).status, 64, flags)
  })

  test('delete-records previews, asks, and deletes before an offset or a time', async () => {
    await createTopic('trimmed', 2)
    await cli.ok('produce trimmed -i json -p 0', { input: jsonLinesOf(numbers(6).map((it) => ({ value: it, timestamp: 1000 * it }))) })
    const command = 'topic delete-records trimmed --before'
    const remaining = () => cli.ok('consume trimmed -e -f %s')
    assert.match(await cli.ok(`${command} end --dry-run`), /^0 +0 +6 +6\n.*\nWould delete up to 6 records/m)
    for (const flags of ['end', '2 -y']) assert.equal((await cli.run(`${command} ${flags}`)).status, 64, flags)
    assert.equal((await cli.run(`${command} end`, { isTTY: true, input: 'n\n' })).status, 1)
    await assertFails(`${command} 7 -p 0 -y`, '', /beyond its end offset 6/)
    assert.equal(await remaining(), '012345')
    for (const [flags, expected] of Object.entries({ '2 -p 0': '2345', '1 -p 0': '2345', '@3s': '345', '-1': '5', end: '' })) {
      await cli.ok(`${command} ${flags} -y`)
      assert.equal(await remaining(), expected, flags)
    }
  })

  test('keys go to the partitions that kafkajs chooses', async () => {
    await createTopic('keys', 7)
    const keys = numbers(60).map((it) => `${'ü'.repeat(it % 5)}${it}`)
    await producer.send({ topic: 'keys', messages: keys.map((key) => ({ key, value: 'kafkajs' })) })
    await cli.ok('produce keys -K :', { input: linesOf(keys.map((it) => `${it}:cli`)) })
    const records = await recordsOf('keys')
    const placesOf = (value) => new Map(records.filter((it) => it.value === value).map((it) => [it.key, it.partition]))
    assert.equal(placesOf('cli').size, 60)
    assert.deepEqual(placesOf('cli'), placesOf('kafkajs'))
  })

  test('a copy through JSON keeps random records, with every codec', async () => {
    const bytes = fc.oneof(fc.uint8Array(), fc.string({ unit: 'binary' })).map((it) => Buffer.from(it))
    const nullable = fc.option(bytes)
    const header = fc.record({ key: fc.oneof(bytes, fc.constant(Buffer.from('same'))), value: nullable })
    const timestamp = fc.integer({ min: -1, max: 1_700_000_000_000 })
    const originals = await fc.sample(fc.record({ key: nullable, value: nullable, headers: fc.array(header), timestamp }), {
      seed: 1,
      numRuns: 300,
    })
    const mapBytes = (record, map) => {
      const pair = ({ key, value }) => ({ key: key === null ? null : map(key), value: value === null ? null : map(value) })
      return { ...pair(record), timestamp: record.timestamp, headers: record.headers.map(pair) }
    }
    const encode = (it) => mapBytes(it, (field) => ({ base64: field.toString('base64') }))
    const decode = (it) => mapBytes(it, (field) => (typeof field === 'string' ? Buffer.from(field) : Buffer.from(field.base64, 'base64')))
    let text = jsonLinesOf(originals.map(encode))
    for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
      await createTopic(`copy-${codec}`)
      await cli.ok(`produce copy-${codec} -i json -z ${codec}`, { input: text })
      text = await cli.ok(`consume copy-${codec} -e -o json`)
      assert.deepEqual(
        parseLines(text).map(decode),
        originals.map((it) => mapBytes(it, (field) => field)),
        codec,
      )
      assert.doesNotMatch(text, /(?!\n)[\p{Cc}\p{Bidi_Control}]/u)
    }
  })

  test('kafkajs reads from a copy what it wrote to the original', async () => {
    await Promise.all([createTopic('original', 2), createTopic('duplicate', 2)])
    const binary = Buffer.from(numbers(256))
    const messages = [
      { partition: 1, timestamp: '5', key: binary, value: binary, headers: { b: [Buffer.from('1'), binary], a: Buffer.alloc(0) } },
      { partition: 1, timestamp: '1700000000000', key: Buffer.alloc(0), value: null, headers: {} },
      { partition: 1, timestamp: '7', key: null, value: Buffer.alloc(0), headers: {} },
    ]
    await producer.send({ topic: 'original', compression: kafkajs.CompressionTypes.GZIP, messages })
    const copied = await cli.spawn('produce duplicate -i json --keep-partition', {
      input: (await cli.spawn('consume original -e -o json')).bytes,
    })
    assert.deepEqual([copied.status, copied.stderr], [0, ''])
    const read = await startConsumer('copy-reader', 'duplicate')
    try {
      await until('kafkajs has read the copy', () => read.messages.length === 3)
    } finally {
      await read.consumer.disconnect()
    }
    assert.deepEqual(
      read.messages.map(({ partition, timestamp, key, value, headers }) => ({ partition, timestamp, key, value, headers })),
      messages,
    )
  })

  test('only a terminal gets escapes, unless --raw is given', async () => {
    const value = Buffer.concat([Buffer.from('\u001b[2J\u009b\u202e\n\té👩‍💻'), Buffer.from([0x9b])])
    await createTopic('escapes')
    await producer.send({ topic: 'escapes', messages: [{ key: '\r', value }] })
    const { stdout, stderr } = await cli.run('consume escapes -e -K =', { isTTY: true })
    assert.equal(stdout, '\\u000D=\\u001B[2J\\u009B\\u202E\\u000A\té👩‍💻\\x9B\n')
    assert.match(stderr, /--raw/)
    const line = Buffer.concat([value, Buffer.from('\n')])
    assert.deepEqual((await cli.run('consume escapes -e --raw', { isTTY: true })).bytes, line)
    const piped = await cli.spawn('consume escapes -e')
    assert.deepEqual([piped.bytes, piped.stderr], [line, ''])
    assert.deepEqual((await cli.run('consume escapes -e -f %s')).bytes, value)
  })

  test('a tombstone is the text null only in a terminal, or on request', async () => {
    await createTopic('nulls')
    await producer.send({ topic: 'nulls', messages: [{ key: 'k', value: null }] })
    assert.equal(await cli.ok('consume nulls -e -K =', { isTTY: true }), 'k=null\n')
    assert.equal(await cli.ok('consume nulls -e -K ='), 'k=\n')
    assert.equal(await cli.ok('consume nulls -e -K = --null-text NULL'), 'k=NULL\n')
  })

  test('a start time omits older records at later offsets, except in a group, which commits every offset', async () => {
    await createTopic('late')
    await cli.ok('produce late -i json', { input: jsonLinesOf([1, 5, 2, 6].map((it) => ({ value: it, timestamp: it * 1000 }))) })
    assert.equal(await cli.ok('consume late -e --from @3s -f %s'), '56')
    assert.equal(await cli.ok('consume late -n 3 --from @3s -f %s -g late'), '526')
  })

  test('consume starts at an offset, before the end or at a time, and follows new records', async () => {
    await createTopic('positions', 2)
    await cli.ok('produce positions -i json -p 1', {
      input: jsonLinesOf(numbers(5).map((it) => ({ value: `${it}`, timestamp: it * 1000 }))),
    })
    const expected = { start: '01234', 3: '34', '-1': '4', '-9': '01234', 99: '', '@1500': '234', '1970-01-01T00:00:03Z': '34', '1h': '' }
    for (const [from, values] of Object.entries(expected))
      assert.equal(await cli.ok(`consume positions -e --from ${from}`), linesOf(values.split('')), from)
    assert.equal(await cli.ok('consume positions -e -p 0'), '')
    assert.equal(await cli.ok('consume positions --from -1 --idle-timeout 1ms'), '4\n')
    let output = ''
    const following = cli.ok('consume positions -n 1', { isTTY: true, onOutput: (text) => (output += text) })
    await until('consume waits for new records', () => output.startsWith('Waiting'))
    await cli.ok('produce positions', { input: 'new\n' })
    assert.equal(await following, 'new\n')
  })

  test('consume omits aborted records, and fails if an open transaction withholds the end', async () => {
    await createTopic('isolation')
    const transactional = kafka.producer({
      transactionalId: 't',
      maxInFlightRequests: 1,
      createPartitioner: kafkajs.Partitioners.DefaultPartitioner,
    })
    await transactional.connect()
    try {
      let transaction
      for (const value of ['abort', 'commit', 'open']) {
        transaction = await transactional.transaction()
        await transaction.send({ topic: 'isolation', messages: [{ value }] })
        await transaction[value]?.()
      }
      await producer.send({ topic: 'isolation', messages: [{ value: 'behind' }] })
      assert.equal(await cli.ok('consume isolation -e --isolation-level read_uncommitted'), 'abort\ncommit\nopen\nbehind\n')
      const [blocked, first] = await Promise.all([cli.run('consume isolation -e'), cli.ok('consume isolation -e -n 1 -g isolation')])
      assert.deepEqual([blocked.status, blocked.stdout, first], [1, 'commit\n', 'commit\n'])
      assert.match(blocked.stderr, /incomplete.* open transaction .* isolation-0 from offset 4\./)
      const idle = await cli.run('consume isolation --from start --idle-timeout 500ms')
      assert.deepEqual([idle.status, idle.stdout], [0, 'commit\n'])
      assert.match(idle.stderr, /may be incomplete.* isolation-0 from offset 4\./)
      const [copy] = await Promise.all([cli.ok('consume isolation -e -o json'), transaction.abort()])
      await cli.ok('produce isolation-copy -i json -p 0', { input: copy })
      assert.equal(await cli.ok('consume isolation-copy --from start -n 2'), 'commit\nbehind\n')
    } finally {
      await transactional.disconnect()
    }
  })

  test('a malformed or refused line is named, and the lines before it are written', async () => {
    await createTopic('strict', 1, { 'cleanup.policy': 'compact', 'max.message.bytes': '2000' })
    await assertFails('produce strict -K :', 'a:1\nb:2\nc\nd:4\n', /^Invalid input on line 3: .* 2 records were written\.$/m)
    await assertFails('produce strict -i json', '{"key":"e","value":"5"}\n\n{"value":', /line 3: .* 1 record was written/)
    await assertFails(
      'produce strict -i json',
      '{"key":"f","value":"6"}\n{"value":"no key"}\n',
      /line 2\. .*INVALID_RECORD.* 1 record was written/,
    )
    const fitting = numbers(20).map((it) => `${it}:${'x'.repeat(500)}`)
    await assertFails(
      'produce strict -K :',
      linesOf([...fitting, `g:${'x'.repeat(3000)}`, 'h:8']),
      /line 21\. .*max\.message\.bytes.* 20 records were/,
    )
    assert.deepEqual(
      (await recordsOf('strict')).map((it) => it.key),
      ['a', 'b', 'e', 'f', ...numbers(20).map(String)],
    )
  })

  test('produce ends after a refusal while its input is still open', async () => {
    await createTopic('small', 1, { 'max.message.bytes': '100' })
    const input = new PassThrough()
    input.write(`${'x'.repeat(200)}\n`)
    await assertFails('produce small', input, /line 1\. .* 0 records were written/)
  })

  test('an unknown topic or partition is one message', async () => {
    await createTopic('single')
    await assertFails('consume missing', '', /topic missing: .*does not exist/)
    await assertFails('consume single -p 1', '', /partition 1 does not exist/)
    await assertFails('produce single -p 1', 'a\n', /partition 1 does not exist/)
    await assertFails('produce a/b', 'a\n', /INVALID_TOPIC/)
  })
})

describe('group', { concurrency: 4 }, () => {
  const offsetsOf = async (groupId) =>
    (await admin.fetchOffsets({ groupId }))[0].partitions.toSorted((a, b) => a.partition - b.partition).map((it) => Number(it.offset))

  test('reset previews, asks and commits; describe shows the lag; delete removes the group', async () => {
    await createTopic('lagging', 2)
    const startedAt = Date.now()
    const records = numbers(10).map((it) => ({ value: 'v', timestamp: startedAt - (10 - it) * 3_600_000 }))
    await cli.ok('produce lagging -i json -p 0', { input: jsonLinesOf(records) })
    await assertFails('group reset idle --to start --execute', '', /does not exist/)
    await cli.ok('group reset idle --topic lagging --to 4 --execute')
    assert.deepEqual(await offsetsOf('idle'), [4, 0])

    const { state, lag, partitions } = await cli.json('group describe idle')
    assert.deepEqual(
      [state, lag, partitions.map((it) => [it.lag, Math.floor(it.lagSeconds / 3600)])],
      [
        'Empty',
        6,
        [
          [6, 6],
          [0, 0],
        ],
      ],
    )
    assert.match(await cli.ok('group describe idle'), /^lagging +0 +4 +10 +6 +21\d\d\d\.\d +-$/m)

    assert.match(await cli.ok('group reset idle --to end --dry-run'), /^lagging +0 +4 +10 +0$/m)
    assert.equal((await cli.run('group reset idle --to end')).status, 64)
    assert.equal((await cli.run('group reset idle --to end', { isTTY: true, input: 'n\n' })).status, 1)
    assert.deepEqual(await offsetsOf('idle'), [4, 0])
    const steps = {
      '--shift-by -1': 3,
      '--shift-by 99': 10,
      '--to earliest': 0,
      '--to 150m': 8,
      '--to latest --topic lagging:1': 8,
      '--to latest': 10,
    }
    for (const [flags, offset] of Object.entries(steps)) {
      await cli.ok(`group reset idle ${flags}`, { isTTY: true, input: 'y\n' })
      assert.deepEqual(await offsetsOf('idle'), [offset, 0], flags)
    }
    await cli.ok('group delete idle -y')
    await assertFails('group describe idle', '', /does not exist/)
  })

  test('consume --group commits only the printed records, leaves, and resumes', async () => {
    await createTopic('resumed')
    await cli.ok('produce resumed', { input: linesOf(numbers(5)) })
    assert.equal(await cli.ok('consume resumed -g resuming --from-beginning -n 2'), '0\n1\n')
    assert.deepEqual([await offsetsOf('resuming'), (await cli.json('group describe resuming')).members], [[2], []])
    assert.equal(await cli.ok('consume resumed -g resuming --from-beginning -e'), '2\n3\n4\n')
    assert.deepEqual(await offsetsOf('resuming'), [5])
  })

  test('consume --group shares partitions with kafkajs, and commits and leaves on an interrupt', async (t) => {
    await createTopic('shared', 2)
    const interrupt = new AbortController()
    t.after(() => interrupt.abort())
    let printed = ''
    const produce = (value) => producer.send({ topic: 'shared', messages: [0, 1].map((partition) => ({ partition, value })) })
    await produce('a')
    const consuming = cli.run('consume shared -g sharing --from-beginning -f %s', {
      signal: interrupt.signal,
      onOutput: (text) => (printed += text),
    })
    await until('the command has read both partitions', () => printed === 'aa')
    const { consumer, messages } = await startConsumer('sharing', 'shared')
    t.after(() => consumer.disconnect())
    await produce('b')
    await until('each member has read one record', () => printed === 'aab' && messages.length > 0)
    interrupt.abort()
    assert.equal((await consuming).status, 130)
    assert.deepEqual(
      messages.map((it) => String(it.value)),
      ['b'],
    )
    assert.equal((await offsetsOf('sharing'))[1 - messages[0].partition], 2)
    assert.equal((await cli.json('group describe sharing')).members.length, 1)
  })

  async function assertActive(groupId, type, topic) {
    await until('the group is stable', async () =>
      (await cli.json(`group list --type ${type} --state stable`)).some((it) => it.groupId === groupId),
    )
    const group = await cli.json(['group', 'describe', groupId])
    assert.deepEqual([group.type, group.members.map((it) => it.assignment)], [type, [[{ topic, partitions: [0, 1] }]]])
    assert.deepEqual(
      group.partitions.map((it) => it.memberId),
      [group.members[0].memberId, group.members[0].memberId],
    )
    await assertFails(['group', 'reset', groupId, '--to', 'start', '--topic', topic, '--execute'], '', /active members/)
    await assertFails(['group', 'delete', groupId, '-y'], '', /active members/)
  }

  test('an active classic group is described, with its id escaped, and is not reset or deleted', async () => {
    await createTopic('classic', 2)
    const { consumer } = await startConsumer('classic\u001b[2J', 'classic')
    try {
      await assertActive('classic\u001b[2J', 'classic', 'classic')
      assert.match(await cli.ok('group list'), /^classic\\u001B\[2J +classic +Stable/m)
    } finally {
      await consumer.disconnect()
    }
  })

  test('an active consumer group is described, and is not reset or deleted', async () => {
    await createTopic('modern', 2)
    const consumer = new Consumer({
      clientId: 'test',
      groupId: 'modern',
      bootstrapBrokers: cluster.bootstrapList,
      groupProtocol: 'consumer',
    })
    try {
      await consumer.consume({ topics: ['modern'], maxWaitTime: 100 })
      await assertActive('modern', 'consumer', 'modern')
    } finally {
      await new Promise((resolve) => consumer.close(true, resolve))
    }
  })
})
