// The settings of the clusters that the TLS and ACL cases use. Each keeps a PLAINTEXT listener for the benchmark's own requests.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { dist } from '../test/rig/build.mjs'
import { freePorts, temporaryDirectory } from '../test/rig/processes.mjs'
import { plainLoginModule } from '../test/security/plain-login.mjs'
import { aclOf } from '../test/security/scenarios.mjs'

/**
 * @typedef {object} Setup
 * @property {Record<string, string>} properties
 * @property {NonNullable<Parameters<typeof import('../test/rig/cluster.mjs').startCluster>[0]>['perNode']} [perNode]
 * @property {string} [bootstrap] the address for Java clients
 * @property {string[]} [clientProperties]
 */

/** Java clients and replication use TLS, with each system's default protocol and cipher suite. @returns {Promise<Setup>} */
async function tls() {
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
      'inter.broker.listener.name': 'SSL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': keyStore,
      ...trust,
    },
    perNode: async (addresses) =>
      addresses.map(({ port, controllerPort }, index) => ({
        listeners: `PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${ports[index]},CONTROLLER://127.0.0.1:${controllerPort}`,
      })),
    bootstrap: ports.map((port) => `127.0.0.1:${port}`).join(),
    clientProperties: Object.entries({ 'security.protocol': 'SSL', ...trust }).map((entry) => entry.join('=')),
  }
}

/** Only the controller listener has a super user, so the ACLs are searched for every produce request and replica fetch. @returns {Setup} */
function authorizer() {
  return {
    properties: {
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
      'sasl.enabled.mechanisms': 'PLAIN',
      'sasl.mechanism.controller.protocol': 'PLAIN',
      'listener.name.controller.plain.sasl.jaas.config': plainLoginModule(['admin']),
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      // Lets the cluster start. The first of `aclsFor` then cover the cluster and the benchmark's topics.
      'allow.everyone.if.no.acl.found': 'true',
    },
  }
}

export const setups = { tls, authorizer }

/** The ACLs that the benchmark needs, then those of other users. A tenth of these are on the prefix of the benchmark's topics. */
export function aclsFor(/** @type {number} */ count) {
  const onBenchTopics = { resourceName: 'bench-' }
  const own = [aclOf('cluster:All', 'ANONYMOUS'), { ...aclOf('topic:All', 'ANONYMOUS'), ...onBenchTopics }]
  const kinds = ['topic:Write', 'topic:Write literal', 'topic:Write deny']
  const others = Array.from({ length: count - own.length }, (_, index) => ({
    ...aclOf(kinds[index % kinds.length], `bench-user-${index}`),
    ...(index % 10 === 0 ? { ...onBenchTopics, resourcePatternType: own[1].resourcePatternType } : {}),
  }))
  return [...own, ...others]
}
