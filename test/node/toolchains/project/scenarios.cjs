// What an application does under each runtime and tool. Only `closesInHandlers` needs real timers.
const assert = require('node:assert/strict')
const { randomUUID } = require('node:crypto')
const { setTimeout: sleep } = require('node:timers/promises')

const compressions = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const sharedCluster = () => JSON.parse(process.env.CLIENT_OPTIONS)

/** Closes the consumer from its own handler, which deadlocks unless the client recognizes the handler's call. */
function read(client, topic, count) {
  return new Promise((resolve, reject) => {
    const records = []
    const consumer = client.consume({ topics: [topic], onError: reject }, async (record) => {
      if (records.push(record) < count) return
      await client.send('receipts', { value: 'read' })
      await consumer.close({ timeoutMs: 3_600_000 })
      resolve(records)
    })
  })
}

/** A handler awaits `close()` at once or after a timer. The `close()` of code that an ended call has left behind waits for the next call. */
async function closesInHandlers({ connect }) {
  const [client, topic] = [await connect(sharedCluster()), randomUUID()]
  const timeoutMs = 3_600_000
  await client.send(topic, [{ value: 'first' }, { value: 'second' }])
  for (const kind of ['consume', 'work'])
    for (const closeFrom of [(close) => close(), (close) => sleep(1).then(close)])
      await new Promise((resolve) => {
        const options = { group: randomUUID(), topics: [topic], concurrency: 1 }
        const subscriber = client[kind](options, () => closeFrom(() => subscriber.close({ timeoutMs })).then(resolve))
      })

  const [second, closed] = [Promise.withResolvers(), Promise.withResolvers()]
  let hasEnded = false
  client.consume({ topics: [topic] }, async ({ offset }) => {
    if (offset === 0) return void closed.resolve(second.promise.then(() => client.close({ timeoutMs })))
    second.resolve()
    await sleep(300)
    hasEnded = true
  })
  await closed.promise
  assert.ok(hasEnded)
}

/** Writes and reads a record with each compression codec and each codec of values. */
async function everyCodec({ avro, connect, json, jsonSchema, protobuf, text, topic }, options = sharedCluster()) {
  const texts = topic(randomUUID(), { value: text() })
  for (const compression of compressions) {
    const writer = await connect({ ...options, compression })
    await writer.send(texts, { value: compression.repeat(2000) })
    await writer.close()
  }
  const client = await connect(options)
  for (const [at, { value }] of (await read(client, texts, compressions.length)).entries())
    assert.equal(value, compressions[at].repeat(2000))
  const fields = [
    { name: 'name', type: 'string' },
    { name: 'data', type: 'bytes' },
  ]
  const [plain, binary] = [{ name: 'té' }, { name: 'té', data: Buffer.from('tea') }]
  for (const [codec, value] of [
    [json(), plain],
    [jsonSchema({ schema: { type: 'object' } }), plain],
    [avro({ schema: { type: 'record', name: 'R', fields } }), binary],
    [protobuf({ schema: 'syntax = "proto3"; message R { string name = 1; bytes data = 2; }' }), binary],
  ]) {
    const typed = topic(randomUUID(), { value: codec })
    await client.send(typed, { value })
    assert.equal(JSON.stringify((await read(client, typed, 1))[0].value), JSON.stringify(value))
  }
  await client.close()
}

/** Uses one client while the timers are fake, and after they are real again. `fake.on` must set the date to 1970. */
async function underFakeTimers(when, load, fake) {
  if (when === 'after') await load()
  const startedAt = Date.now()
  fake.on()
  const { connect } = await load()
  const [client, topic] = [await connect(sharedCluster()), randomUUID()]
  const sent = client.send(topic, { value: 'fake' })
  fake.advance(3_600_000)
  await sent
  assert.ok((await read(client, topic, 1))[0].timestamp >= startedAt)
  // Only the timeout ends this close.
  await new Promise((resolve) => {
    const stuck = client.consume({ topics: [topic], onError() {} }, () => new Promise(() => resolve(stuck)))
  }).then((stuck) => {
    // Each call reads the clock, which must stay real after the runtime has optimized that code.
    for (let count = 0; count < 20_000; count += 1) stuck.status()
    return Promise.allSettled([stuck.close({ timeoutMs: 20 })])
  })
  fake.off()
  await client.send(topic, { value: 'real' })
  assert.equal(String((await read(client, topic, 2))[1].value), 'real')
  await client.close()
}

function optionsOf({ bootstrapServers, admin }) {
  if (!admin) return { bootstrapServers }
  const login = { 'sasl.mechanism': 'SCRAM-SHA-256', 'sasl.username': admin.username, 'sasl.password': admin.password }
  return { bootstrapServers, config: { 'security.protocol': 'SASL_SSL', 'ssl.ca.pem': admin.ca, ...login } }
}

module.exports = { closesInHandlers, everyCodec, optionsOf, underFakeTimers }
