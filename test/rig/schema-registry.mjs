// A read-only schema registry with TLS and a login.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { TestAuthority } from '../../dist/node/tls/test-authority.js'
import { temporaryDirectory } from './processes.mjs'

const order = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'item', type: 'string' },
  ],
}
const versions = [
  { id: 1, subject: 'typed-key', version: 1, schema: '"string"' },
  { id: 2, subject: 'typed-value', version: 1, schema: JSON.stringify(order) },
  { id: 3, subject: 'shared', version: 1, schema: '"int"' },
  { id: 4, subject: 'elsewhere-value', version: 1, schema: '"long"' },
]

/** It has the Avro schemas of the topic `typed`. `properties` has the keys of Confluent's clients. */
export async function startSchemaRegistry() {
  const authority = new TestAuthority()
  const { key, certificate } = authority.issue({ subject: 'CN=registry', hosts: ['127.0.0.1'] })
  const server = createServer({ key, cert: certificate }, ({ url = '', headers }, response) => {
    const found = versions.find(({ id, subject }) =>
      new RegExp(`^/(schemas/ids/${id}|subjects/${subject}/versions/(1|latest))(\\?|$)`).test(url),
    )
    if (headers.authorization !== `Basic ${btoa('reader:secret')}`) response.writeHead(401).end()
    else if (url === '/subjects') response.end(JSON.stringify(versions.map((it) => it.subject)))
    else response.writeHead(found ? 200 : 404).end(JSON.stringify(found ?? { error_code: 40403 }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const truststore = join(temporaryDirectory('registry'), 'ca.pem')
  writeFileSync(truststore, authority.certificate)
  const properties = {
    'schema.registry.url': `https://127.0.0.1:${server.address().port}`,
    'schema.registry.basic.auth.user.info': 'reader:secret',
    'schema.registry.ssl.truststore.type': 'PEM',
    'schema.registry.ssl.truststore.location': truststore,
  }
  return { properties, stop: () => void server.close() }
}
