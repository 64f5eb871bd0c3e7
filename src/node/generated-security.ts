// The security setup of `odradek dev --secure` and `startCluster({ secure: true })`. Every listener uses SASL_SSL. Clients log in with SCRAM.
// Nodes log in with PLAIN, which needs no metadata, so deleting or changing a SCRAM user cannot break the cluster. The admin user has a PLAIN
// login too, because SCRAM fails with librdkafka before 2.6.1, which many distributions ship.
import { randomBytes } from 'node:crypto'

export const adminUser = 'admin'
const nodeUser = 'odradek-node'
export const clientMechanism = 'SCRAM-SHA-256'
export const securedProtocol = 'SASL_SSL'

/** macOS rejects server certificates that are valid for longer. */
const certificateDays = 825
const passwordBytes = 16

/** In PEM. All nodes share one certificate. The CA's key is discarded, so trusting `ca` trusts nothing else. */
export interface Certificates {
  readonly ca: string
  readonly certificate: string
  readonly key: string
}

export interface Secrets extends Certificates {
  readonly adminPassword: string
  readonly nodePassword: string
}

export function generatePassword(): string {
  return randomBytes(passwordBytes).toString('hex')
}

/** The certificate covers the loopback names and `hosts`. */
export async function generateSecrets(hosts: readonly string[] = []): Promise<Secrets> {
  const { TestAuthority } = await import('./tls/test-authority.ts')
  const authority = new TestAuthority('CN=Odradek development CA')
  const names = [...new Set(['localhost', '127.0.0.1', ...hosts])]
  const issued = authority.issue({ subject: 'CN=Odradek development node', hosts: names, days: certificateDays })
  return { ca: authority.certificate, ...issued, adminPassword: generatePassword(), nodePassword: generatePassword() }
}

/** The properties of a node with the listeners SASL_SSL and CONTROLLER. `superUsers` is the user's own value of `super.users`. */
export function securityProperties(secrets: Secrets, superUsers = ''): Readonly<Record<string, string>> {
  const password = secrets.nodePassword
  const plain = `org.apache.kafka.common.security.plain.PlainLoginModule required username="${nodeUser}" password="${password}" user_${nodeUser}="${password}"`
  const scram = 'org.apache.kafka.common.security.scram.ScramLoginModule required;'
  return {
    'listener.security.protocol.map': 'SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL',
    'inter.broker.listener.name': securedProtocol,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': secrets.key,
    'ssl.keystore.certificate.chain': secrets.certificate,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.certificates': secrets.ca,
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512,PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'sasl.mechanism.controller.protocol': 'PLAIN',
    'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config': scram,
    'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config': scram,
    'listener.name.sasl_ssl.plain.sasl.jaas.config': `${plain} user_${adminUser}="${secrets.adminPassword}";`,
    'listener.name.controller.sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.controller.plain.sasl.jaas.config': `${plain};`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': [`User:${nodeUser}`, `User:${adminUser}`, superUsers].filter((it) => it !== '').join(';'),
  }
}

const noSecrets: Secrets = { ca: '', certificate: '', key: '', adminPassword: '', nodePassword: '' }

/** Whether setting the property would break the generated setup. */
export function isGeneratedProperty(name: string): boolean {
  return name !== 'super.users' && Object.hasOwn(securityProperties(noSecrets), name)
}
