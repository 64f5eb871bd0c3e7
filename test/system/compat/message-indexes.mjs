// Protobuf records of every message of protos/freight.proto go from each library to each other one. Message indexes count differently:
//
//   Java     the messages that the served text declares
//   Python   all nested types of a descriptor, with the entry types of maps: its own when writing, and the served one when reading
//   Node     the nested types without the entry types
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connect, protobuf, topic as typedTopic } from 'odradek/client'

const directory = fileURLToPath(new URL('protos/', import.meta.url))
const [importedFile, rootFile] = ['freight_units.proto', 'freight.proto']

const weight = { readings: { front: 7, rear: 9 }, tolerance: { percent: 2 } }
const delivered = { recipient: 'Ada', remarks: { 1: 'wet' }, legs: { first: 'RAIL' } }
const line = { item: 'tea', codes: { customs: '0902' } }
const records = [
  { message: 'freight.Shipment', value: { parcels: { crate: weight }, priority: 'URGENT' } },
  { message: 'freight.Shipment.Booked', value: { customer: 'Bob' } },
  { message: 'freight.Shipment.Loaded', value: { dock: 'north' }, followsMap: true },
  { message: 'freight.Shipment.Delivered', value: delivered, followsMap: true },
  { message: 'freight.Shipment.Delivered.Signed', value: { signer: 'Cy', allowed: { crate: { percent: 5 } } }, followsMap: true },
  { message: 'freight.Shipment.Delivered.Signed.Witnessed', value: { witness: 'Di' }, followsMap: true },
  { message: 'freight.Shipment.Delivered.Refused', value: { reason: 'late' }, followsMap: true },
  { message: 'freight.Invoice', value: { delivery: delivered, lines: [line] } },
  { message: 'freight.Invoice.Line', value: line },
]

/** The libraries that write, by the origin of the schema. Python's `use.latest.version` fails for a nested message, so it uses only its own. */
const writersByOrigin = {
  python: ['python', 'node', 'java', 'odradek'],
  node: ['node', 'java', 'odradek'],
  text: ['node', 'java', 'odradek'],
}

/** Node never counts the entry types that Python's schema declares. No registry can reconcile the two. */
const disagreeAfterMap = (origin, writer, reader) => origin === 'python' && (writer === 'node') !== (reader === 'node')

/** `peers` has the command processes `python`, `node` and `java`. Returns the number of records that were read. */
export async function exchangeMessages({ url, bootstrapServers, peers }) {
  const client = await connect({ bootstrapServers, schemaRegistry: url })
  try {
    const libraries = { ...peers, odradek: await ownClient(client) }
    const descriptors = await peers.python.run('compile', { directory, files: [importedFile, rootFile] })
    await peers.node.run('load', { descriptors })
    const failures = []
    let count = 0
    for (const [origin, writers] of Object.entries(writersByOrigin)) {
      const topic = `freight_${origin}`
      if (origin === 'text') await registerText(url, topic)
      for (const { message, value, followsMap } of records) {
        for (const writer of writers) {
          const hex = await libraries[writer].run('writeMessage', { topic, message, value, registers: writer === origin })
          const readers = Object.keys(libraries).filter((it) => !followsMap || !disagreeAfterMap(origin, writer, it))
          count += readers.length
          await Promise.all(
            readers.map(async (reader) => {
              try {
                assert.deepEqual(await libraries[reader].run('readMessage', { topic, message, hex }), { message, value })
              } catch (error) {
                failures.push(`schema from ${origin}, ${message} from ${writer} to ${reader}: ${error.message}`)
              }
            }),
          )
        }
      }
    }
    assert.ok(failures.length === 0, `${failures.length} of ${count} records were misread:\n${failures.join('\n')}`)
    return count
  } finally {
    await client.close()
  }
}

async function registerText(url, topic) {
  async function register(subject, file, references) {
    const body = JSON.stringify({ schemaType: 'PROTOBUF', schema: readFileSync(directory + file, 'utf8'), references })
    const response = await fetch(`${url}/subjects/${subject}/versions`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    })
    assert.equal(response.status, 200, await response.text())
  }
  const subject = `${topic}_units`
  await register(subject, importedFile, [])
  await register(`${topic}-value`, rootFile, [{ name: importedFile, subject, version: 1 }])
}

/** The codecs of odradek/client, with the commands of the other libraries. They need a context, which only a client can pass. */
async function ownClient(client) {
  let context
  const capture = (_value, given) => {
    context = given
    return Buffer.alloc(0)
  }
  await client.send(typedTopic('freight', { value: { encode: capture, decode: capture } }), { value: 0 })
  return {
    async run(command, { topic, message, value, hex }) {
      const codec = protobuf({ subject: `${topic}-value`, message })
      if (command === 'writeMessage') return (await codec.encode(value, context)).toString('hex')
      // The codec does not return the type, but the names of the fields reveal it.
      return { message, value: await codec.decode(Buffer.from(hex, 'hex'), context) }
    },
  }
}
