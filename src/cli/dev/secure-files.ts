// The `security` directory of `odradek dev --secure`: the generated secrets, and settings files for clients.
import { X509Certificate } from 'node:crypto'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { adminUser, clientMechanism, generateSecrets, type Secrets, securedProtocol } from '../../node/generated-security.ts'
import { makeDirectories, removeFile, unlessMissing } from '../../node/system/files.ts'
import { LayoutProblem } from './layout-problem.ts'

export const securityDirectory = 'security'
/** A certificate that expires sooner than this is replaced at the start. */
const renewalMs = 30 * 24 * 3_600_000
const secretNames = ['ca', 'certificate', 'key', 'adminPassword', 'nodePassword'] as const

export interface SecureFiles {
  readonly secrets: Secrets
  /** The reason why the certificates of an earlier run were replaced; null if they were not. */
  readonly renewal: string | null
  readonly ca: string
  readonly java: string
  readonly librdkafka: string
  readonly node: string
}

/** Replaces the file, so that it has mode 0600 whatever mode it had, and is never seen half-written. */
export function writePrivateFile(path: string, text: string): void {
  const temporary = `${path}.tmp`
  removeFile(temporary)
  writeFileSync(temporary, text, { mode: 0o600 })
  renameSync(temporary, path)
}

export function escapeProperty(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}

/** Reuses the secrets of an earlier run. `hosts` are the advertised hosts, which the certificate must cover. */
export async function writeSecureFiles(dataDirectory: string, bootstrap: string, hosts: readonly string[]): Promise<SecureFiles> {
  const directory = join(dataDirectory, securityDirectory)
  makeDirectories(directory, 0o700)
  const write = (name: string, lines: readonly string[]): string => {
    writePrivateFile(join(directory, name), `${lines.join('\n')}\n`)
    return join(directory, name)
  }
  const stored = readSecrets(join(directory, 'secrets.json'))
  const renewal = stored === null ? null : renewalReason(stored.certificate, hosts)
  const passwords = stored === null ? {} : { adminPassword: stored.adminPassword, nodePassword: stored.nodePassword }
  const secrets = stored !== null && renewal === null ? stored : { ...(await generateSecrets(hosts)), ...passwords }
  write('secrets.json', [JSON.stringify(secrets, null, 2)])
  const password = secrets.adminPassword
  const ca = write('ca.pem', [secrets.ca.trim()])
  const common = [`bootstrap.servers=${bootstrap}`, `security.protocol=${securedProtocol}`]
  const java = write('client.properties', [
    ...common,
    `sasl.mechanism=${clientMechanism}`,
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${adminUser}" password="${password}";`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.certificates=${escapeProperty(secrets.ca)}`,
  ])
  const librdkafka = write('librdkafka.conf', [
    ...common,
    'sasl.mechanism=PLAIN',
    `sasl.username=${adminUser}`,
    `sasl.password=${password}`,
    `ssl.ca.location=${ca}`,
  ])
  const sasl = { mechanism: clientMechanism.toLowerCase(), username: adminUser, password }
  const node = write('kafkajs.json', [JSON.stringify({ brokers: bootstrap.split(','), ssl: { ca: secrets.ca }, sasl }, null, 2)])
  return { secrets, renewal, ca, java, librdkafka, node }
}

function readSecrets(path: string): Secrets | null {
  const text = unlessMissing(() => readFileSync(path, 'utf8'))
  if (text === null) return null
  try {
    const secrets = JSON.parse(text) as Secrets
    if (secretNames.every((name) => typeof secrets[name] === 'string') && new X509Certificate(secrets.certificate).validTo !== '')
      return secrets
  } catch {
    // Reported below, without the parser's message, which may quote a secret.
  }
  throw new LayoutProblem(`${path} is unreadable or invalid. Delete it to generate new certificates and passwords; the data is kept.`)
}

function renewalReason(pem: string, hosts: readonly string[]): string | null {
  const certificate = new X509Certificate(pem)
  if (Date.parse(certificate.validTo) - Date.now() < renewalMs) return `the old ones were valid until ${certificate.validTo}`
  const missing = hosts.find((host) => (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) === undefined)
  return missing === undefined ? null : `the old ones did not cover ${missing}`
}
