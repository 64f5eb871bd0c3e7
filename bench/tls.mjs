// A TLS listener for Java clients, with each system's default protocol and cipher suite. Replication stays on the PLAINTEXT listener.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { dist } from '../test/rig/build.mjs'
import { freePorts, temporaryDirectory } from '../test/rig/processes.mjs'

export async function tlsListener() {
  const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)
  const authority = new TestAuthority()
  const { key, certificate } = authority.issue({ subject: 'CN=broker', hosts: ['127.0.0.1'] })
  const directory = temporaryDirectory('certificates')
  const [keyStore, trustStore] = [join(directory, 'keystore.pem'), join(directory, 'truststore.pem')]
  writeFileSync(keyStore, `${key}\n${certificate}`)
  writeFileSync(trustStore, authority.certificate)
  const trust = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': trustStore }
  const ports = await freePorts(3)
  return {
    properties: {
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': keyStore,
      ...trust,
    },
    perNode: async (addresses) =>
      addresses.map(({ port, controllerPort }, index) => ({
        listeners: `PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${ports[index]},CONTROLLER://127.0.0.1:${controllerPort}`,
      })),
    client: { bootstrap: ports.map((port) => `127.0.0.1:${port}`).join(), clientSettings: { 'security.protocol': 'SSL', ...trust } },
  }
}
