// `odradek deploy init`: describes a new cluster, and writes its directory.
import { randomBytes } from 'node:crypto'
import { lstatSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { addressOf } from '../../base/address.ts'
import { hasKafkaDefaults } from '../../admin/kafka-defaults.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import { safeReplicationFactor } from '../../config/default-min-isr.ts'
import { perDirectory, serverBrokersKey } from '../../config/server-brokers.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { mistakeIn } from '../../config/unknown-names.ts'
import { scramMechanisms, scramMechanismTypes } from '../../network/security/sasl/scram-credential.ts'
import { deriveKeys, iterationsMin } from '../../network/security/sasl/scram-keys.ts'
import { boundPorts, checkLayout } from '../../node/brokers/layout.ts'
import { usageProblem } from '../../node/exit-codes.ts'
import { adminUser, generatePassword } from '../../node/generated-security.ts'
import { loadServerConfig } from '../../node/server-properties.ts'
import { SystemEntropy } from '../../node/system/entropy.ts'
import { pathExists } from '../../node/system/files.ts'
import { readUserFile } from '../../node/user-files.ts'
import type { Terminal } from '../cluster/terminal.ts'
import type { Archive, Release } from './hosts/host.ts'
import { archiveOf, checkTarget } from './hosts/packed-release.ts'
import { caFilesOf, createAuthority, readAuthority, shortLifeWarnings } from './authority.ts'
import type { CaFlags, NameFlags } from './certificate-options.ts'
import { clientConfigOf, writeAdminLogin, writeCluster, writeHostFolder } from './cluster-directory.ts'
import {
  addressesOf,
  adminFolderName,
  type ClusterDescription,
  directoryPattern,
  folderNameOf,
  parseHost,
  rackPattern,
} from './description.ts'
import { type Durability, durabilityNotice, durabilitySettings } from './durability.ts'
import { createDirectory, updateFolder } from './files.ts'
import { type Cluster, configName, generatedProperties, serverProperties } from './host-folder.ts'
import { archiveName } from './install-script.ts'
import { settingsOf } from './merge-settings.ts'
import { metricsPasswordName, withMetricsLogin } from './metrics-login.ts'
import { withNames } from './names.ts'
import { createPlainUsers, plainClientFiles, plainFileNameOf, plainSettings, type PlainUsers } from './plain-users.ts'
import { ownArchive } from './program-files.ts'
import { settingsForKafkaDefaults, versionOf } from './release-defaults.ts'
import type { SignOnFlags } from './sign-on-options.ts'
import { adminAclCommands, hasSignOnFlags, signOnChanges } from './sign-on.ts'

export interface InitFlags extends NameFlags, CaFlags, SignOnFlags {
  readonly hosts: readonly string[]
  readonly out: string
  readonly racks?: readonly string[]
  readonly port: number
  readonly controllerPort: number
  readonly internalPort: number
  readonly httpPort: number
  readonly schemaRegistry?: number
  readonly dataDir: string
  readonly brokers?: typeof perDirectory
  readonly durability?: Durability
  /** `name=value`. */
  readonly set: readonly string[]
  readonly archive?: string
  readonly plainUser?: readonly string[]
  readonly insecure?: boolean
}

const saltBytes = 24
const repairDelayMs = 900_000

/** Also records the release's digest in cluster.json. @throws StartProblem */
export async function initPinned(terminal: Terminal, flags: InitFlags, mainPath: string): Promise<void> {
  const bytes = readArchive(flags, mainPath)
  const archive = bytes && (await archiveOf(bytes, flags.archive ?? 'this release'))
  if (archive !== null) await checkTarget(archive)
  init(terminal, flags, mainPath, archive)
}

/** @throws StartProblem */
export function init(
  { stdout, stderr }: Pick<Terminal, 'stdout' | 'stderr'>,
  flags: InitFlags,
  mainPath: string,
  pinned: Archive | null = null,
): void {
  const out = resolve(flags.out)
  if (pathExists(out) && (!lstatSync(out).isDirectory() || readdirSync(out).length > 0 || out === process.cwd()))
    throw usageProblem(`${flags.out} already exists. Choose a new directory with --out, or add a host with "odradek node join".`)
  const password = generatePassword()
  const metricsPassword = generatePassword()
  const plainUsers = createPlainUsers(flags.plainUser ?? [])
  const release = pinned && { name: pinned.name, digest: pinned.digest }
  const described = describeCluster(flags, password, plainUsers, release)
  const cluster = withAuthorities({ ...withMetricsLogin(described, metricsPassword), release })
  const archive = pinned?.bytes ?? readArchive(flags, mainPath)
  const warnings = new Set(cluster.tls === null ? [] : shortLifeWarnings(cluster.tls))
  createDirectory(out, (directory) => {
    if (cluster.tls !== null) writeAdminLogin(directory, password)
    if (cluster.tls !== null) updateFolder(join(directory, adminFolderName), { [metricsPasswordName]: `${metricsPassword}\n` })
    if (archive !== null) updateFolder(join(directory, adminFolderName), { [archiveName]: archive })
    writeCluster(directory, cluster)
    const bootstrap = addressesOf(cluster.description, 'broker')
    updateFolder(join(directory, adminFolderName), plainClientFiles(plainUsers, bootstrap, join(out, adminFolderName, 'ca.pem')))
    for (const node of cluster.description.nodes) {
      const file = join(writeHostFolder(directory, cluster, node), configName)
      const config = loadServerConfig(file, [], { write: (_level, _event, message) => void warnings.add(message) }, [], null, configName)
      if (config.serverBrokers.count > 1) checkLayout(config)
      for (const notice of diskNotices(config)) warnings.add(notice)
    }
  })
  if (cluster.tls === null) warnings.add('This cluster has no security: everyone who can reach it may read, write and delete everything.')
  for (const warning of warnings) stderr.write(`${warning}\n`)
  stdout.write(nextSteps(cluster.description, flags, archive !== null))
}

function diskNotices(config: ServerConfig): readonly string[] {
  const { logDirs, serverBrokers } = config
  if (!serverBrokers.isPerDirectory)
    return logDirs.length > 1
      ? [`One hung disk would stall a host's other disks. To isolate them, run "deploy init" with --brokers ${perDirectory}.`]
      : []
  return [
    [
      'Each host runs one broker for each directory. Mount the disks, create the directories, and open the ports in the firewall:',
      ...logDirs.map((it, index) => `  ${it}: ${boundPorts(config, index).join(', ')}`),
    ].join('\n'),
  ]
}

export function describeCluster(
  flags: InitFlags,
  password: string,
  plainUsers: PlainUsers = new Map(),
  release: Release | null = null,
): ClusterDescription {
  const entropy = new SystemEntropy()
  const hosts = hostsOf(flags)
  const isSecure = flags.insecure !== true
  const roles = ['broker', 'controller'] as const
  const nodes = hosts.map((host, at) => {
    return { id: at + 1, host, roles, rack: flags.racks?.[at] ?? null, directoryId: entropy.uuid(), isInitialVoter: true }
  })
  const dataDirectory = flags.dataDir.replaceAll(/\/+(?=,|$)/g, '')
  if (!directoryPattern.test(dataDirectory))
    throw usageProblem(
      '--data-dir must be an absolute path of letters, digits and "._+@-", such as /var/lib/odradek. Separate several with commas.',
    )
  const settings = Object.fromEntries(flags.set.map(splitSetting))
  Object.keys(settings).forEach(rejectMistake)
  const description: ClusterDescription = {
    version: 3,
    clusterId: entropy.uuid(),
    isSecure,
    ports: portsOf(flags),
    dataDirectory,
    settings: {
      ...(hasKafkaDefaults(versionOf(release)) && settingsForKafkaDefaults(hosts.length)),
      // Repair needs a broker that does not have the partition yet.
      ...(hosts.length > safeReplicationFactor && { 'odradek.replica.repair.delay.ms': String(repairDelayMs) }),
      ...durabilitySettings(flags.durability, settings),
      ...settings,
      ...(flags.brokers && { [serverBrokersKey]: flags.brokers }),
      ...plainSettings(plainUsers),
    },
    publicCa: caFilesOf(flags),
    initialControllers: nodes
      .map((it) => `${it.id}@${addressOf({ host: it.host, port: flags.controllerPort })}:${it.directoryId}`)
      .join(','),
    credentials: isSecure ? credentialsOf(password) : [],
    nodes,
  }
  const generated = nodes.flatMap((it) => Object.keys(generatedProperties(description, it)))
  const clash = [...generated, ...Object.keys(plainSettings(plainUsers))].find((it) => Object.hasOwn(settings, it))
  const remedy =
    clash === 'advertised.listeners' ? 'Pass --client-address HOST=NAME.' : `Put it into the nodes' "settings" in cluster.json.`
  if (clash !== undefined) throw usageProblem(`--set cannot change ${clash}, which init generates. ${remedy}`)
  return withNames(hasSignOnFlags(flags) ? withSignOn(description, flags) : description, flags)
}

/** A `--set` overrides a generated value, except that its mechanisms gain OAUTHBEARER. */
function withSignOn(description: ClusterDescription, flags: SignOnFlags): ClusterDescription {
  const nodes = description.nodes.map((it) => settingsOf(serverProperties(description, it)))
  const generated = signOnChanges(flags, nodes).set.map(splitSetting)
  const added = generated.filter(([name]) => name.endsWith('.mechanisms') || !Object.hasOwn(description.settings, name))
  return { ...description, settings: { ...description.settings, ...Object.fromEntries(added) } }
}

/** `deploy` refuses the same names in a changed description. */
function rejectMistake(name: string): void {
  const mistake = mistakeIn(name)
  if (mistake !== undefined) throw usageProblem(`--set ${name} ${mistake}${mistake.endsWith('?') ? '' : '.'}`)
}

function splitSetting(text: string): readonly [string, string] {
  return [text.slice(0, text.indexOf('=')), text.slice(text.indexOf('=') + 1)]
}

function hostsOf(flags: InitFlags): readonly string[] {
  const hosts = flags.hosts.map(parseHost)
  const repeated = hosts.find((it, at) => hosts.indexOf(it) < at)
  if (repeated !== undefined) throw usageProblem(`--hosts names ${repeated} twice. Each host runs one node.`)
  if (![1, 3, 5].includes(hosts.length))
    throw usageProblem(
      `--hosts names ${hosts.length} hosts, but a quorum has 1, 3 or 5. Add further brokers later with "odradek node join".`,
    )
  if (flags.racks !== undefined && (flags.racks.length !== hosts.length || !flags.racks.every((it) => rackPattern.test(it))))
    throw usageProblem('--racks needs one rack for each host. A rack has letters, digits and "._:/-".')
  return hosts
}

function portsOf({ port, controllerPort, internalPort, httpPort, schemaRegistry }: InitFlags): ClusterDescription['ports'] {
  const ports = { client: port, controller: controllerPort, internal: internalPort, http: httpPort, schemaRegistry: schemaRegistry ?? null }
  const repeated = Object.values(ports).find((it, at, all) => all.indexOf(it) < at)
  if (repeated !== undefined)
    throw usageProblem(`Two listeners have port ${repeated}. See "odradek deploy init --help" for the default ports.`)
  return ports
}

function credentialsOf(password: string): ClusterDescription['credentials'] {
  return scramMechanisms.map((mechanism) => {
    const salt = randomBytes(saltBytes)
    const { storedKey, serverKey } = deriveKeys(mechanism, password, salt, iterationsMin)
    const keys = { salt: salt.toString('base64'), storedKey: storedKey.toString('base64'), serverKey: serverKey.toString('base64') }
    return { name: adminUser, mechanism: scramMechanismTypes[mechanism], iterations: iterationsMin, ...keys }
  })
}

function withAuthorities(description: ClusterDescription): Cluster {
  if (!description.isSecure) return { description, tls: null }
  const ca = createAuthority(description.clusterId)
  const files = description.publicCa
  const publicCa = files === null ? null : readAuthority(files.certificate, files.key, files.passwordFile)
  return { description, tls: { ca, trusted: ca.chain, publicCa } }
}

function readArchive({ archive: path }: InitFlags, mainPath: string): Buffer | null {
  if (path === undefined) return ownArchive(mainPath)
  const bytes = readUserFile(path, 'the release archive')
  if (bytes.toString('hex', 0, 2) !== '1f8b') throw usageProblem(`${path} is not a release archive (odradek-VERSION.tar.gz).`)
  return bytes
}

function nextSteps(
  { clusterId, nodes, isSecure, settings }: ClusterDescription,
  { out, plainUser = [], oidcAdminGroup: group }: InitFlags,
  hasArchive: boolean,
): string {
  const steps = nodes.map(({ host }) => {
    const name = folderNameOf(host)
    const copy = `  scp -r ${shellQuoted(join(out, name))} ${shellQuoted(host.includes(':') ? `[${host}]:` : `${host}:`)}`
    // Windows PowerShell has no &&.
    return `${copy}${process.platform === 'win32' ? '\n ' : ' &&'} ssh -t ${host} sudo ${name}/install`
  })
  const admin = join(out, adminFolderName)
  const clientConfig = shellQuoted(resolve(clientConfigOf(out)))
  return [
    `Wrote cluster ${clusterId} to ${out}.`,
    isSecure
      ? `Keep ${admin} private, and back it up: it has the CA's key and the password of the user ${adminUser}.`
      : `Back up ${admin}.`,
    `You can commit ${out}. Its .gitignore leaves out all keys and passwords, so git is no backup of them, and "git clean -x" deletes them.`,
    ...(isSecure ? [`Prometheus needs the password in ${join(admin, metricsPasswordName)}, to get the metrics of topics and groups.`] : []),
    ...plainUser.map(
      (it) => `${join(admin, plainFileNameOf(it))} has the login of ${it}, for "kcat -F". Give that user rights with "odradek acl create".`,
    ),
    '',
    ...durabilityNotice(settings),
    hasArchive
      ? 'Install and start the nodes over SSH:'
      : `${out} has no release for the hosts. Get a release archive, then install and start the nodes over SSH:`,
    `  odradek deploy --cluster ${shellQuoted(out)}${hasArchive ? '' : ' --archive odradek-VERSION.tar.gz'}`,
    '',
    hasArchive ? 'Or copy each folder to its host, and install it:' : 'Or install Odradek on each host yourself, and then its folder:',
    ...steps,
    '',
    'Check the cluster:',
    ...(process.platform === 'win32'
      ? [`  odradek health --wait --command-config ${clientConfig}`]
      : [`  export ODRADEK_COMMAND_CONFIG=${clientConfig}`, '  odradek health --wait']),
    ...(group === undefined
      ? []
      : ['', `Without "odradek deploy", give the group ${group} its rights yourself:`, ...adminAclCommands(group)]),
    '',
  ].join('\n')
}
