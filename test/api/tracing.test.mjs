// @tier integration
// @seconds 8
// The client's tracing channels, and odradek/opentelemetry with OpenTelemetry's own SDK.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { tracingChannel } from 'node:diagnostics_channel'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { context, metrics, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { InMemorySpanExporter, TracerProvider } from '@opentelemetry/sdk-trace'
import { connectAdmin } from 'odradek'
import { connect, RetryJob, topic } from 'odradek/client'
import { instrument } from 'odradek/opentelemetry'
import { startCluster } from 'odradek/testing'
import { samplesOf } from '../rig/doc-samples.mjs'
import { root } from '../rig/peers.mjs'
import { spawnBound, until } from '../rig/processes.mjs'
import { registerTracing } from '../rig/tracing.mjs'

const exporter = new InMemorySpanExporter()
const reader = new MetricReader()
const tracer = trace.getTracer('test')
let cluster, options

before(async () => {
  cluster = await startCluster({ brokers: 1 })
  options = { bootstrapServers: cluster.bootstrapServers }
  registerTracing(exporter)
})
after(() => cluster.stop())

async function setUp(t, ...topics) {
  exporter.reset()
  for (const name of topics) await cluster.createTopic(name, { partitions: 1 })
  const client = await connect({ ...options, onError() {} })
  const instrumentation = instrument()
  t.after(() => client.close().then(() => instrumentation.disable()))
  return { client, instrumentation }
}

async function spans(name, count = 1) {
  const found = () => exporter.getFinishedSpans().filter((it) => it.name === name)
  await until(`${count} spans are named ${name}`, () => found().length >= count)
  assert.equal(found().length, count)
  return found()
}

const idOf = (span) => span.spanContext().spanId
const parentOf = (span) => span.parentSpanContext?.spanId
const linksOf = (span) => span.links.map((it) => it.context.spanId)
function fail() {
  throw new RangeError('no tea')
}

test('one trace leads from an HTTP request through send to the handler in another process', async (t) => {
  await cluster.createTopic('orders')
  const [web, consumer] = ['http', 'consumer'].map((role) => {
    const argv = [process.execPath, join(root, 'test/rig/traced-service.mjs'), role, String(cluster.bootstrapServers)]
    const child = spawnBound(argv, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    const messages = []
    child.on('message', (it) => messages.push(it))
    t.after(() => child.kill())
    return messages
  })
  await until('the server listens', () => web.length > 0)
  await fetch(`http://127.0.0.1:${web[0].port}`, { method: 'POST' })
  await until('the spans have ended', () => web.length === 3 && consumer.length === 1)
  const [, send, request, handler] = [...web, ...consumer]
  assert.deepEqual(
    [request, send, handler].map((it) => [it.name, it.traceId, it.parentId]),
    [
      ['POST', request.traceId, undefined],
      ['send orders', request.traceId, request.spanId],
      ['process orders', request.traceId, send.spanId],
    ],
  )
})

test('retries and the dead letter stay in the trace, and a later meter provider counts them', async (t) => {
  const { client } = await setUp(t, 'bad', 'dead')
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
  await client.send('bad', Object.freeze({ key: 'alice', value: 'tea' }))
  client.consume({ group: 'g', topics: ['bad'], deadLetterTopic: 'dead', attempts: 2 }, fail)
  client.consume({ topics: ['dead'] }, () => {})
  const [send, first, second, dead] = [...(await spans('send bad')), ...(await spans('process bad', 2)), ...(await spans('process dead'))]
  for (const it of [first, second, dead]) assert.equal(parentOf(it), idOf(send))
  assert.deepEqual([send.kind, second.kind, send.attributes['messaging.kafka.offset']], [SpanKind.PRODUCER, SpanKind.CONSUMER, 0])
  assert.deepEqual(second.status, { code: SpanStatusCode.ERROR, message: 'no tea' })
  const { hostname, port } = new URL(`kafka://${cluster.bootstrapServers}`)
  assert.deepEqual(second.attributes, {
    'messaging.system': 'kafka',
    'server.address': hostname,
    'server.port': Number(port),
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'bad',
    'messaging.destination.partition.id': '0',
    'messaging.consumer.group.name': 'g',
    'messaging.client.id': 'odradek-client',
    'messaging.kafka.offset': 0,
    'odradek.attempt': 2,
    'error.type': 'RangeError',
  })
  const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics
  const counts = scope.metrics.map((it) => [it.descriptor.name, it.dataPoints.map(({ value }) => value.count ?? value)])
  assert.deepEqual(Object.fromEntries(counts), {
    'messaging.client.sent.messages': [1, 1],
    'messaging.client.operation.duration': [1, 1],
    'messaging.client.consumed.messages': [2, 1],
    'messaging.process.duration': [2, 1],
  })
})

test("a job's attempts and its dead letter stay in the trace", async (t) => {
  const { client } = await setUp(t)
  const admin = await connectAdmin(options)
  t.after(() => admin.close())
  const { deadLetterTopic } = await admin.createQueue('mail', { attempts: 2, backoff: 10, partitions: 1 })
  await client.send('mail', { value: 'tea' })
  client.work('mail', fail)
  client.consume({ topics: [deadLetterTopic] }, () => {})
  const [send] = await spans('send mail')
  const attempts = await spans('process mail', 2)
  assert.equal(attempts[0].attributes['messaging.consumer.group.name'], 'mail')
  for (const it of [...attempts, ...(await spans(`process ${deadLetterTopic}`))]) assert.equal(parentOf(it), idOf(send))
})

test('a delayed job stays in the trace, and RetryJob does not fail its span', async (t) => {
  const { client } = await setUp(t)
  const admin = await connectAdmin(options)
  t.after(() => admin.close())
  await admin.createQueue('later', { partitions: 1 })
  await client.send('later', { value: 'tea', delay: 10 })
  let runs = 0
  client.work('later', () => runs++ > 0 || Promise.reject(new RetryJob({ after: 10 })))
  const [send] = await spans('send later')
  for (const it of await spans('process later', 2)) assert.deepEqual([parentOf(it), it.status.code], [idOf(send), SpanStatusCode.UNSET])
})

test('the context and its baggage pass a transaction, an asynchronous codec and exactlyOnce', async (t) => {
  const { client } = await setUp(t, 'in', 'out')
  const input = topic('in', { value: { encode: async (it) => Buffer.from(it), decode: async (it) => String(it) } })
  const withBaggage = propagation.setBaggage(context.active(), propagation.createBaggage({ tenant: { value: 'a' } }))
  await context.with(withBaggage, () => client.transaction(({ send }) => send(input, { value: 'tea' })))
  client.consume({ group: 'once', topics: [input], exactlyOnce: true }, async ({ value }, { send }) => {
    await setImmediate()
    await send('out', { value })
  })
  const baggage = await new Promise((resolve) => client.consume({ topics: ['out'] }, () => resolve(propagation.getActiveBaggage())))
  assert.equal(baggage.getEntry('tenant').value, 'a')
  const chain = (await Promise.all(['transaction', 'send in', 'process in', 'send out', 'process out'].map((it) => spans(it)))).flat()
  assert.deepEqual(chain.slice(1).map(parentOf), chain.slice(0, -1).map(idOf))
})

test('a batch links to its sends, and a record keeps its own context', async (t) => {
  const { client } = await setUp(t, 'many')
  const own = 'b'.repeat(16)
  await client.send('many', [{ value: '1' }, { value: '2' }, { value: '3', headers: { traceparent: `00-${'a'.repeat(32)}-${own}-01` } }])
  client.consumeBatches({ topics: ['many'] }, () => {})
  const [[send], [batch]] = [await spans('send many'), await spans('process many')]
  assert.deepEqual([linksOf(send), linksOf(batch), parentOf(batch)], [[own], [idOf(send), own], undefined])
  assert.equal(batch.attributes['messaging.batch.message_count'], 3)
})

test('a handler does not inherit the span that started its consumer, and a timeout ends its span', async (t) => {
  const { client } = await setUp(t, 'slow')
  await cluster.produce('slow', [{ value: 'tea', headers: { traceparent: 'invalid' } }])
  tracer.startActiveSpan('start', () =>
    client.consume({ topics: ['slow'], timeout: 20 }, (_, { attempt }) => attempt > 1 || new Promise(() => {})),
  )
  const attempts = await spans('process slow', 2)
  assert.deepEqual(attempts.map(parentOf), [undefined, undefined])
  assert.deepEqual(
    attempts.map((it) => it.attributes['error.type']),
    ['HANDLER_TIMED_OUT', undefined],
  )
})

test('an invalid send rejects as without tracing, and aborts a transaction that does not await it', async (t) => {
  const { client } = await setUp(t)
  await assert.rejects(client.send(null, { value: 'tea' }), { code: 'INVALID_ARGUMENT' })
  await assert.rejects(
    client.transaction(({ send }) => void send('none', null)),
    { code: 'INVALID_ARGUMENT' },
  )
  for (const name of ['send none', 'transaction']) assert.equal((await spans(name))[0].attributes['error.type'], 'INVALID_ARGUMENT')
  assert.throws(() => instrument({ tracerProvider: {} }), /tracerProvider must have/)
  assert.throws(() => instrument({ tracer }), { code: 'INVALID_ARGUMENT' })
})

test('only records that reach the producer count as sent, each with its own outcome', async (t) => {
  const { client, instrumentation } = await setUp(t, 'payments', 'invoices')
  instrumentation.disable()
  const own = new MetricReader()
  t.after(instrument({ meterProvider: new MeterProvider({ readers: [own] }) }).disable)
  class CardDeclined extends Error {}
  await assert.rejects(client.send('payments', { value: 1 }))
  await assert.rejects(client.send('payments', [{ value: 'tea' }, { value: 'late', timestamp: 2 * Date.now() }]))
  await client.consume({ group: 'bill', topics: ['payments'], exactlyOnce: true, to: 'end' }, async (_, { send, attempt }) => {
    await send('invoices', { value: 'tea' })
    if (attempt === 1) throw new CardDeclined()
  }).finished
  assert.equal((await spans('process payments', 2))[0].attributes['error.type'], 'CardDeclined')
  const [scope] = (await own.collect()).resourceMetrics.scopeMetrics
  const { dataPoints } = scope.metrics.find((it) => it.descriptor.name === 'messaging.client.sent.messages')
  assert.deepEqual(
    dataPoints.map(({ attributes, value }) => `${value} ${attributes['messaging.destination.name']} ${attributes['error.type'] ?? 'ok'}`),
    ['1 payments ok', '1 payments INVALID_TIMESTAMP', '1 invoices ok'],
  )
})

test('a record that cannot be decoded has a failed span in its trace', async (t) => {
  const { client } = await setUp(t)
  const admin = await connectAdmin(options)
  t.after(() => admin.close())
  await admin.createQueue('garbled', { attempts: 2, backoff: 10, partitions: 1 })
  await client.send('garbled', { value: '{' })
  const [atOnce, later] = [fail, async () => fail()].map((decode) => topic('garbled', { value: { encode: fail, decode } }))
  const once = { deadLetterTopic: 'garbled-dead', attempts: 1 }
  client.consume({ ...once, group: 'single', topics: [later] }, () => {})
  client.consumeBatches({ ...once, group: 'batches', topics: [atOnce] }, () => {})
  client.work(atOnce, () => {})
  const [send] = await spans('send garbled')
  for (const it of await spans('process garbled', 4))
    assert.deepEqual([it.status.code, it.attributes['error.type'], linksOf(it)], [SpanStatusCode.ERROR, 'DECODE_FAILED', [idOf(send)]])
})

test('a second instrumentation adds no span, and disable() lets a running span end', async (t) => {
  const { client, instrumentation } = await setUp(t, 'off')
  const second = instrument()
  const first = client.send('off', { value: '1' })
  for (const it of [instrumentation, second]) it.disable()
  await Promise.all([first, client.send('off', { value: '2' })])
  await spans('send off', 1)
  const headerCounts = []
  client.consume({ topics: ['off'] }, (it) => headerCounts.push(it.rawHeaders.length))
  await until('both records have arrived', () => headerCounts.length === 2)
  assert.deepEqual(headerCounts, [1, 0])
})

test('a channel binds a store, and publishes every event for a handler that throws synchronously', async (t) => {
  const { client, instrumentation } = await setUp(t, 'plain')
  instrumentation.disable()
  const channel = tracingChannel('odradek:handler')
  const store = new AsyncLocalStorage()
  const seen = []
  const listeners = Object.fromEntries(['start', 'end', 'error', 'asyncStart', 'asyncEnd'].map((it) => [it, () => seen.push(it)]))
  channel.subscribe(listeners)
  channel.start.bindStore(store, (it) => it.records[0].topic)
  t.after(() => [channel.unsubscribe(listeners), channel.start.unbindStore(store)])
  await client.send('plain', { value: 'tea' })
  client.consume({ topics: ['plain'] }, () => {
    seen.push(store.getStore())
    fail()
  })
  await until('the call has ended', () => seen.includes('asyncEnd'))
  assert.deepEqual(seen.slice(0, 6), ['start', 'plain', 'end', 'error', 'asyncStart', 'asyncEnd'])
})

test("with the guide's samples, a failed send that nobody awaits still ends the process", async () => {
  const script = `${samplesOf('docs/build/tracing.md', 'Set up')}
    ${samplesOf('docs/build/tracing.md', 'Use another tracer')}
    import { connect } from 'odradek/client'
    const client = await connect(${JSON.stringify(options)})
    client.send('orders', { value: 1 })`
  await assert.rejects(promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script], { cwd: root }), {
    code: 1,
    stdout: 'A send to orders failed with INVALID_ARGUMENT\n',
    stderr: /The value must be/,
  })
})

test('a sampler that throws stops neither the send nor the process', async (t) => {
  const { client, instrumentation } = await setUp(t, 'unsampled')
  instrumentation.disable()
  const broken = instrument({ tracerProvider: new TracerProvider({ sampler: { shouldSample: fail } }) })
  t.after(() => broken.disable())
  assert.equal((await client.send('unsampled', { value: 'tea' })).offset, 0)
})
