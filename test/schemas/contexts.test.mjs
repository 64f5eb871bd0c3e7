// @tier integration
// @seconds 12
// The client, the commands and the HTTP API against a registry in which the same ids and subjects mean other schemas in each context.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { load } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { startContextRegistry } from '../rig/context-registry.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const { startCluster } = await load('testing/index.js')
const { avro, connect, topic } = await load('client/node/index.js')

const record = (name, fields) =>
  JSON.stringify({ type: 'record', name, fields: Object.entries(fields).map(([key, type]) => ({ name: key, type })) })
const uses = (name, subject) => [{ name, subject, version: 1 }]
const guid = 'abababab-abab-abab-abab-abababababab'
const price = { id: 3, guid, schema: record('Price', { amount: 'Money' }), references: uses('Money', 'money') }
const versions = [
  { subject: 'refunds-value', id: 1, schema: record('Refund', { cents: 'int', account: 'int' }) },
  { subject: 'money', id: 2, schema: record('Money', { cents: 'int', euros: 'int' }) },
  { ...price, subject: 'offers-value' },
  { subject: ':.eu:payments-value', id: 1, schema: record('Payment', { account: 'int', cents: 'int' }) },
  { subject: ':.eu:money', id: 2, schema: record('Money', { euros: 'int', cents: 'int' }) },
  { ...price, subject: ':.eu:prices-value' },
  { subject: ':.us:orders-value', id: 1, schema: record('Order', { price: 'Price' }), references: uses('Price', ':.eu:prices-value') },
]

/** Each record has the numbers 12 and 5, in this order. */
const numbers = Buffer.from([24, 10])
const withId = (id) => Buffer.concat([Buffer.from([0, 0, 0, 0, id]), numbers])
const withGuid = Buffer.concat([Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex'), numbers])
const [payment, refund] = [
  { account: 12, cents: 5 },
  { cents: 12, account: 5 },
]
const [euPrice, offer] = [{ amount: { euros: 12, cents: 5 } }, { amount: { cents: 12, euros: 5 } }]
const diedIn = (name) => ({ '__dlq.errors.topic': name })
/** By topic: the stored records, each with the value that was written. */
const topics = {
  payments: [[{ value: withId(1) }, payment]],
  refunds: [[{ value: withId(1) }, refund]],
  prices: [
    [{ value: withId(3) }, euPrice],
    [{ value: withGuid }, euPrice],
  ],
  offers: [
    [{ value: withId(3) }, offer],
    [{ value: withGuid }, offer],
  ],
  orders: [[{ value: withId(1) }, { price: euPrice }]],
  'payments.timers': [[{ value: withId(1), headers: { '__job.due': '1' } }, payment]],
  dead: [
    [{ value: withId(1), headers: diedIn('payments') }, payment],
    [{ value: withId(1), headers: diedIn('refunds') }, refund],
    [{ value: withId(1), headers: { ...diedIn('payments.timers'), '__job.due': '1' } }, payment],
  ],
}
const written = (name) => topics[name].map(([, value]) => value)

const [registry, oldRegistry] = await Promise.all([true, false].map((namesSubjects) => startContextRegistry(versions, { namesSubjects })))
const cluster = await startCluster({
  brokers: 1,
  console: true,
  topics: Object.fromEntries([...Object.keys(topics), 'copy', 'new-prices'].map((name) => [name, { partitions: 1 }])),
  config: { 'odradek.schema.registry.url': registry.url },
})
after(async () => {
  for (const it of [registry, oldRegistry]) it.stop()
  await cluster.stop()
})
const cli = cliFor(cluster.bootstrapServers)
for (const [name, records] of Object.entries({ ...topics, copy: topics.prices }))
  await cluster.produce(
    name,
    records.map(([stored]) => stored),
  )

async function open(t, schemaRegistry) {
  const failure = Promise.withResolvers()
  const client = await connect({ bootstrapServers: cluster.bootstrapServers, schemaRegistry, onError: failure.reject })
  t.after(() => client.close())
  return { client, failed: failure.promise }
}

/** Rejects with the first error of the client's codec. */
async function read({ client, failed }, name, codec, count = topics[name].length) {
  const [values, done] = [[], Promise.withResolvers()]
  const consumer = client.consume({ topics: [topic(name, { value: codec })], from: 'start' }, ({ value }) => {
    if (values.push(value) === count) done.resolve(values)
  })
  await Promise.race([done.promise, failed]).finally(() => consumer.close())
  return values
}

const consumed = async (name, url) =>
  (await cli.ok(['consume', name, '-e', '--schema-registry', url]))
    .trimEnd()
    .split('\n')
    .map((it) => JSON.parse(it))

for (const [kind, { url }] of Object.entries({ 'a current': registry, 'an older': oldRegistry })) {
  test(`one codec reads every topic in its own context, in both orders, from ${kind} registry`, async (t) => {
    for (const names of [Object.keys(topics), Object.keys(topics).toReversed()]) {
      const [client, codec] = [await open(t, url), avro()]
      for (const name of names) assert.deepEqual(await read(client, name, codec), written(name), name)
    }
  })

  test(`a topic without a subject is read in the context of the option or the URL, from ${kind} registry`, async (t) => {
    const client = await open(t, url)
    for (const subject of ['prices-value', ':.eu:copy-value'])
      assert.deepEqual(await read(client, 'copy', avro({ subject }), 2), written('prices'), subject)
    assert.deepEqual((await consumed('copy', `${url}/contexts/.eu`))[0], euPrice)
  })
}

test('a writer takes references from the context in which its subject was found', async (t) => {
  const { client } = await open(t, registry.url)
  for (const subject of [':.eu:prices-value', 'prices-value'])
    await client.send(topic('new-prices', { value: avro({ subject }) }), { value: euPrice })
  const flags = ['--schema-registry', registry.url, '--value-schema', 'prices-value']
  await cli.ok(['produce', 'new-prices', ...flags], { input: `${JSON.stringify(euPrice)}\n` })
  assert.deepEqual(
    (await cluster.records('new-prices')).map((it) => Buffer.from(it.value)),
    [withId(3), withId(3), withId(3)],
  )
})

test('consume reads each record in its own context', async () => {
  for (const name of ['prices', 'dead']) assert.deepEqual(await consumed(name, registry.url), written(name), name)
})

test("schema register puts a file's imports into the subject's context, and finds its references there", async () => {
  const directory = temporaryDirectory('contexts')
  writeFileSync(join(directory, 'item.avsc'), record('Item', { id: 'int' }))
  writeFileSync(join(directory, 'cart.avsc'), record('Cart', { item: 'Item', total: 'Money' }))
  const flags = ['--schema-registry', registry.url]
  registry.requests.length = 0
  await cli.ok(['schema', 'register', ':.eu:carts-value', join(directory, 'cart.avsc'), '--reference', 'Money=money', ...flags])
  assert.deepEqual(
    registry.versions.slice(versions.length).map((it) => it.subject),
    [':.eu:Item', ':.eu:carts-value'],
  )
  assert.deepEqual(
    registry.requests.filter((it) => !it.startsWith('/subjects/:.eu:')),
    [],
  )
  assert.match((await cli.run(['schema', 'show', 'carts-value', ...flags])).stderr, /Money=:\.eu:money@1/)
})

test("the console's API decodes each topic in its own context, and links to the references there", async () => {
  const get = async (path) => (await fetch(`${cluster.consoleUrl.replace(/\/$/, '')}/api/v1${path}`)).json()
  for (const name of Object.keys(topics)) {
    for (const [offset, expected] of written(name).entries()) {
      const { value } = await get(`/topics/${name}/partitions/0/records/${offset}`)
      assert.deepEqual(JSON.parse(value.data), expected, name)
    }
  }
  const [{ subject }] = (await get('/topics/prices/schemas')).subjects
  assert.equal(subject, ':.eu:prices-value')
  assert.deepEqual((await get(`/subjects/${encodeURIComponent(subject)}/versions/1`)).references, uses('Money', ':.eu:money'))
})
