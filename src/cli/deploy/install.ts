// `odradek node install`. All checks come before the first write. The manifest is written after the format, so an installed manifest
// proves that the node had data, and an interrupted installation can be repeated. `install-decision.ts` decides what it may do.
import { chmodSync, chownSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { assert, unreachable } from '../../base/assert.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { checkConfig } from '../../node/config-check.ts'
import { exitCodes, StartProblem, usageProblem } from '../../node/exit-codes.ts'
import { failureOf } from '../../node/failures.ts'
import { createDurably, directoriesOf, readIdentity } from '../../node/log-directories.ts'
import { readProperties } from '../../node/properties-file.ts'
import { loadServerConfig } from '../../node/server-properties.ts'
import { checkMounted, formatStorage } from '../../node/storage-format.ts'
import { systemErrorText } from '../../node/system/file-errors.ts'
import { pathExists, unlessMissing } from '../../node/system/files.ts'
import { systemPorts } from '../../node/system/ports.ts'
import { readUserText } from '../../node/user-files.ts'
import type { Terminal } from '../cluster/terminal.ts'
import { advertisedNameProblems } from './advertised-names.ts'
import { jsonText, type Manifest, readManifest } from './description.ts'
import { type Owner, replaceFile, textIn } from './files.ts'
import { configDirectory, configName, initialName, manifestName, tlsFileNames } from './host-folder.ts'
import { classifyHost, type Disk, type DiskObstacle, formatObstacle, type HostFacts, updateObstacle } from './install-decision.ts'
import { appliedName, compareSettings, differenceLines } from './installed-settings.ts'
import { escapeValue, settingsOf, valuesAfter, withSettings } from './merge-settings.ts'
import { unitTemplate } from './program-files.ts'
import { replacementProblem } from './revisions.ts'
import { secretIdOf } from './secrets.ts'
import {
  asOwner,
  checkVisibleToService,
  dropPrivileges,
  ensureUser,
  hasSystemd,
  runTool,
  startUnit,
  unitFile,
  unitText,
  userIdOf,
} from './service.ts'
import { tombstoneName, uninstalledProblem } from './uninstall/tombstone.ts'
import { wrongHostWarning } from './wrong-host.ts'

export interface InstallFlags {
  readonly prefix?: string
  readonly user?: string
  readonly program?: string
  readonly foreground?: boolean
  readonly restart?: boolean
  readonly start: boolean
  readonly updateSettings?: boolean
  readonly check?: boolean
  readonly force?: boolean
}

/** The configuration files to replace, and the report of the differences. */
interface SettingsUpdate {
  readonly files: Readonly<Record<string, string>>
  readonly lines: readonly string[]
}

type Change =
  /** Writes the configuration, and formats the directories. */
  | { readonly kind: 'format'; readonly configText: string }
  /** Also replaces the TLS files. */
  | ({ readonly kind: 'update' } & SettingsUpdate)
  /** A newer folder was installed. The other nodes may no longer trust this folder's certificate. */
  | { readonly kind: 'none' }

interface Plan {
  readonly folder: string
  readonly manifest: Manifest
  /** The directory of the installed configuration. */
  readonly target: string
  readonly config: ServerConfig
  readonly change: Change
}

/** A host's folder, and the place where it is installed. */
interface Installation {
  readonly folder: string
  readonly manifest: Manifest
  readonly prefix: string
  readonly target: string
  /** The installed configuration, which may not exist. */
  readonly file: string
  /** The folder's configuration. It is `file` for a folder that has only keys. */
  readonly source: string
  readonly text: string
}

interface Service {
  readonly user: string | null
  readonly program: readonly string[]
  readonly usesSystemd: boolean
}

type Print = (line: string) => void

const silentLog = { write: () => {} }
const wrongDiskRemedy = 'Check which disk is mounted there.'
const directoryKeys = ['log.dirs', 'metadata.log.dir']

/** Returns the configuration file if the caller must run the node. Reports an error with the exit status. */
export async function runInstall(terminal: Terminal, folder: string, flags: InstallFlags, mainPath: string): Promise<string | null> {
  // A reader that has gone, as with "| head", must not fail the installation.
  terminal.stdout.on('error', () => {})
  try {
    return await install(folder, flags, mainPath, (line) => void terminal.stdout.write(`${line}\n`), wrongHostWarning)
  } catch (error) {
    const { exitCode, message } = failureOf(error)
    terminal.stderr.write(`${systemErrorText(error) === null ? '' : 'Cannot install: '}${message}\n`)
    terminal.exit(exitCode)
    return null
  }
}

export async function install(
  folder: string,
  flags: InstallFlags,
  mainPath: string,
  print: Print,
  checkHost?: typeof wrongHostWarning,
): Promise<string | null> {
  const service = serviceOf(flags, mainPath)
  const plan = await planOf(resolve(folder), flags.prefix === undefined ? '' : resolve(flags.prefix), flags)
  checkService(service, plan, flags)
  if (flags.check === true) return null

  const warning = plan.change.kind === 'format' ? ((await checkHost?.(plan.change.configText)) ?? null) : null
  const directories = directoriesOf(plan.config)
  if (warning !== null) print(`${warning} ${wrongFolderRemedy(plan.target, directories)}`)
  const { user, program } = service
  const owner = user === null ? null : ensureUser(user, plan.config.metadataLogDir)
  writeFiles(plan, owner, print)
  const file = join(plan.target, configName)
  if (flags.foreground === true) {
    if (owner !== null) dropPrivileges(owner)
    process.umask(0o077)
    return file
  }
  if (service.usesSystemd && user !== null && owner !== null) {
    const hasOptionalDisks = plan.config.serverBrokers.isPerDirectory
    replaceFile(unitFile, unitText(unitTemplate(mainPath), { user, gid: owner.gid, program, directories, hasOptionalDisks }), 0o644)
    startService(flags, print)
  } else if (plan.change.kind === 'format') {
    print(startAdvice(service, file, flags))
  }
  return null
}

function serviceOf(flags: InstallFlags, mainPath: string): Service {
  const user = flags.user ?? (flags.prefix === undefined ? 'odradek' : null)
  if (user !== null && process.getuid?.() !== 0)
    throw usageProblem('Run this command as root, or pass --prefix DIR without --user to install as the current user.')
  const program = flags.program === undefined ? [process.execPath, mainPath] : [resolve(flags.program)]
  return { user, program, usesSystemd: flags.prefix === undefined && flags.foreground !== true && hasSystemd() }
}

/** Checks that the service could run the node and own its directories. */
function checkService({ user, program, usesSystemd }: Service, { config, change }: Plan, flags: InstallFlags): void {
  const directories = directoriesOf(config)
  if (usesSystemd) checkVisibleToService([...program, ...directories])
  else if (flags.restart === true) throw usageProblem('--restart needs systemd. Install without it, and restart the node yourself.')
  if (change.kind !== 'format') return
  for (const directory of directories) checkOwnable(directory, user)
  checkMounted(systemPorts(silentLog).disk, config)
}

function startAdvice({ user, program }: Service, file: string, flags: InstallFlags): string {
  const command = [...(user === null ? [] : ['runuser', '-u', user, '--']), ...program, 'server', file]
  const cause = flags.prefix === undefined ? ', because this host has no systemd' : ''
  return `The node is not started${cause}. Run: ${command.map(shellQuoted).join(' ')}`
}

function startService({ start, restart }: InstallFlags, print: Print): void {
  if (!start) {
    runTool('systemctl', 'daemon-reload')
    return print('Start the node with: systemctl enable --now odradek')
  }
  startUnit(restart === true ? 'restart' : 'start')
  print(`The service odradek is ${restart === true ? 'restarted' : 'started'}. Follow its log with: journalctl -fu odradek`)
}

async function planOf(folder: string, prefix: string, flags: InstallFlags): Promise<Plan> {
  if (prefix.includes(',')) throw usageProblem('--prefix cannot contain a comma, which separates the paths of log.dirs.')
  const manifest = readManifest(join(folder, manifestName))
  const target = join(prefix, configDirectory)
  const file = join(target, configName)
  if (pathExists(join(target, tombstoneName(manifest.directoryId)))) throw refusal(uninstalledProblem)
  const installed = pathExists(join(target, manifestName)) ? readManifest(join(target, manifestName)) : null
  // In a git checkout, "tls renew" writes folders without a configuration.
  const hasOnlyKeys = installed?.directoryId === manifest.directoryId && !pathExists(join(folder, configName))
  const source = hasOnlyKeys ? file : join(folder, configName)
  const text = readUserText(source, 'the configuration')
  await checkFolder(folder, source, text)
  const installation = { folder, manifest, prefix, target, file, source, text }
  const problem =
    installed?.clusterId === manifest.clusterId
      ? replacementProblem({ manifest, trusted: textIn(folder, 'ca.pem') }, { manifest: installed, trusted: textIn(target, 'ca.pem') })
      : null
  const facts: HostFacts = {
    folder: manifest,
    isInitialVoter: manifest.initialControllers !== null,
    installed,
    revision: problem?.kind ?? 'current',
    isForced: flags.force === true,
  }
  const situation = classifyHost(facts)
  switch (situation) {
    case 'other-cluster': {
      const remedy = wrongFolderRemedy(target, installedDirectories(file))
      throw refusal(`${target} belongs to cluster ${installed?.clusterId}, but this folder is for cluster ${manifest.clusterId}. ${remedy}`)
    }
    case 'diverged':
      throw refusal(`${problem?.message} If this folder is the current one, pass --force.`)
    case 'outdated-folder':
      return { ...planUpdate(installation, false), change: { kind: 'none' } }
    case 'update':
      return planUpdate(installation, flags.updateSettings === true)
    case 'not-installed':
      return planFormat(installation, facts)
    default:
      return unreachable(situation)
  }
}

function planUpdate({ folder, manifest, prefix, target, file, source, text }: Installation, updatesSettings: boolean): Plan {
  const moved = (it: string): string => withValues(it, movedProperties(it, prefix))
  const initial = textIn(folder, initialName)
  const applied = textIn(target, appliedName) ?? (initial === null ? null : moved(initial))
  const update: SettingsUpdate = source === file ? { files: {}, lines: [] } : settingsUpdate(file, applied, moved(text), updatesSettings)
  const updated = update.files[configName]
  const config = updated === undefined ? loadServerConfig(file, [], silentLog) : loadUpdatedConfig(file, updated, manifest)
  const obstacle = updateObstacle(manifest, [diskAt(config.metadataLogDir, true)])
  if (obstacle !== null) throw refusal(diskProblem(obstacle, manifest, wrongDiskRemedy))
  return { folder, manifest, target, config, change: { kind: 'update', ...update } }
}

function planFormat({ folder, manifest, prefix, target, file, source, text }: Installation, facts: HostFacts): Plan {
  const moved = movedProperties(text, prefix)
  const configText = withValues(text, moved)
  const overrides = moved.map(({ name, value }) => `${name}=${value}`)
  const config = loadServerConfig(source, overrides, silentLog)
  if (config.nodeId !== manifest.nodeId) throw refusal(`${source} must have node.id=${manifest.nodeId}.`)
  if (facts.installed === null && pathExists(file) && readFileSync(file, 'utf8') !== configText)
    throw refusal(`${file} exists, and was not installed from a folder. Move it away if no node uses it.`)
  // The installed node may keep its data in other directories than the folder's.
  const earlier = facts.installed === null || !pathExists(file) ? config : loadServerConfig(file, [], silentLog)
  const metadataDisks = [config, earlier].map((it) => diskAt(it.metadataLogDir, true))
  const obstacle = formatObstacle(facts, [...metadataDisks, ...directoriesOf(config).map((it) => diskAt(it, false))])
  if (obstacle === null) {
    assert(facts.installed?.directoryId !== manifest.directoryId, `node ${manifest.nodeId} would be formatted again`)
    return { folder, manifest, target, config, change: { kind: 'format', configText } }
  }
  if (obstacle.kind === 'no-replacement')
    throw refusal(
      `Node ${obstacle.installed.nodeId} was installed here from another folder, and this folder of node ${manifest.nodeId} does not replace it. ` +
        `Use the right folder, or get a new one with "odradek node join". ${wrongFolderRemedy(target, installedDirectories(file))}`,
    )
  const remedy = obstacle.disk.hasMetadata ? wrongFolderRemedy(target, directoriesOf(earlier)) : wrongDiskRemedy
  throw refusal(diskProblem(obstacle, manifest, remedy))
}

function installedDirectories(file: string): readonly string[] {
  return pathExists(file) ? directoriesOf(loadServerConfig(file, [], silentLog)) : []
}

function settingsUpdate(file: string, applied: string | null, wanted: string, isConfirmed: boolean): SettingsUpdate {
  const installed = readUserText(file, 'the configuration')
  const { pending, edits } = compareSettings(applied, installed, wanted)
  const kept = differenceLines('These settings were edited on this host, and stay:', edits)
  if (pending.length === 0) return { files: { [appliedName]: wanted }, lines: kept }
  if (!isConfirmed) {
    const offer =
      'To use the values of the folder, run "odradek deploy", or repeat this command with --update-settings and restart the node.'
    return { files: {}, lines: [...differenceLines('These settings differ, and were not changed:', pending), offer, ...kept] }
  }
  return {
    files: { [configName]: withSettings(installed, valuesAfter(pending)), [appliedName]: wanted },
    lines: [
      ...differenceLines("These settings get the folder's values at the node's next start:", pending),
      'A dynamic value, which "odradek deploy" or "odradek config set" may have written, overrides the file.',
      ...kept,
    ],
  }
}

function loadUpdatedConfig(file: string, text: string, manifest: Manifest): ServerConfig {
  const overrides = [...settingsOf(text)].map(([name, value]) => `${name}=${value}`)
  const config = loadServerConfig(null, overrides, silentLog, [], null, file)
  if (config.nodeId !== manifest.nodeId) throw refusal(`${configName} must have node.id=${manifest.nodeId}.`)
  const disks = directoriesOf(config).map((it) => diskAt(it, it === config.metadataLogDir))
  const obstacle = updateObstacle(manifest, disks)
  if (obstacle?.kind === 'data-missing')
    throw refusal(`The new settings use ${obstacle.disk.path}, which is not formatted. Mount or format it first.`)
  if (obstacle !== null) throw refusal(diskProblem(obstacle, manifest, wrongDiskRemedy))
  return config
}

function wrongFolderRemedy(target: string, directories: readonly string[]): string {
  return `If this host got the wrong folder, stop its node, move the contents of ${[target, ...directories].join(' and ')} away, and install the right one.`
}

function refusal(problem: string): StartProblem {
  return new StartProblem(exitCodes.directory, `${problem} The node was not changed.`)
}

function diskAt(path: string, hasMetadata: boolean): Disk {
  return { path, hasMetadata, identity: readIdentity(systemPorts(silentLog).disk, path) }
}

/** `remedy` applies to a disk of another node. */
function diskProblem(obstacle: DiskObstacle, { clusterId, nodeId }: Manifest, remedy: string): string {
  const { path } = obstacle.disk
  switch (obstacle.kind) {
    case 'data-missing':
      return (
        `Node ${nodeId} was installed here, but ${path} is empty. Mount its disk. ` +
        `If the data is lost, get a new folder with "odradek node join HOST --replace ${nodeId}".`
      )
    case 'other-node': {
      const { owner } = obstacle
      return `${path} belongs to node ${owner.nodeId} of cluster ${owner.clusterId}, but this folder is for node ${nodeId} of cluster ${clusterId}. ${remedy}`
    }
    case 'other-installation':
      return (
        `${path} has the data of another installation of node ${nodeId}. Use the folder of that installation, ` +
        'or stop the node and move the data away to replace it.'
      )
    default:
      return unreachable(obstacle)
  }
}

/** A restart would load a damaged certificate, so the folder's stores are checked where they are. */
async function checkFolder(folder: string, file: string, text: string): Promise<void> {
  const missing = readProperties(text).find((it) => secretIdOf(it.value) !== undefined)
  if (missing !== undefined) throw usageProblem(`${file} lacks the secret ${missing.name}. Enter its value, or use "odradek deploy".`)
  const overrides = readProperties(text).flatMap(({ name, value }) =>
    tlsFileNames.filter((it) => value === `${configDirectory}/${it}`).map((it) => `${name}=${join(folder, it)}`),
  )
  const errors = (await checkConfig({ file, fromEnv: false, overrides }, {})).filter((it) => it.level === 'error')
  const problems =
    errors.length > 0 ? errors.map((it) => `${it.place}: ${it.message}`) : advertisedNameProblems(text, (it) => textIn(folder, it))
  if (problems.length > 0) throw usageProblem([`Cannot install ${folder}:`, ...problems.map((it) => `  ${it}`)])
}

/** The properties whose paths move under the prefix, with their new values. */
function movedProperties(text: string, prefix: string): readonly { name: string; value: string; line: number }[] {
  if (prefix === '') return []
  return readProperties(text)
    .filter(({ name, value }) => directoryKeys.includes(name) || value.startsWith(`${configDirectory}/`))
    .map(({ name, value, line }) => ({
      name,
      line,
      value: value
        .split(',')
        .map((it) => join(prefix, it.trim()))
        .join(','),
    }))
}

function withValues(text: string, properties: ReturnType<typeof movedProperties>): string {
  const lines = text.split('\n')
  for (const { name, value, line } of properties) {
    if (lines[line - 1]?.endsWith('\\') === true) throw usageProblem(`With --prefix, ${name} must be on one line of ${configName}.`)
    lines[line - 1] = `${name}=${escapeValue(value)}`
  }
  return lines.join('\n')
}

/** Root owns the configuration, and the service's group may read it. */
function writeFiles({ folder, manifest, target, config, change }: Plan, owner: Owner | null, print: Print): void {
  if (change.kind === 'none')
    return print(`Node ${manifest.nodeId} was installed from a newer folder, and keeps its TLS files, configuration and data.`)
  const readers = owner === null ? null : { uid: 0, gid: owner.gid }
  const write = (name: string, content: string | Buffer): void =>
    replaceFile(join(target, name), content, owner === null ? 0o600 : 0o640, readers)
  const writeManifest = (): void => write(manifestName, jsonText({ ...manifest, credentials: [] }))
  if (change.kind === 'format') createOwned(target, readers, owner === null ? 0o700 : 0o750)
  const changed = tlsFileNames.filter(
    (it) =>
      pathExists(join(folder, it)) &&
      !(pathExists(join(target, it)) && readFileSync(join(target, it)).equals(readFileSync(join(folder, it)))),
  )
  for (const name of changed) write(name, readFileSync(join(folder, name)))
  if (change.kind === 'update') {
    for (const [name, text] of Object.entries(change.files)) write(name, text)
    writeManifest()
    const kept = change.files[configName] === undefined ? 'configuration and data' : 'data'
    const reload = changed.length === 0 ? '' : ` Updated ${changed.join(', ')}; a running node reloads its TLS files.`
    return print([`Node ${manifest.nodeId} is already installed, and keeps its ${kept}.${reload}`, ...change.lines].join('\n'))
  }
  write(configName, change.configText)
  write(appliedName, change.configText)
  for (const directory of directoriesOf(config)) createOwned(directory, owner, 0o700)
  format(config, manifest, owner)
  writeManifest()
  print(
    `Installed node ${manifest.nodeId} of cluster ${manifest.clusterId}: configuration in ${target}, data in ${config.logDirs.join(', ')}.`,
  )
}

/** A mistyped data directory, such as /var, must not be given to the service user. */
function checkOwnable(directory: string, user: string | null): void {
  // Windows has no user ids.
  const uid = user === null ? process.getuid?.() : userIdOf(user)
  if (uid === undefined || !pathExists(directory) || statSync(directory).uid === uid) return
  if (readdirSync(directory).some((it) => it !== 'lost+found'))
    throw refusal(`${directory} is not empty, and belongs to another user. Choose an empty directory for log.dirs.`)
}

function createOwned(directory: string, owner: Owner | null, mode: number): void {
  // Below its own directory, the service could replace a path with a symbolic link, which root must not follow.
  if (owner !== null && owner.uid !== 0 && hasAncestorOf(owner, directory)) return asOwner(owner, () => createOwned(directory, null, mode))
  const umask = process.umask(0o022)
  try {
    createDurably(systemPorts(silentLog).disk, directory)
  } finally {
    process.umask(umask)
  }
  if (owner !== null) chownSync(directory, owner.uid, owner.gid)
  chmodSync(directory, mode)
}

function hasAncestorOf(owner: Owner, path: string): boolean {
  const parent = dirname(path)
  return parent !== path && (unlessMissing(() => statSync(parent))?.uid === owner.uid || hasAncestorOf(owner, parent))
}

function format(config: ServerConfig, { clusterId, directoryId, initialControllers, credentials }: Manifest, owner: Owner | null): void {
  const bytes = (text: string): Buffer => Buffer.from(text, 'base64')
  const ports = systemPorts(silentLog)
  const umask = process.umask(0o077)
  try {
    asOwner(owner, () =>
      formatStorage(ports, config, {
        clusterId,
        directoryId,
        ignoreFormatted: true,
        // The same folder can be installed again after its host has lost all disks, so the voter must wait for all others.
        kind: 'automatic',
        initialControllers: initialControllers === null ? 'none' : { list: initialControllers },
        scramCredentials: credentials.map((it) => ({
          ...it,
          salt: bytes(it.salt),
          storedKey: bytes(it.storedKey),
          serverKey: bytes(it.serverKey),
        })),
      }),
    )
  } finally {
    process.umask(umask)
  }
}
