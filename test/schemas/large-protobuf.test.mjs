// @tier integration
// A schema of the size of a Google Ads file, which has 183 direct and indirect imports.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect, protobuf, topic } from 'odradek/client'
import { startCluster } from 'odradek/testing'
import { cliFor } from '../rig/cli.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

const range = (length, item) => Array.from({ length }, (_, at) => item(at)).join('\n')

/** 183 imports, half of them indirect. With their comments, the files have 2.6 MiB. */
function writeFiles() {
  const directory = temporaryDirectory('protos')
  const write = (name, body) => writeFileSync(join(directory, name), `syntax = "proto3"; package ads;\n${body}`)
  const values = range(30, (at) => `// ${'A long comment. '.repeat(29)}\nVALUE_${at} = ${at};`)
  for (let at = 0; at < 183; at++) {
    const indirect = at < 91 ? `import "e${at + 92}.proto";` : ''
    write(`e${at}.proto`, `${indirect} message E${at} { enum Code { ${values} } }`)
  }
  const imports = range(92, (at) => `import "e${at}.proto";`)
  write('root.proto', `${imports} message Root { oneof code { ${range(92, (at) => `E${at}.Code c${at} = ${at + 1};`)} } }`)
  return join(directory, 'root.proto')
}

test('the command line registers it, and reads and writes the same records as the client', async (t) => {
  const cluster = await startCluster({ brokers: 1, schemaRegistry: true, config: { 'num.partitions': 1 } })
  const client = await connect({ bootstrapServers: cluster.bootstrapServers })
  t.after(async () => {
    await client.close()
    await cluster.stop()
  })
  const cli = cliFor(cluster.bootstrapServers)
  await cli.ok(['schema', 'register', 'ads-value', writeFiles()])

  const ads = topic('ads', { value: protobuf() })
  await client.send(ads, { value: { c91: 'VALUE_29' } })
  await cli.ok('produce ads', { input: '{"c0":"VALUE_1"}\n' })
  assert.equal(await cli.ok('consume ads -e'), '{"c91":"VALUE_29"}\n{"c0":"VALUE_1"}\n')
  const values = []
  const consumer = client.consume({ topics: [ads] }, ({ value }) => void values.push(value))
  await until('both records are read', () => values.length >= 2, { timeoutMs: 60_000 })
  await consumer.close()
  assert.deepEqual(values, [{ c91: 'VALUE_29' }, { c0: 'VALUE_1' }])
})
