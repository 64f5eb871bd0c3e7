// The directory that `odradek deploy init` creates: one folder for each host, and `admin`.
import { join } from 'node:path'
import { addressOf } from '../../base/address.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { adminUser } from '../../node/generated-security.ts'
import { pathExists } from '../../node/system/files.ts'
import { authorityText, certificatesText, endOf, readAuthority, readCertificates } from './authority.ts'
import type { CaFlags } from './certificate-options.ts'
import {
  addressesOf,
  adminFolderName,
  type ClusterDescription,
  descriptionText,
  folderNameOf,
  jsonText,
  type NodeDescription,
  parseManifest,
  readDescription,
  readJson,
  readManifest,
  secretsSchema,
} from './description.ts'
import { createDirectory, type Folder, linkFile, textIn, updateFolder } from './files.ts'
import {
  type Cluster,
  type ClusterTls,
  configName,
  generatedName,
  hostFolder,
  initialName,
  manifestName,
  propertiesText,
  serverProperties,
} from './host-folder.ts'
import { archiveName } from './install-script.ts'
import { type SettingValues, withSettings } from './merge-settings.ts'
import { nextRevision, unlessDamaged } from './revisions.ts'
import { readPublicCa } from './public-ca.ts'
import { type Secrets, secretsName, withoutSecrets, withSecrets } from './secrets.ts'

export type { Cluster }

const clientConfigName = 'client.properties'
const ignoreRules = `# Only these files have no secrets.
*
!/.gitignore
!/admin/
!/admin/cluster.json
!/admin/ca.pem
!/admin/node-ca.pem
`

export function clientConfigOf(directory: string): string {
  return join(directory, adminFolderName, clientConfigName)
}

export function descriptionPathOf(directory: string): string {
  return join(directory, adminFolderName, 'cluster.json')
}

export function readSecrets(directory: string): { credentials: ClusterDescription['credentials']; settings: Secrets } {
  const path = join(directory, adminFolderName, secretsName)
  return pathExists(path) ? readJson(path, secretsSchema, 'the secrets of the cluster') : { credentials: [], settings: {} }
}

/** Resolves the secrets that the directory or `known` has. @throws StartProblem */
export function readDescriptionIn(directory: string, known: Secrets = {}): ClusterDescription {
  const { credentials, settings } = readSecrets(directory)
  const description = withSecrets(readDescription(descriptionPathOf(directory)), { ...settings, ...known })
  return description.credentials.length > 0 ? description : { ...description, credentials }
}

/** Earlier secrets stay in their file, because a revert in git refers to them again. */
export function writeDescription(directory: string, given: ClusterDescription, known: Secrets = {}): void {
  const admin = join(directory, adminFolderName)
  const before = unlessDamaged(() => readDescription(descriptionPathOf(directory)))
  let description = given
  if (given.version === 3) {
    // A user's own rules come last, so they win.
    const rules = textIn(directory, '.gitignore') ?? ''
    if (!/^\*$/m.test(rules)) updateFolder(directory, { '.gitignore': ignoreRules + rules })
    const hidden = withoutSecrets(given, { ...unlessDamaged(() => readSecrets(directory))?.settings, ...known }, before)
    updateFolder(admin, { [secretsName]: jsonText({ credentials: given.credentials, settings: hidden.secrets }) })
    description = hidden.description
  }
  const text = descriptionText(description)
  if (before === null || descriptionText(before) !== text) updateFolder(admin, { 'cluster.json': text })
}

/** For issuing certificates. `flags` may give new paths for the files of an existing CA, which `writeCluster` then stores. @throws StartProblem */
export function readCluster(directory: string, flags?: CaFlags): Cluster {
  const admin = join(directory, adminFolderName)
  const stored = readDescriptionIn(directory)
  const { files, authority: publicCa } = readPublicCa(stored.publicCa, join(admin, 'ca.pem'), flags)
  const description = { ...stored, publicCa: files }
  if (!description.isSecure) return { description, tls: null }
  const [keyPath, trustPath] = [join(admin, 'ca.key'), join(admin, 'node-ca.pem')]
  if (!pathExists(keyPath))
    throw usageProblem(
      `${keyPath} is missing, and a new certificate needs it. git ignores it, so copy it from the complete directory or a backup. If it is lost, run "odradek recover directory --from HOST" to its end, which replaces the CA.`,
    )
  const [ca, trusted] = [readAuthority(keyPath), readCertificates(trustPath)]
  // Only one of the files is in git. An expired key issues nothing, and is left over if its replacement was interrupted.
  if (endOf(ca) > Date.now() && !trusted.some((it) => it.raw.equals(ca.chain[0].raw)))
    throw usageProblem(`${keyPath} belongs to no CA in ${trustPath}, so one of them is outdated. Get the current version of both.`)
  return { description, tls: { ca, trusted, publicCa } }
}

/** Writes the administrator's folder. In the client configuration it changes only the brokers and the CAs. */
export function writeCluster(directory: string, cluster: Cluster, known?: Secrets): void {
  const { description, tls } = cluster
  const formerAddresses = description.nodes.flatMap((it) => it.formerClientAddresses ?? []).map(addressOf)
  const before = textIn(clientConfigOf(directory))
  const clientConfig = withProperties(before ?? '', {
    'bootstrap.servers': [addressesOf(description, 'broker'), ...formerAddresses].join(','),
    // Inline, so that the file works wherever it is copied.
    ...(tls === null ? {} : { 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': clientTrustOf(tls) }),
  })
  const stored = tls && unlessDamaged(() => readAuthority(join(directory, adminFolderName, 'ca.key')))
  updateFolder(join(directory, adminFolderName), {
    ...(tls === null ? {} : { 'node-ca.pem': certificatesText(tls.trusted), 'ca.pem': clientTrustOf(tls) }),
    ...(tls === null || stored?.chain[0].raw.equals(tls.ca.chain[0].raw) === true ? {} : { 'ca.key': authorityText(tls.ca) }),
    // A checkout has no login, and a file without one would only mislead other commands.
    ...(before === null && description.isSecure ? {} : { [clientConfigName]: clientConfig }),
  })
  writeDescription(directory, description, known)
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

/**
 * Creates a host's folder, or replaces the files in it. A node keeps its configuration, which users edit; a new configuration starts with
 * `edits`, and null creates none. Returns the folder's path.
 */
export function writeHostFolder(
  directory: string,
  cluster: Cluster,
  node: NodeDescription,
  edits: SettingValues | null = new Map(),
): string {
  const { [configName]: _config, ...created } = hostFolder(cluster, node)
  const manifest = parseManifest(manifestName, created[manifestName] ?? '')
  const files = { ...created, [manifestName]: jsonText({ ...manifest, ...nextRevision(directory) }) }
  if (edits === null || readFolderConfig(directory, node) !== null) return writeFolder(directory, node, files)
  const generated = serverProperties(cluster.description, node)
  return writeFolder(directory, node, { [configName]: withSettings(generated, edits), [generatedName]: generated, ...files })
}

/** Writes the release archive and those of the files that differ. Returns the folder's path. */
export function writeFolder(directory: string, { host }: NodeDescription, files: Folder): string {
  const path = join(directory, folderNameOf(host))
  const archive = join(directory, adminFolderName, archiveName)
  const fill = (folder: string): void => {
    if (pathExists(archive)) linkFile(archive, join(folder, archiveName))
    updateFolder(folder, files)
  }
  if (pathExists(path)) fill(path)
  else createDirectory(path, fill)
  return path
}

export interface FolderConfig {
  readonly text: string
  /** The text as it was last generated. Release 0.5.0 did not record it. */
  readonly base: string | null
  readonly initial: string | null
}

/** Null if the node has no folder, or no configuration in it. */
export function readFolderConfig(directory: string, node: NodeDescription): FolderConfig | null {
  const read = (name: string): string | null => textIn(directory, folderNameOf(node.host), name)
  const text = hasHostFolder(directory, node) ? read(configName) : null
  return text === null ? null : { text, base: read(generatedName), initial: read(initialName) }
}

/** The manifest is written last, so a folder that has the node's manifest is complete. */
export function hasHostFolder(directory: string, { host, directoryId }: NodeDescription): boolean {
  const path = join(directory, folderNameOf(host), manifestName)
  return pathExists(path) && readManifest(path).directoryId === directoryId
}

function clientTrustOf({ publicCa, trusted }: ClusterTls): string {
  return certificatesText(publicCa?.chain ?? trusted)
}

function withProperties(text: string, properties: Readonly<Record<string, string>>): string {
  return withSettings(text, new Map(Object.entries(properties)))
}
