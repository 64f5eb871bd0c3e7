// @tier integration
// @seconds 10
// The record routes of the HTTP API, against one broker.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { text } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { readersMax } from '../../../dist/admin/http/api/records.js'
import { parseJsonRecord } from '../../../dist/admin/records/record-json.js'
import { apiOf } from '../../rig/api.mjs'
import { cliFor, runInShell } from '../../rig/cli.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { append, createTopic, transactionalWriter } from '../../rig/records.mjs'

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
/** @type {ReturnType<typeof apiOf>} */
let api
const startedAt = Date.now() - 600_000
const mixedCount = 600

before(async () => {
  cluster = await startCluster({
    nodes: 1,
    kind: 'odradek',
    security: 'plaintext',
    http: true,
    properties: {
      'log.cleaner.backoff.ms': 50,
      'transaction.state.log.replication.factor': 1,
      'transaction.state.log.min.isr': 1,
      'transaction.state.log.num.partitions': 1,
    },
  })
  api = apiOf(cluster.node(1).httpUrl)
  // Partition 0 has most records, and partition 3 has none.
  await createTopic(cluster, 'mixed', 4)
  const all = Array.from({ length: mixedCount }, (_, at) => at)
  for (const partition of [0, 1, 2]) {
    const own = all.filter((at) => (at % 50 === 7 ? 2 : at % 5 === 0 ? 1 : 0) === partition)
    await append(
      cluster,
      'mixed',
      partition,
      own.map((at) => ({ value: Buffer.from(`n${at}`), timestamp: startedAt + at })),
    )
  }
})
after(() => cluster.stop())

/** The last update of a scan, with the records of all its updates. @param {string} topic */
async function scan(topic, query = '') {
  const events = await api.events(`/topics/${topic}/records/scan?${query}`)
  const records = []
  for (;;) {
    const update = await events.next('update')
    records.push(...update.records)
    if (update.stopReason !== null) return { ...update, records, values: records.map((it) => it.value?.data ?? null) }
  }
}

/** Follows the cursors to the end. @param {string} topic @param {string} query */
async function scanAll(topic, query) {
  const pages = [await scan(topic, query)]
  while (pages.at(-1).cursor !== null) pages.push(await scan(topic, `${query}&cursor=${pages.at(-1).cursor}`))
  return { pages, values: pages.flatMap((it) => it.values) }
}

/** The last update of an export, with its records as `produce` reads them. @param {string} topic */
async function exportOf(topic, query = '') {
  const events = await api.events(`/topics/${topic}/records/export?${query}`)
  const records = []
  for (;;) {
    const update = await events.next('update')
    for (const line of update.lines.split('\n').slice(0, -1)) records.push(parseJsonRecord(Buffer.from(line)))
    if (update.stopReason !== null) return { ...update, records, values: records.map((it) => String(it.value)) }
  }
}

/** @param {string} path */
async function failureOf(path) {
  return (await api.events(path)).next('failure')
}

/** @param {number} from @param {number} to */
const numbered = (from, to) => Array.from({ length: to - from }, (_, at) => `n${from + at}`)
/** @param {readonly string[]} values */
const recordsOf = (values) => values.map((it) => ({ value: Buffer.from(it) }))

test('a time range selects the same records in a scan, an export and consume, with timestamps out of order', async () => {
  await createTopic(cluster, 'late', 1)
  const times = [1, 5, ...Array(40).fill(9), 2, 8, 7, 6]
  await append(
    cluster,
    'late',
    0,
    times.map((it) => ({ value: Buffer.from(String(it)), timestamp: startedAt + it })),
  )
  const [from, end] = [startedAt + 5, startedAt + 8]
  assert.equal((await scanAll('late', `timestamp=${from}&until=${end}&limit=1`)).values.join(), '5,7,6')
  const since = times.filter((it) => it >= 5).join()
  assert.equal((await scanAll('late', `timestamp=${from}&limit=1`)).values.join(), since)
  assert.equal((await exportOf('late', `timestamp=${from}`)).values.join(), since)
  assert.equal((await scanAll('late', `until=${end}&limit=2`)).values.join(), '6,7,2,5,1')
  assert.equal((await exportOf('late', `timestamp=${from}&until=${end}`)).values.join(), '5,7,6')
  assert.match((await failureOf(`/topics/late/records/scan?timestamp=${end}&until=${from}`)).message, /range is empty/)
  const consume = (flags = '') => cliFor(cluster.bootstrapList).run(`consume late --until @${end}ms ${flags}`)
  assert.equal((await consume(`--from @${from}ms`)).stdout, '5\n7\n6\n')
  assert.equal((await consume('-n 3')).stdout, '1\n5\n2\n')
  assert.match((await consume(`--from @${end}ms`)).stderr, /range is empty/)
  assert.match((await consume('--group g')).stderr, /cannot be used with/)
})

test('pages are merged by timestamp in both directions, without gaps or repeats', async () => {
  const newest = await scanAll('mixed', 'limit=70')
  assert.deepEqual(newest.values, numbered(0, mixedCount).reverse())
  assert.deepEqual([newest.pages[0].stopReason, newest.pages.at(-1).stopReason], ['record-limit', 'end'])
  assert.deepEqual((await scanAll('mixed', 'from=oldest&limit=70')).values, numbered(0, mixedCount))
})

test('the counts of the pages of a filtered scan add up to the topic', async () => {
  for (const from of ['newest', 'oldest']) {
    const { pages } = await scanAll('mixed', `from=${from}&filter=7&limit=40`)
    assert.equal(pages[0].scanned + pages[0].offsetsRemaining, mixedCount)
    assert.equal(
      pages.reduce((sum, it) => sum + it.scanned, 0),
      mixedCount,
    )
  }
})

test('a scan starts at an offset or a time', async () => {
  assert.deepEqual((await scan('mixed', 'partition=1&offset=3&limit=2')).values, ['n15', 'n20'])
  assert.deepEqual((await scan('mixed', `timestamp=${startedAt + 595}`)).values, numbered(595, 600))
  assert.deepEqual((await scan('mixed', `timestamp=${startedAt + 600}`)).values, [])
  assert.deepEqual((await scan('mixed', 'offset=100000')).values, [])
})

test('a filter searches keys, values and headers in any case, also across chunks', async () => {
  await createTopic(cluster, 'search')
  const [hit, miss] = [Buffer.from('an Ärger'), Buffer.from('other')]
  await append(cluster, 'search', 0, [
    { key: hit, value: null },
    { value: miss, headers: [{ key: hit, value: null }] },
    { key: miss, value: miss, headers: [{ key: miss, value: miss }] },
    { value: miss, headers: [{ key: miss, value: hit }] },
    { value: Buffer.concat([Buffer.alloc(65_532, 0xff), hit]) },
  ])
  const { records, scanned, matched } = await scan('search', 'filter=äRG')
  assert.deepEqual([records.map((it) => it.offset), scanned, matched], [[4, 3, 1, 0], 5, 4])
})

test('an export holds every byte of the matching or the named records, in offset order', async () => {
  await createTopic(cluster, 'exported')
  const headers = [{ key: Buffer.from('h'), value: null }]
  const binary = { partition: 0, timestamp: startedAt, key: Buffer.alloc(0), value: Buffer.alloc(2_000_000, 0xff), headers }
  await append(cluster, 'exported', 0, [binary, ...recordsOf(numbered(1, 3_000))], { codec: 'gzip' })
  assert.deepEqual((await exportOf('exported', 'key=')).records, [binary])
  assert.deepEqual((await exportOf('exported', 'offset=1')).values, numbered(1, 3_000))
  assert.deepEqual((await exportOf('mixed', `timestamp=${startedAt + 595}`)).values.sort(), numbered(595, 600))
  const named = await exportOf('exported', 'only=0-2900_0-7_0-5_0-3000')
  assert.deepEqual([named.values, named.scanned, named.stopReason], [['n5', 'n7', 'n2900'], 4, 'end'])
  assert.match(named.warnings[0].message, /no record at offset 3000/)
  const limited = await exportOf('exported', 'offset=1&bytesMax=250')
  assert.deepEqual([limited.values, limited.stopReason], [['n1', 'n2'], 'byte-limit'])
})

test('a scan stops at its byte limit, and continues from there', async () => {
  const { pages, values } = await scanAll('mixed', 'filter=n1&bytesMax=1&limit=500')
  assert.equal(pages[0].stopReason, 'byte-limit')
  const wanted = numbered(0, mixedCount).filter((it) => it.startsWith('n1'))
  assert.deepEqual([values.length, new Set(values)], [wanted.length, new Set(wanted)])
})

test('a compressible large record is cut, and a batch above the limits is skipped with a warning', async () => {
  await createTopic(cluster, 'large')
  const large = Buffer.alloc(18_000_000, '€')
  await append(cluster, 'large', 0, [{ value: large }], { codec: 'zstd' })
  await append(cluster, 'large', 0, [{ value: Buffer.alloc(40_000_000) }], { codec: 'zstd' })
  await append(cluster, 'large', 0, [{ value: null, headers: Array(10_001).fill({ key: '', value: null }) }])
  await append(cluster, 'large', 0, [{ key: Buffer.alloc(0), value: Buffer.from([0xff, 0]) }])
  const { records, warnings, stopReason } = await scan('large')
  assert.equal(stopReason, 'end')
  assert.deepEqual(
    records.map((it) => [it.key?.sizeBytes ?? null, it.value]),
    [
      [0, { sizeBytes: 2, isTruncated: false, encoding: 'base64', data: '/wA=' }],
      [null, { sizeBytes: large.length, isTruncated: true, encoding: 'utf8', data: '€'.repeat(682) }],
    ],
  )
  assert.match(warnings[0].message, /^Skipped the batch at offsets 1 to 1 of partition 0/)
  assert.match(warnings[1].message, /more than 10000 headers/)
  assert.equal((await api.get('/topics/large/partitions/0/records/0')).value.data.length, 349_525)
})

test('a scan crosses the gaps of a compacted topic', async () => {
  await createTopic(cluster, 'compacted', 1, { 'cleanup.policy': 'compact', 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' })
  /** @param {string} key @param {string} value */
  const keyed = (key, value) => ({ key: Buffer.from(key), value: Buffer.from(value) })
  await append(cluster, 'compacted', 0, [keyed('a', 'first'), ...numbered(0, 5_000).map((it) => keyed('b', it))], { timestamp: startedAt })
  await append(cluster, 'compacted', 0, [keyed('c', 'last')])
  await until(
    'compaction',
    async () => (await api.request('GET', '/topics/compacted/partitions/0/records/1')).body.code === 'RECORD_NOT_FOUND',
  )
  assert.deepEqual((await scanAll('compacted', 'limit=2')).values, ['last', 'n4999', 'first'])
  assert.deepEqual((await scan('compacted', 'offset=1')).values, ['n4999', 'last'])
})

test('scans, exports and copies omit aborted and open transactions by default, and no scan shows a marker', async () => {
  await createTopic(cluster, 'transactions')
  const writer = await transactionalWriter(cluster, 'transactions', 'writer')
  for (const value of ['committed', 'aborted', 'open']) {
    await writer.write(value)
    if (value !== 'open') await writer.end(value === 'committed')
  }
  assert.deepEqual((await scan('transactions', 'isolationLevel=read_uncommitted')).values, ['open', 'aborted', 'committed'])
  assert.deepEqual((await scan('transactions')).values, ['committed'])
  assert.deepEqual((await exportOf('transactions')).values, ['committed'])
  await createTopic(cluster, 'replayed')
  const copy = (body) => api.request('POST', '/topics/transactions/partitions/0/records/2/copy', { topic: 'replayed', ...body })
  assert.equal((await copy({})).body.code, 'RECORD_NOT_COMMITTED')
  assert.equal((await copy({ isolationLevel: 'read_uncommitted' })).body.offset, 0)
  assert.equal((await api.request('GET', '/topics/transactions/partitions/0/records/1')).status, 404)
})

test('records have the state of their transaction, also if its marker is far away or behind an open transaction', async () => {
  await createTopic(cluster, 'states')
  const [a, b] = [await transactionalWriter(cluster, 'states', 'a'), await transactionalWriter(cluster, 'states', 'b')]
  const exceedOneFetch = async () => {
    for (const fill of 'xy') await append(cluster, 'states', 0, [{ value: Buffer.alloc(600_000, fill) }])
  }
  await a.write('aborted')
  await b.write('committed')
  await exceedOneFetch()
  await a.end(false)
  await b.end(true)
  await a.write('open')
  await b.write('unknown')
  await exceedOneFetch()
  await b.end(false)
  for (const value of ['committed', 'aborted', 'open']) {
    await b.write(value)
    if (value !== 'open') await b.end(value === 'committed')
  }
  const { records } = await scan('states', 'from=oldest&isolationLevel=read_uncommitted')
  assert.equal(records.length, 11)
  for (const { value, transaction } of records) assert.equal(transaction, value.isTruncated ? undefined : value.data)
  assert.equal((await api.get('/topics/states/partitions/0/records/0')).transaction, 'aborted')
})

test('a copy has the stored bytes beyond the limits of the view, as has the copy of its command', async () => {
  for (const name of ['original', 'copied']) await createTopic(cluster, name, 2)
  const headers = Array.from({ length: 200 }, (_, at) => ({ key: 'same', value: at === 0 ? null : Buffer.of(at) }))
  await append(cluster, 'original', 1, [{ key: Buffer.alloc(70_000, 0xfe), value: Buffer.alloc(0), headers, timestamp: startedAt }])
  const copy = async (body, query = '') => (await api.request('POST', `/topics/original/partitions/1/records/0/copy${query}`, body)).body
  assert.equal((await copy({ topic: 'absent' })).code, 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.deepEqual(await copy({ topic: 'original', keepTimestamp: true }), { partition: 1, offset: 1 })
  await copy({ topic: 'copied' })
  await runInShell((await copy({ topic: 'copied' }, '?dryRun=true')).command)
  const output = await runInShell(`odradek consume original copied -e -o json -b 127.0.0.1:${cluster.node(1).port}`)
  const all = output
    .trim()
    .split('\n')
    .map((it) => JSON.parse(it))
  assert.equal(all.length, 4)
  assert.equal(new Set(all.map((it) => JSON.stringify([it.key, it.value, it.headers]))).size, 1)
  for (const it of all) assert.equal(it.timestamp === startedAt, it.topic === 'original')
})

test('emptying spares the records after the preview, another topic of the name, and a compacted topic', async () => {
  await createTopic(cluster, 'emptied', 2)
  await append(cluster, 'emptied', 1, recordsOf(['a', 'b']))
  const empty = async (body, query = '', topic = 'emptied') => (await api.request('POST', `/topics/${topic}/empty${query}`, body)).body
  const { topicId, endOffsets } = await empty({}, '?dryRun=true')
  await append(cluster, 'emptied', 1, recordsOf(['later']))
  assert.equal((await empty({ topicId: 'other' })).code, 'INCONSISTENT_TOPIC_ID')
  const { records, loss } = await empty({ topicId, endOffsets })
  assert.deepEqual([records, loss.records], [2, 2])
  assert.deepEqual((await scan('emptied')).values, ['later'])
  assert.match((await empty({}, '?dryRun=true', 'compacted')).message, /is compacted/)
})

test('a live tail counts the records above its rate, and resumes at its cursor', async () => {
  await createTopic(cluster, 'live')
  await append(cluster, 'live', 0, recordsOf(['old']))
  const tail = await api.events('/topics/live/records/tail')
  assert.equal((await tail.next('update')).records.length, 0)
  await append(cluster, 'live', 0, recordsOf(numbered(0, 400)))
  assert.equal((await tail.next('update')).records[0].value.data, 'n0')
  const { matched, skipped, cursor } = await tail.next('update', (it) => it.skipped > 0)
  assert.equal(matched + skipped, 400)
  tail.close()
  await append(cluster, 'live', 0, recordsOf(['while paused']))
  const resumed = await api.events(`/topics/live/records/tail?cursor=${cursor}`)
  assert.equal((await resumed.next('update', (it) => it.matched > 0)).records[0].value.data, 'while paused')
  resumed.close()
})

test('readers are limited, and one that leaves frees its place', async () => {
  const open = () =>
    until('a place is free', async () => {
      const tail = await api.events('/topics/mixed/records/tail')
      return (await tail.read())?.name === 'update' && tail
    })
  const tails = await Promise.all(Array.from({ length: readersMax['live tails'] }, open))
  assert.equal((await failureOf('/topics/mixed/records/tail')).code, 'TOO_MANY_READERS')
  assert.equal((await scan('mixed', 'limit=1')).matched, 1)
  for (const tail of tails) tail.close()
  for (const tail of await Promise.all(tails.map(open))) tail.close()
})

test('a scan waits for a reader that stops reading, and ends when it leaves', async () => {
  // Each response is several times larger than the socket buffers, because JSON needs six bytes for a control character.
  await createTopic(cluster, 'wide')
  const field = Buffer.alloc(2_048, 1)
  const record = { key: field, value: field, headers: Array(8).fill({ key: field.subarray(0, 128), value: field.subarray(0, 128) }) }
  await append(cluster, 'wide', 0, Array(500).fill(record), { codec: 'zstd' })
  const stall = async () => {
    const [response] = await once(
      get(`${cluster.node(1).httpUrl}/api/v1/topics/wide/records/scan?limit=500&from=oldest`, { agent: false }),
      'response',
    )
    return response
  }
  const [kept, ...leaving] = await Promise.all(Array.from({ length: readersMax.scans }, stall))
  assert.equal((await failureOf('/topics/mixed/records/scan')).code, 'TOO_MANY_READERS')
  await append(cluster, 'wide', 0, recordsOf(['the broker still serves producers']))
  for (const response of leaving) response.destroy()
  await until('a place is free', async () => (await scan('mixed', 'limit=1')).matched === 1)
  assert.equal((await text(kept)).match(/"headerCount":8/g)?.length, 500)
})

test('a preview writes nothing, and its command produces the same record as the route', async () => {
  await createTopic(cluster, 'forms', 3)
  const record = { key: "it's", value: '%s\\n\n$HOME "é"', headers: [{ key: 'h', value: { base64: '/w==' } }] }
  const { body: impact } = await api.request('POST', '/topics/forms/records?dryRun=true', record)
  const { body: produced } = await api.request('POST', '/topics/forms/records', record)
  assert.deepEqual(produced, { partition: impact.partition, offset: 0 })
  await runInShell(impact.command)
  const [second, first] = (await scan('forms')).records.map(({ partition, key, value, headers }) => ({ partition, key, value, headers }))
  assert.equal(first.value.data, record.value)
  assert.deepEqual(second, first)
})

test('bad input gets an error that names it', async () => {
  assert.equal((await failureOf('/topics/missing/records/scan')).code, 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.match((await failureOf('/topics/mixed/records/scan?partition=4')).message, /partitions 0 to 3/)
  assert.match((await failureOf('/topics/mixed/records/scan?cursor=x')).message, /cursor is not valid/)
  assert.match((await failureOf('/topics/mixed/records/scan?offset=1&timestamp=1')).message, /only one of/)
  assert.match((await failureOf('/topics/mixed/records/tail?field=id')).message, /PATH=VALUE/)
  assert.match((await failureOf('/topics/mixed/records/export?only=0')).message, /'only'/)
  assert.equal((await api.request('GET', '/topics/mixed/records/scan?limit=501')).status, 400)
  assert.equal((await api.request('POST', '/topics/missing/records', { value: '' })).status, 404)
  assert.equal((await api.request('POST', '/topics/mixed/records', { value: { base64: '!' } })).body.code, 'INVALID_RECORD')
})
