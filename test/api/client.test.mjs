// @tier integration
// @seconds 15
// odradek/client as an application uses it. src/client and src/sim/client test its behaviour under faults.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { buildSync } from 'esbuild'
import { connectAdmin } from 'odradek'
import { avro, connect, json, jsonSchema, OdradekError, protobuf, RejectJob, SendError, text, topic } from 'odradek/client'
import { startCluster } from 'odradek/testing'
import * as v from 'valibot'
import { root } from '../rig/peers.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
let cluster, client, options

const loginOf = (mechanism, { ca, username, password }) => ({
  'security.protocol': 'SASL_SSL',
  'ssl.ca.pem': ca,
  'sasl.mechanism': mechanism,
  'sasl.username': username,
  'sasl.password': password,
})

before(async () => {
  cluster = await startCluster({ secure: true, schemaRegistry: true, config: { 'num.partitions': 1 } })
  options = { bootstrapServers: cluster.bootstrapServers, config: loginOf('SCRAM-SHA-256', cluster.admin) }
  client = await connect(options)
})

after(async () => {
  await client?.close()
  await cluster?.stop()
})

async function read(topics, count, more = {}) {
  const records = []
  const consumer = client.consume({ topics, ...more }, (record) => void records.push(record))
  await until(`${count} records are read`, () => records.length >= count, { timeoutMs: 60_000 }).finally(consumer.close)
  return records
}

const valuesOf = (records) => records.map((it) => it.value)

test('a record keeps its key, headers and timestamp, and a group commits it', async (t) => {
  const events = []
  const listener = (event) => events.push(event)
  subscribe('odradek:client', listener)
  t.after(() => unsubscribe('odradek:client', listener))
  const sent = { key: 'alice', value: new Uint8Array([0, 1, 2]).subarray(1), headers: { a: 'b', c: null }, timestamp: new Date() }
  assert.deepEqual(await client.send('plain', sent), { partition: 0, offset: 0 })
  const [{ key, value, headers, timestamp }] = await read(['plain'], 1, { group: 'plain' })
  assert.deepEqual([String(key), [...value], headers, timestamp], ['alice', [1, 2], { a: Buffer.from('b'), c: null }, +sent.timestamp])
  assert.ok(events.some((it) => it.type === 'committed' && it.offsets[0].offset === 1 && it.clientId === 'odradek-client'))
})

test('wrong arguments are refused with the reason', async () => {
  await assert.rejects(connect({ ...options, compresion: 'gzip' }), /Did you mean "?compression/)
  await assert.rejects(connect({ ...options, clientId: 'odradek-admin' }), /reserved/)
  await assert.rejects(connect({ ...options, signal: AbortSignal.abort() }), { code: 'CANCELLED' })
  const config = loginOf('SCRAM-SHA-512', { ...cluster.admin, password: 'wrong' })
  await assert.rejects(connect({ ...options, config }), (it) => it instanceof OdradekError && it.code === 'AUTHENTICATION_FAILED')
  await assert.rejects(
    client.send('plain', { value: {} }),
    (it) => it instanceof SendError && it.stored === 'no' && /json/.test(it.message),
  )
  await assert.rejects(client.send('plain', [{ value: 'a' }, { vaule: 'b' }]), /no field "vaule"/)
  await assert.rejects(client.send('a b', { value: 'a' }), { code: 'INVALID_ARGUMENT' })
  assert.throws(() => client.consume({ topics: ['plain'], attempts: 3 }, () => {}), /needs deadLetterTopic/)
  assert.throws(() => client.work({ topics: ['plain'] }, () => {}), /group/)
  assert.throws(() => client.work({ group: 'g', topics: ['plain'], concurrency: 0 }, () => {}), /concurrency/)
  assert.throws(() => client.work('plain', { group: 'g' }, () => {}), /group/)
  assert.throws(() => client.work('plain', { concurrency: 2 }), /handler/)
  assert.throws(() => client.work('a b', () => {}), { code: 'INVALID_ARGUMENT' })
})

test('a worker runs the typed jobs that were sent before its group, and its handler can await close', async () => {
  const jobs = topic('jobs', { value: json() })
  await client.send(jobs, [{ value: { size: 0 } }, { value: { size: 1 } }])
  const [runs, errors] = [[], []]
  const worker = client.work({ group: 'jobs', topics: [jobs], onError: (it) => errors.push(it.code) }, async ({ value, attempt }) => {
    runs.push(`${value.size} ${attempt}`)
    if (value.size === 0) throw new RejectJob('empty')
    if (attempt === 1) throw new Error('not yet')
    await client.send('done', { value: 'a' })
    await worker.close()
    runs.push('closing')
  })
  await until('the handler has closed the worker', () => runs.includes('closing'), { timeoutMs: 60_000 }).finally(worker.close)
  assert.deepEqual(
    [runs, errors].map((all) => all.toSorted((a, b) => a.localeCompare(b))),
    [
      ['0 1', '1 1', '1 2', 'closing'],
      ['HANDLER_FAILED', 'JOB_DEAD', 'JOB_REJECTED'],
    ],
  )
})

test('the user of the example resource file can work on its queue, and on nothing else', async (t) => {
  const [admin, file] = [await connectAdmin(options), join(root, 'examples/resources.yaml')]
  t.after(() => admin.close())
  process.env.MAILER_PASSWORD = 'for the mailer'
  await admin.apply(file)
  assert.deepEqual((await admin.apply(file)).changes, [])
  const config = loginOf('SCRAM-SHA-256', { ca: cluster.admin.ca, username: 'mailer', password: 'for the mailer' })
  const [mailer, asAdmin] = await Promise.all([connect({ ...options, config }), connectAdmin({ ...options, config })])
  t.after(() => Promise.all([mailer.close(), asAdmin.close()]))
  await mailer.send('emails', { value: 'welcome' })
  const [jobs, errors] = [[], []]
  const worker = mailer.work('emails', { onError: (it) => errors.push(it) }, (job) => void jobs.push(String(job.value)))
  try {
    await until('the job has run', () => jobs.length > 0, { timeoutMs: 60_000 })
  } finally {
    await worker.close()
  }
  assert.deepEqual([jobs, errors], [['welcome'], []])
  const denied = { code: 'TOPIC_AUTHORIZATION_FAILED' }
  await assert.rejects(mailer.send('orders', { value: 'a' }), denied)
  await assert.rejects(asAdmin.describeTopic('orders'), denied)
  await assert.rejects(asAdmin.createTopic('of-mailer'), denied)
  await assert.rejects(asAdmin.apply({ users: { mailer: { acls: [] } } }), { code: 'CLUSTER_AUTHORIZATION_FAILED' })
})

test('records keep the order of the calls while their codec waits, and a bad one fails alone', async () => {
  const waiting = []
  const encode = (value) =>
    new Promise((resolve, reject) => waiting.push(() => (value ? resolve(Buffer.from(value)) : reject(new Error('empty')))))
  const slow = topic('ordered', { value: { encode, decode: String } })
  const calls = [slow, 'ordered', slow, slow].map((it, at) => client.send(it, { value: at === 2 ? '' : String(at) }))
  for (const release of waiting.reverse()) release()
  const results = await Promise.allSettled(calls)
  assert.deepEqual(
    results.map((it) => it.value?.offset ?? it.reason.code),
    [0, 1, 'ENCODE_FAILED', 2],
  )
})

test('JSON is validated both ways, and a record that does not decode becomes a dead letter', async () => {
  const orders = topic('purchases', { key: text(), value: json(v.object({ item: v.string() })), tombstones: true })
  await assert.rejects(client.send(orders, { value: { item: 1 } }), /field item: /)
  await client.send('purchases', { value: '{"item":2}' })
  await client.send(orders, [{ value: { item: 'tea' } }, { key: 'a', value: null }])
  await cluster.createTopic('purchases.dead')
  const records = await read([orders], 2, { group: 'orders', deadLetterTopic: 'purchases.dead', attempts: 1, onError() {} })
  assert.deepEqual(valuesOf(records), [{ item: 'tea' }, null])
  assert.equal(String((await read(['purchases.dead'], 1))[0].value), '{"item":2}')
})

test("the registry's formats carry plain values, and a new schema reads old records", async () => {
  const record = (...fields) => ({ type: 'record', name: 'R', fields })
  const fields = [
    { name: 'id', type: 'long' },
    { name: 'at', type: { type: 'long', logicalType: 'timestamp-millis' } },
    { name: 'data', type: ['null', 'string', 'bytes'] },
  ]
  const proto =
    'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message A {} message R { int64 id = 1; google.protobuf.Timestamp at = 2; bytes data = 3; }'
  const value = { id: 2n ** 60n, at: new Date(1_000), data: Buffer.from('ab') }
  for (const [name, codec, reader, sent, added] of [
    [
      'avro',
      avro({ schema: record(...fields) }),
      avro({ schema: record(...fields, { name: 'n', type: 'int', default: 1 }) }),
      value,
      { n: 1 },
    ],
    ['protobuf', protobuf({ schema: proto, message: 'R' }), protobuf(), value],
    ['json', jsonSchema({ schema: { type: 'object', properties: { id: { type: 'integer' } } } }), jsonSchema(), { id: 1 }],
  ]) {
    await client.send(topic(name, { value: codec }), { value: sent })
    await assert.rejects(client.send(topic(name, { value: codec }), { value: { ...sent, id: 'x' } }), { code: 'ENCODE_FAILED' })
    assert.deepEqual(valuesOf(await read([topic(name, { value: reader })], 1)), [{ ...sent, ...added }])
  }
  await assert.rejects(client.send(topic('plain', { value: avro() }), { value }), { code: 'REGISTRY_MISSING' })
})

test('a transaction with a record that cannot be encoded is aborted, even if nobody awaits its send', async () => {
  const work = async ({ send }) => {
    await send('ledger', { value: 'aborted' })
    send('ledger', { value: 1 }).catch(() => {})
  }
  await assert.rejects(client.transaction(work), { committed: 'no' })
  const ended = await client.transaction(async (it) => (await it.send('ledger', { value: 'committed' })) && it)
  await assert.rejects(ended.send('ledger', { value: 'late' }), { code: 'INVALID_TXN_STATE' })
  assert.equal(String((await read(['ledger'], 1))[0].value), 'committed')
})

test('an exactly-once handler may reuse a buffer that it has sent', async () => {
  await client.send('reuse.in', { value: 'a' })
  await cluster.createTopic('reuse.out')
  const consumer = client.consume({ group: 'reuse', topics: ['reuse.in'], exactlyOnce: true }, async (_, { send }) => {
    const buffer = Buffer.alloc(1)
    for (const it of 'xy') await send('reuse.out', { key: buffer.fill(it), value: buffer, headers: { h: buffer } })
  })
  const records = await read(['reuse.out'], 2).finally(consumer.close)
  assert.deepEqual(
    records.map(({ key, value, headers }) => `${key}${value}${headers.h}`),
    ['xxx', 'yyy'],
  )
})

test('a handler that close waits for can still run a transaction', async () => {
  const own = await connect(options)
  await own.send('closing', { value: 'a' })
  let result
  const release = await new Promise((onStart) =>
    own.consume({ topics: ['closing'] }, async () => {
      await new Promise(onStart)
      result = await own.transaction(({ send }) => send('closing.out', { value: 'b' }))
    }),
  )
  const closing = own.close({ timeoutMs: 60_000 })
  release()
  await closing
  assert.equal(result?.partition, 0)
  await assert.rejects(own.transaction(assert.fail), { code: 'CANCELLED' })
})

test('close ends a hung handler, codec and transaction', async () => {
  const own = await connect({ ...options, onError() {} })
  const never = () => new Promise(() => {})
  await own.send('hung', { value: 'a' })
  const { signal } = await new Promise((resolve) => own.consume({ topics: ['hung'] }, (_, context) => resolve(context) ?? never()))
  const calls = Promise.allSettled([
    own.transaction(never),
    own.send(topic('hung', { value: { encode: never, decode: never } }), { value: 1 }),
  ])
  await own.close({ timeoutMs: 10 })
  assert.deepEqual([signal.aborted, ...(await calls).map((it) => it.reason.code)], [true, 'CANCELLED', 'CANCELLED'])
})

test('Node imports a bundle, which has the exports of the modules and the error class of the other libraries', async () => {
  assert.match(import.meta.resolve('odradek/client'), /dist\/app\/client\.js$/)
  assert.deepEqual(Object.keys(await import('odradek/client')), Object.keys(await import('../../dist/client/node/index.js')))
  for (const name of ['odradek', 'odradek/testing']) assert.equal((await import(name)).OdradekError, OdradekError)
})

test('a bundle by esbuild has no broker code, reads every codec without node_modules, and exits when it is idle', async () => {
  const value = 'compressible '.repeat(500)
  for (const compression of codecs) {
    const writer = await connect({ ...options, compression })
    try {
      await writer.send('codecs', { value })
    } finally {
      await writer.close()
    }
  }
  const body = `async function main(options) {
    const refusal = await connect({ ...options, compression: 'lz4' }).catch((it) => it.code)
    const client = await connect(options)
    await client.send(topic('bundled', { value: avro({ schema: '"string"' }) }), { value: 'a' })
    const lengths = []
    const consumer = client.consume({ topics: ['codecs'] }, ({ value }) => {
      if (lengths.push(value.equals(Buffer.from('${value}'))) < ${codecs.length}) return
      console.log(refusal, lengths.join())
      return consumer.close()
    })
  }
  main(JSON.parse(process.argv[2]))`
  for (const [format, header] of [
    ['esm', "import { avro, connect, topic } from 'odradek/client'"],
    ['cjs', "import { avro, connect, topic } from 'odradek/client'"],
    ['cjs', "const { avro, connect, topic } = require('odradek/client')"],
  ]) {
    const stdin = { contents: `${header}\n${body}`, resolveDir: root }
    const { metafile, outputFiles } = buildSync({
      stdin,
      bundle: true,
      platform: 'node',
      format,
      metafile: true,
      write: false,
      logLevel: 'error',
    })
    const ofBroker = /dist\/(broker|controller|coordinators|log|metadata|testing|cli)\//
    assert.deepEqual(
      Object.keys(metafile.inputs).filter((it) => ofBroker.test(it)),
      [],
    )
    const file = join(temporaryDirectory('bundle'), format === 'esm' ? 'main.mjs' : 'main.cjs')
    writeFileSync(file, outputFiles[0].text)
    const { stdout } = await promisify(execFile)(process.execPath, [file, JSON.stringify(options)], { timeout: 60_000 })
    assert.equal(stdout, `UNSUPPORTED_COMPRESSION_TYPE ${codecs.map(() => true).join()}\n`)
  }
})
