// The directory that `odradek init` creates: one folder for each host, and `admin`.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { adminUser } from '../../node/generated-security.ts'
import { decodeText } from '../../node/text-encoding.ts'
import { authorityText, certificatesText, readAuthority, readCertificates } from './authority.ts'
import { addressesOf, adminFolderName, folderNameOf, jsonText, type NodeDescription, readDescription, readManifest } from './description.ts'
import { createDirectory, updateFolder } from './files.ts'
import { type Cluster, type ClusterTls, configName, hostFolder, manifestName, propertiesText } from './host-folder.ts'
import { archiveName } from './install-script.ts'

export type { Cluster }

const clientConfigName = 'client.properties'

export function clientConfigOf(directory: string): string {
  return join(directory, adminFolderName, clientConfigName)
}

/** @throws StartProblem */
export function readCluster(directory: string): Cluster {
  const admin = join(directory, adminFolderName)
  const description = readDescription(join(admin, 'cluster.json'))
  if (!description.isSecure) return { description, tls: null }
  const files = description.publicCa
  const publicCa = files === null ? null : readAuthority(files.certificate, files.key, files.passwordFile)
  return { description, tls: { ca: readAuthority(join(admin, 'ca.key')), trusted: readCertificates(join(admin, 'node-ca.pem')), publicCa } }
}

/** Writes the administrator's folder. In the client configuration it changes only the brokers and the CAs. */
export function writeCluster(directory: string, cluster: Cluster): void {
  const { description, tls } = cluster
  const path = clientConfigOf(directory)
  const before = existsSync(path) ? decodeText(path, readFileSync(path)) : ''
  updateFolder(join(directory, adminFolderName), {
    ...(tls === null
      ? {}
      : { 'node-ca.pem': certificatesText(tls.trusted), 'ca.pem': clientTrustOf(tls), 'ca.key': authorityText(tls.ca) }),
    [clientConfigName]: withProperties(before, {
      'bootstrap.servers': addressesOf(description, 'broker'),
      // Inline, so that the file works wherever it is copied.
      ...(tls === null ? {} : { 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': clientTrustOf(tls) }),
    }),
    'cluster.json': jsonText(description),
  })
}

/** Starts the client configuration, which `writeCluster` completes. */
export function writeAdminLogin(directory: string, password: string): void {
  updateFolder(join(directory, adminFolderName), {
    password: `${password}\n`,
    [clientConfigName]: propertiesText({
      'security.protocol': 'SASL_SSL',
      'sasl.mechanism': 'SCRAM-SHA-512',
      'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="${adminUser}" password="${password}";`,
    }),
  })
}

/** Creates a host's folder, or replaces the files in it. A node keeps its configuration, which users edit. Returns the folder's path. */
export function writeHostFolder(directory: string, cluster: Cluster, node: NodeDescription): string {
  const path = join(directory, folderNameOf(node.host))
  const archive = join(directory, adminFolderName, archiveName)
  const keepsConfig = hasHostFolder(directory, node) && existsSync(join(path, configName))
  const files = Object.entries(hostFolder(cluster, node)).filter(([name]) => name !== configName || !keepsConfig)
  const folder = { ...(existsSync(archive) ? { [archiveName]: readFileSync(archive) } : {}), ...Object.fromEntries(files) }
  if (existsSync(path)) updateFolder(path, folder)
  else createDirectory(path, (temporary) => updateFolder(temporary, folder))
  return path
}

/** The manifest is written last, so a folder that has the node's manifest is complete. */
export function hasHostFolder(directory: string, { host, directoryId }: NodeDescription): boolean {
  const path = join(directory, folderNameOf(host), manifestName)
  return existsSync(path) && readManifest(path).directoryId === directoryId
}

function clientTrustOf({ publicCa, trusted }: ClusterTls): string {
  return certificatesText(publicCa?.chain ?? trusted)
}

function withProperties(text: string, properties: Readonly<Record<string, string>>): string {
  // A backslash at the end of a line continues the value.
  const kept = text.split(/(?<!\\)\n/).filter((line) => line !== '' && !Object.hasOwn(properties, /[^\s=:]+/.exec(line)?.[0] ?? ''))
  return kept.map((line) => `${line}\n`).join('') + propertiesText(properties)
}
