// @tier integration
// @seconds 20
// Unmodified serializers use the one registry URL of `odradek dev` while each node is killed.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { DevProcess, freeDevPort } from '../../cli/dev-process.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import {
  nodeClientProgram,
  protobufSerdeClassPath,
  python,
  root,
  schemaPythonRequirements,
  shortLivedJvm,
  without,
} from '../../rig/peers.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { ask } from '../../rig/wire.mjs'
import { exchangeMessages } from './message-indexes.mjs'

const value = { price: { cents: 250 } }

/** In each format, an Order refers to a Money in another subject. The topic's name makes both schemas new. */
const formats = {
  AVRO(topic) {
    const record = (name, field) => JSON.stringify({ type: 'record', namespace: topic, name, fields: [field] })
    const name = `${topic}.Money`
    return {
      schema: record('Order', { name: 'price', type: name }),
      reference: { name, schema: record('Money', { name: 'cents', type: 'int' }) },
    }
  },
  JSON(topic) {
    const name = `urn:shop:${topic}/money.json`
    const money = { $id: name, type: 'object', properties: { cents: { type: 'integer' } } }
    const order = { title: 'Order', type: 'object', properties: { price: { $ref: name } } }
    return { schema: JSON.stringify(order), reference: { name, schema: JSON.stringify(money) } }
  },
  PROTOBUF(topic) {
    const name = `${topic}_money.proto`
    const header = `syntax = "proto3"; package ${topic};`
    const file = (message, field) => ({
      syntax: 'proto3',
      package: topic,
      messageType: [{ name: message, field: [{ number: 1, label: 'LABEL_OPTIONAL', ...field }] }],
    })
    return {
      schema: `${header} import "${name}"; message Order { Money price = 1; }`,
      reference: { name, schema: `${header} message Money { int32 cents = 1; }` },
      descriptors: [
        { name, ...file('Money', { name: 'cents', type: 'TYPE_INT32' }) },
        {
          name: `${topic}.proto`,
          dependency: [name],
          ...file('Order', { name: 'price', type: 'TYPE_MESSAGE', typeName: `.${topic}.Money` }),
        },
      ],
    }
  },
}

test(
  'three libraries register and read all formats through a kill of each node',
  { skip: without('serializers', 'nodeClients') },
  async (t) => {
    const port = await freeDevPort()
    const options = ['--port', String(port), '--http-port', '0', '--schema-registry-port', '0']
    const dev = DevProcess.odradek(['dev', '--data', temporaryDirectory('serializers'), ...options], { terminal: true })
    const [url] = /http:\S+/.exec(await dev.waitForOutput(/Schema registry at \S+\s/))
    const program = join(root, 'test/rig/node-serializers/serializers.mjs')
    const clients = {
      python: new CommandProcess([
        python(schemaPythonRequirements),
        join(root, 'test/rig/python/serializers.py'),
        url,
        temporaryDirectory('protoc'),
      ]),
      confluent: new CommandProcess(nodeClientProgram(program, 'confluent', url)),
      kafkajs: new CommandProcess(nodeClientProgram(program, 'kafkajs', url)),
    }
    t.after(() => Promise.all(Object.values(clients).map((it) => it.kill())))

    await t.test('nested Protobuf messages keep their type between libraries', { skip: without('java', 'schemaRegistry') }, async (t) => {
      const java = new CommandProcess(['java', ...shortLivedJvm, '-cp', protobufSerdeClassPath(), 'odradek.protobuf.Serde', url])
      t.after(() => java.kill())
      const peers = { python: clients.python, node: clients.confluent, java }
      t.diagnostic(`${await exchangeMessages({ url, bootstrapServers: `127.0.0.1:${port}`, peers })} records were read`)
    })

    const records = []
    const write = async (writer, round) => {
      for (const [type, schemasOf] of Object.entries(formats)) {
        const topic = `${writer}_${type.toLowerCase()}_${round}`
        const record = { writer, round, type, topic, value, ...schemasOf(topic) }
        records.push({ ...record, hex: await clients[writer].run('encode', record) })
      }
    }
    const read = async (reader, sinceRound) => {
      // The kafkajs library writes Protobuf without message indexes, which Confluent's wire format requires.
      const readable = records.filter((it) => it.type !== 'PROTOBUF' || it.writer !== 'kafkajs' || reader === 'kafkajs')
      for (const record of readable.filter((it) => it.round >= sinceRound))
        assert.deepEqual(await clients[reader].run('decode', record), value, `${reader} reads ${record.topic}`)
    }
    const isInSync = async (node) => {
      const response = await ask(port + node - 1, 'metadata', 12, { topics: null }).catch(() => undefined)
      return response?.topics.find((it) => it.name === '_schemas')?.partitions[0].isrNodes.length === 3
    }

    await Promise.all(Object.keys(clients).map((it) => write(it, 0)))
    for (const node of [1, 2, 3]) {
      const kill = async () => {
        dev.press(`k${node}`)
        await dev.waitForOutput(new RegExp(`node ${node} is down`))
      }
      // Confluent's clients are at work during the kill. The kafkajs library repeats no POST whose connection broke, so it starts just after.
      await Promise.all([write('python', node), write('confluent', node), kill().then(() => write('kafkajs', node))])
      await Promise.all(Object.keys(clients).map((it) => read(it, node - 1)))
      if (node === 3) break
      dev.press(`r${node}`)
      await until(`node ${node} is in sync`, () => isInSync(node), { everyMs: 100 })
    }
    assert.equal(new Set(records.map((it) => it.hex.slice(2, 10))).size, 36, 'every schema has its own id')
    dev.press('q')
    assert.equal((await dev.ended).code, 0)
  },
)
