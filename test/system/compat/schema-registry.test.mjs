// @tier integration, full
// @needs little-cpu
// @seconds 25
// Records travel from Confluent's Python serializers through `consume` and `produce`, or odradek/client, to its deserializers,
// with a real Apicurio registry.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { avro, connect, jsonSchema, protobuf, topic as typedTopic } from 'odradek/client'
import { startApicurio } from '../../rig/apicurio.mjs'
import { load } from '../../rig/build.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { apicurioSerdesClassPath, python, root, schemaPythonRequirements, shortLivedJvm, without } from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { createTopic } from '../../rig/records.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'

const at = '"at":"2024-01-02T03:04:05.678901Z"'
const values = {
  avro: `{"id":"9223372036854775807","price":"-12345678901234567890.10",${at},"note":"größer"}`,
  json: '{"id":9223372036854775807}',
  proto: '{"tags":{"a":"b"}}',
  nested: `{"id":"18446744073709551615","price":{"cents":"-5"},${at}}`,
}

test("Apicurio and Confluent's serializers", { skip: without('java', 'schemaRegistry') }, async (t) => {
  const url = await startApicurio(t)
  const cluster = await startCluster({ nodes: 1, security: 'plaintext' })
  t.after(() => cluster.stop())
  for (const topic of Object.keys(values))
    await Promise.all([topic, `${topic}-copy`, `${topic}-client`].map((it) => createTopic(cluster, it)))
  const bootstrap = `127.0.0.1:${cluster.node(1).port}`
  const args = [join(root, 'test/rig/python/schemas.py'), bootstrap, url, temporaryDirectory('protos')]
  const runPython = (action) => promisify(execFile)(python(schemaPythonRequirements) ?? '', [...args, action])
  const cli = cliFor(bootstrap)

  await runPython('produce')
  for (const [topic, value] of Object.entries(values)) {
    await t.test(`${topic} is decoded and encoded`, async () => {
      const input = await cli.ok(`consume ${topic} -e -o json --schema-registry ${url}`)
      assert.ok(input.includes(`"value":${value},`), input)
      const message = topic === 'nested' ? ' --value-message shop.Order.Line' : ''
      await cli.ok(`produce ${topic}-copy -i json --schema-registry ${url} --value-schema ${topic}-value${message}`, { input })
    })
  }
  await runPython('copy')
  assert.match((await cli.run(`produce avro-copy --schema-registry ${url}`)).stderr, /has no subject avro-copy-value/)

  const client = await connect({ bootstrapServers: bootstrap, schemaRegistry: url })
  t.after(() => client.close())
  await t.test('odradek/client decodes and encodes every format', async () => {
    const json = (options) => jsonSchema({ ...options, largeIntegers: 'bigint' })
    const nested = (options) => protobuf({ ...options, message: 'shop.Order.Line' })
    for (const [name, codec] of Object.entries({ avro, json, proto: protobuf, nested })) {
      const value = codec({ subject: `${name}-value` })
      let read
      const consumer = client.consume({ topics: [typedTopic(name, { value })] }, (record) => (read = record))
      await until(`${name} is decoded`, () => read)
      await consumer.close()
      await client.send(typedTopic(`${name}-client`, { value }), { value: read.value })
    }
    await runPython('client')
  })

  if (runsAllVariants) {
    await t.test("Apicurio's Java deserializers read records whose schemas odradek/client registered", async () => {
      const fields = [
        { name: 'item', type: ['null', 'string'] },
        { name: 'counts', type: { type: 'array', items: 'int' } },
      ]
      const codecs = {
        avro: avro({ schema: JSON.stringify({ type: 'record', name: 'Item', fields }) }),
        // Apicurio's lookup guesses the type of a schema from its content.
        json: jsonSchema({
          schema: JSON.stringify({ type: 'object', properties: { item: { type: 'string' }, counts: { type: 'array' } } }),
        }),
      }
      const value = { item: 'größer', counts: [1, -300] }
      const java = [...shortLivedJvm, '-Dfile.encoding=UTF-8', '-cp', apicurioSerdesClassPath(), 'odradek.apicurio.Deserialize']
      for (const [format, codec] of Object.entries(codecs)) {
        const name = `${format}-java`
        await createTopic(cluster, name)
        await client.send(typedTopic(name, { value: codec }), { value })
        const { stdout } = await promisify(execFile)('java', [...java, bootstrap, url.replace('ccompat/v7', 'registry/v2'), format, name])
        assert.deepEqual(JSON.parse(stdout), value)
      }
    })
  }

  await t.test('after an import, the built-in registry decodes the same records', async () => {
    const target = await (await load('testing/index.js')).startCluster({ brokers: 1, schemaRegistry: true })
    t.after(() => target.stop())
    const runImport = () => cliFor(target.bootstrapServers).json(`schema import --from ${url}`)
    const { imported } = await runImport()
    assert.equal((await runImport()).alreadyPresent, imported.length)
    const output = await cli.ok(`consume ${Object.keys(values).join(' ')} -e --schema-registry ${target.schemaRegistryUrl}`)
    assert.deepEqual(output.trim().split('\n').sort(), Object.values(values).sort())
  })
})
