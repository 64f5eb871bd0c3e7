// @tier integration
// @seconds 15
// `odradek schema`, and schemas in `produce` and `consume`.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { load } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const { startCluster } = await load('testing/index.js')
const clusters = await Promise.all([true, true, false].map((schemaRegistry) => startCluster({ brokers: 1, schemaRegistry })))
after(() => Promise.all(clusters.map((it) => it.stop())))
const [cli, target, plain] = clusters.map((it) => cliFor(it.bootstrapServers))

const directory = temporaryDirectory('schemas')
function file(name, content) {
  const path = join(directory, name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, typeof content === 'string' || Buffer.isBuffer(content) ? content : JSON.stringify(content))
  return path
}
const record = (name, fields) => ({
  type: 'record',
  name,
  namespace: 'shop',
  fields: Object.entries(fields).map(([key, type]) => ({ name: key, type })),
})
async function fails(running, status, message) {
  const result = await running
  assert.match(result.stderr + result.stdout, message)
  assert.equal(result.status, status)
}

file('price.avsc', Buffer.from(`\ufeff${JSON.stringify(record('Money', { cents: 'int' }))}\r\n`, 'utf16le'))
file('types/money.proto', 'syntax = "proto3"; message Money { int32 cents = 1; }')
file('money.json', { type: 'object', properties: { cents: { type: 'integer' } } })
const files = {
  avro: file('order.avsc', record('Order', { price: 'Money' })),
  proto: file('shop/order.proto', 'syntax = "proto3"; import "types/money.proto"; message Order { Money price = 1; }'),
  json: file('order.json', { type: 'object', properties: { price: { $ref: 'money.json' } } }),
}

for (const [topic, path] of Object.entries(files)) {
  test(`${topic}: a file with an import works through the registry and by itself`, async () => {
    const line = '{"price":{"cents":5}}\n'
    const input = JSON.stringify([JSON.parse(line), JSON.parse(line)], null, 2)
    await cli.ok(`topic create ${topic} --partitions 1`)
    assert.equal((await cli.json(['schema', 'register', `${topic}-value`, path])).references.length, 1)
    await cli.ok(`produce ${topic}`, { input })
    assert.equal(await cli.ok(`consume ${topic} -e`), line.repeat(2))
    assert.equal((await cli.run(`consume ${topic} -e --raw`)).bytes[0], 0)
    await cli.ok(['produce', topic, '--value-schema-file', path], { input: line })
    await plain.ok(`topic create ${topic} --partitions 1`)
    await plain.ok(`produce ${topic} -i json`, { input: await cli.ok(`consume ${topic} -e -o json`) })
    assert.equal(await plain.ok(['consume', topic, '-e', '--value-schema-file', path]), line.repeat(3))
  })
}

test('an import is not confused with another file of the same name', async () => {
  file('clash/money.proto', 'not the built-in file')
  const proto = file('clash/a.proto', 'syntax = "proto3"; import "google/type/money.proto"; message A { google.type.Money m = 1; }')
  await cli.ok(['schema', 'check', 'new', proto])
  file('clash/money.json', { type: 'string' })
  const json = file('clash/a.json', { anyOf: [{ $ref: 'money.json' }, { $ref: '../order.json' }] })
  await fails(cli.run(['schema', 'check', 'new', json]), 1, /money.json means both/)
})

test('an array is one record only if the schema allows arrays', async () => {
  await plain.ok('topic create numbers --partitions 1')
  const produce = (type, input) => plain.run(['produce', 'numbers', '--value-schema-file', file('n.json', { type })], { input })
  await fails(produce(['integer', 'string'], '[1,\n"a,]"]\n3\n4,5\n'), 1, /line 4: .* 3 records were written/)
  await fails(produce('array', '[[1],"]"]\n[2,\n'), 1, /line 2: the JSON array is not closed/)
  assert.equal(await plain.ok('consume numbers -e'), '1\n"a,]"\n3\n[[1],"]"]\n')
})

test('a subject is checked, configured and deleted', async () => {
  await cli.ok('schema register s -', { input: '"int"' })
  const input = '"string"'
  await fails(cli.run('schema check s -', { input }), 1, /not compatible with s \(BACKWARD\)/)
  await fails(cli.run('schema register s -', { input }), 1, /Cannot register s: .*incompatible/)
  await cli.ok('schema compatibility s --set none')
  const { id } = await cli.json('schema register s -', { input })
  assert.equal(await cli.ok(`schema show --id ${id}`), '"string"\n')
  assert.equal(await cli.ok('schema sample s@1'), '0\n')
  await cli.ok('schema mode --set readonly')
  await fails(cli.run('schema delete s'), 1, /read-?only/i)
  await cli.ok('schema mode --reset')
  await cli.ok('schema delete s@latest')
  assert.deepEqual(
    (await cli.json('schema list s --deleted')).map((it) => it.deleted),
    [false, true],
  )
  await fails(cli.run('schema delete s --permanent'), 64, /pass --yes/)
  assert.deepEqual((await cli.json('schema delete s --permanent --yes')).versions, [1, 2])
  await fails(cli.run('schema show s'), 1, /has no subject s/)
  await cli.ok('schema delete s --if-exists')
})

test('an import keeps ids, references, deletions and levels, and reports conflicts', async () => {
  const url = clusters[0].schemaRegistryUrl
  const command = `schema import --from ${url}`
  await cli.ok('schema register z -', { input: JSON.stringify(record('Z', {})) })
  const register = () => cli.ok(`schema register a - --reference shop.Z=z --schema-registry ${url}`, { input: '["shop.Z"]' })
  await register()
  await cli.ok('schema delete a')
  await register()
  await cli.ok('schema compatibility a --set FULL')
  assert.deepEqual(await target.json(`${command} --dry-run`), await target.json(command))
  for (const it of ['list --deleted', 'list a --deleted', 'show a', 'compatibility a', 'mode a'])
    assert.deepEqual(await target.json(`schema ${it}`), await cli.json(`schema ${it}`))
  // A run that is killed after its last registration leaves this mode.
  await target.ok('schema mode a --set import --force')
  await target.ok(command)
  assert.equal(await target.ok('schema mode a'), 'READWRITE\n')
  for (const it of ['a', 'z']) await cli.ok(`schema delete ${it}`)
  assert.match(await target.ok(command), /^Imported 0 versions, 2 soft deletions and 0 compatibility levels/)
  await cli.ok('schema register c -', { input: '"float"' })
  await target.ok('schema register c -', { input: '"double"' })
  await fails(target.run(command), 1, /Cannot import version 1 of c: this version already exists/)
})

test('only a terminal gets a schema with escapes', async () => {
  await cli.ok('schema register spaced -', { input: JSON.stringify({ type: 'enum', name: 'E', symbols: ['A'], doc: 'a\u202eb' }) })
  assert.match(await cli.ok('schema show spaced'), /a\u202eb/)
  assert.match(await cli.ok('schema show spaced', { isTTY: true }), /a\\u202Eb/)
})

test('a cluster without a registry is reported', async () => {
  for (const it of ['schema list', 'produce t --encode', 'consume t --decode'])
    await fails(plain.run(it), 64, /has no schema registry\. Set odradek/)
})

test('one relative $ref that means two files is refused', async () => {
  for (const type of ['string', 'integer']) {
    file(`${type}/id.json`, { type })
    file(`${type}/list.json`, { items: { $ref: 'id.json' } })
  }
  const path = file('lists.json', { anyOf: [{ $ref: 'string/list.json' }, { $ref: 'integer/list.json' }] })
  await fails(cli.run(['schema', 'register', 'lists', path]), 1, /the reference id.json means both/)
})
