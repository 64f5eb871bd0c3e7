// `odradek node install`. All checks come before the first write. The manifest is written after the format, so an installed manifest
// proves that the node had data, and an interrupted installation can be repeated.
import { chmodSync, chownSync, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { messageOf } from '../../base/log-text.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { checkConfig } from '../../node/config-check.ts'
import { exitCodes, StartProblem, usageProblem } from '../../node/exit-codes.ts'
import { failureOf } from '../../node/failures.ts'
import { createDurably, directoriesOf, readIdentity } from '../../node/log-directories.ts'
import { readProperties } from '../../node/properties-file.ts'
import { loadServerConfig } from '../../node/server-properties.ts'
import { checkMounted, formatStorage } from '../../node/storage-format.ts'
import { systemPorts } from '../../node/system/ports.ts'
import { decodeText, readUserFile } from '../../node/text-encoding.ts'
import type { Terminal } from '../cluster/terminal.ts'
import { advertisedNameProblems } from './advertised-names.ts'
import { jsonText, type Manifest, readManifest } from './description.ts'
import { type Owner, replaceFile, textIn } from './files.ts'
import { configDirectory, configName, initialName, manifestName, tlsFileNames } from './host-folder.ts'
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

interface Plan {
  readonly folder: string
  readonly manifest: Manifest
  /** The directory of the installed configuration. */
  readonly target: string
  readonly config: ServerConfig
  /** Null if this node is already installed, and keeps its configuration. */
  readonly configText: string | null
  /** A newer folder was installed. The other nodes may no longer trust this folder's certificate. */
  readonly isStale: boolean
  /** For an installed node: the configuration files to replace, and the report of the differences. */
  readonly update?: { readonly files: Readonly<Record<string, string>>; readonly lines: readonly string[] }
}

type Print = (line: string) => void

const silentLog = { write: () => {} }
const directoryKeys = ['log.dirs', 'metadata.log.dir']

/** Returns the configuration file if the caller must run the node. Reports an error with the exit status. */
export async function runInstall(terminal: Terminal, folder: string, flags: InstallFlags, mainPath: string): Promise<string | null> {
  // A reader that has gone, as with "| head", must not fail the installation.
  terminal.stdout.on('error', () => {})
  try {
    return await install(folder, flags, mainPath, (line) => void terminal.stdout.write(`${line}\n`), wrongHostWarning)
  } catch (error) {
    const { exitCode, message } = failureOf(error)
    terminal.stderr.write(`${error instanceof Error && 'syscall' in error ? `Cannot install: ${messageOf(error)}.` : message}\n`)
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
  const user = flags.user ?? (flags.prefix === undefined ? 'odradek' : null)
  if (user !== null && process.getuid?.() !== 0)
    throw usageProblem('Run this command as root, or pass --prefix DIR without --user to install as the current user.')
  const plan = await planOf(resolve(folder), flags.prefix === undefined ? '' : resolve(flags.prefix), flags)
  const directories = directoriesOf(plan.config)
  const program = flags.program === undefined ? [process.execPath, mainPath] : [resolve(flags.program)]
  const usesSystemd = flags.prefix === undefined && flags.foreground !== true && hasSystemd()
  if (usesSystemd) checkVisibleToService([...program, ...directories])
  else if (flags.restart === true) throw usageProblem('--restart needs systemd. Install without it, and restart the node yourself.')
  if (plan.configText !== null) for (const directory of directories) checkOwnable(directory, user)
  if (plan.configText !== null) checkMounted(systemPorts(silentLog).disk, plan.config)
  if (flags.check === true) return null

  const warning = plan.configText === null ? null : ((await checkHost?.(plan.configText)) ?? null)
  if (warning !== null) print(`${warning} ${wrongFolderRemedy(plan.target, directories)}`)
  const owner = user === null ? null : ensureUser(user, plan.config.metadataLogDir)
  writeFiles(plan, owner, print)
  const file = join(plan.target, configName)
  if (flags.foreground === true) {
    if (owner !== null) dropPrivileges(owner)
    process.umask(0o077)
    return file
  }
  if (usesSystemd && user !== null && owner !== null) {
    const hasOptionalDisks = plan.config.serverBrokers.isPerDirectory
    replaceFile(unitFile, unitText(unitTemplate(mainPath), { user, gid: owner.gid, program, directories, hasOptionalDisks }), 0o644)
    startService(flags, print)
  } else if (plan.configText !== null) {
    const command = [...(user === null ? [] : ['runuser', '-u', user, '--']), ...program, 'server', file]
    print(
      `The node is not started${flags.prefix === undefined ? ', because this host has no systemd' : ''}. Run: ${command.map(shellQuoted).join(' ')}`,
    )
  }
  return null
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
  if (existsSync(join(target, tombstoneName(manifest.directoryId)))) throw refusal(uninstalledProblem)
  const installed = existsSync(join(target, manifestName)) ? readManifest(join(target, manifestName)) : null
  // In a git checkout, "tls renew" writes folders without a configuration.
  const hasOnlyKeys = installed?.directoryId === manifest.directoryId && !existsSync(join(folder, configName))
  const source = hasOnlyKeys ? file : join(folder, configName)
  const text = decodeText(source, readUserFile(source, 'the configuration'))
  await checkFolder(folder, source, text)
  const remedy = (): string => wrongFolderRemedy(target, existsSync(file) ? directoriesOf(loadServerConfig(file, [], silentLog)) : [])
  if (installed !== null && installed.clusterId !== manifest.clusterId)
    throw refusal(`${target} belongs to cluster ${installed.clusterId}, but this folder is for cluster ${manifest.clusterId}. ${remedy()}`)
  const problem =
    installed === null
      ? null
      : replacementProblem({ manifest, trusted: textIn(folder, 'ca.pem') }, { manifest: installed, trusted: textIn(target, 'ca.pem') })
  const isStale = problem !== null
  const moved = movedProperties(text, prefix)
  const configText = withValues(text, moved)
  if (installed?.directoryId === manifest.directoryId) {
    if (problem?.kind === 'diverged' && flags.force !== true)
      throw refusal(`${problem.message} If this folder is the current one, pass --force.`)
    const keepsFiles = isStale && flags.force !== true
    const initial = textIn(folder, initialName)
    const applied = textIn(target, appliedName) ?? (initial === null ? null : withValues(initial, movedProperties(initial, prefix)))
    const update: Plan['update'] = hasOnlyKeys
      ? { files: {}, lines: [] }
      : settingsUpdate(file, applied, configText, flags.updateSettings === true && !keepsFiles)
    const updated = update.files[configName]
    const config = updated === undefined ? loadServerConfig(file, [], silentLog) : loadUpdatedConfig(file, updated, manifest)
    if (identityIn(config.metadataLogDir, manifest) === null)
      throw refusal(
        `Node ${manifest.nodeId} was installed here, but ${config.metadataLogDir} is empty. Mount its disk. ` +
          `If the data is lost, get a new folder with "odradek node join HOST --replace ${manifest.nodeId}".`,
      )
    return { folder, manifest, target, config, configText: null, isStale: keepsFiles, update }
  }

  const config = loadServerConfig(
    source,
    moved.map(({ name, value }) => `${name}=${value}`),
    silentLog,
  )
  if (config.nodeId !== manifest.nodeId) throw refusal(`${source} must have node.id=${manifest.nodeId}.`)
  if (installed === null && existsSync(file) && readFileSync(file, 'utf8') !== configText)
    throw refusal(`${file} exists, and was not installed from a folder. Move it away if no node uses it.`)
  const earlier = installed === null || !existsSync(file) ? [] : [loadServerConfig(file, [], silentLog)]
  for (const { metadataLogDir } of [config, ...earlier]) {
    const directoryId = identityIn(metadataLogDir, manifest, wrongFolderRemedy(target, directoriesOf(earlier[0] ?? config)))
    if (directoryId !== null && directoryId !== manifest.directoryId)
      throw refusal(
        `${metadataLogDir} has the data of another installation of node ${manifest.nodeId}. Use the folder of that installation, ` +
          'or stop the node and move the data away to replace it.',
      )
  }
  for (const directory of directoriesOf(config)) identityIn(directory, manifest)
  // A format would give an empty disk the directory id of a voter that has already voted, on this host or on another.
  if (installed !== null && (isStale || manifest.initialControllers !== null))
    throw refusal(
      `Node ${installed.nodeId} was installed here from another folder, and this folder of node ${manifest.nodeId} does not replace it. ` +
        `Use the right folder, or get a new one with "odradek node join". ${remedy()}`,
    )
  return { folder, manifest, target, config, configText, isStale }
}

function settingsUpdate(file: string, applied: string | null, wanted: string, isConfirmed: boolean): NonNullable<Plan['update']> {
  const installed = decodeText(file, readUserFile(file, 'the configuration'))
  const { pending, edits } = compareSettings(applied, installed, wanted)
  const kept = differenceLines('These settings were edited on this host, and stay:', edits)
  if (pending.length === 0) return { files: { [appliedName]: wanted }, lines: kept }
  if (!isConfirmed) {
    const offer =
      'To use the values of the folder, run "odradek apply", or repeat this command with --update-settings and restart the node.'
    return { files: {}, lines: [...differenceLines('These settings differ, and were not changed:', pending), offer, ...kept] }
  }
  return {
    files: { [configName]: withSettings(installed, valuesAfter(pending)), [appliedName]: wanted },
    lines: [
      ...differenceLines("These settings get the folder's values at the node's next start:", pending),
      'A dynamic value, which "odradek apply" or "odradek config set" may have written, overrides the file.',
      ...kept,
    ],
  }
}

function loadUpdatedConfig(file: string, text: string, manifest: Manifest): ServerConfig {
  const overrides = [...settingsOf(text)].map(([name, value]) => `${name}=${value}`)
  const config = loadServerConfig(null, overrides, silentLog, [], null, file)
  if (config.nodeId !== manifest.nodeId) throw refusal(`${configName} must have node.id=${manifest.nodeId}.`)
  const unformatted = directoriesOf(config).find((it) => identityIn(it, manifest) === null)
  if (unformatted !== undefined) throw refusal(`The new settings use ${unformatted}, which is not formatted. Mount or format it first.`)
  return config
}

function wrongFolderRemedy(target: string, directories: readonly string[]): string {
  return `If this host got the wrong folder, stop its node, move the contents of ${[target, ...directories].join(' and ')} away, and install the right one.`
}

function refusal(problem: string): StartProblem {
  return new StartProblem(exitCodes.directory, `${problem} The node was not changed.`)
}

/** The directory's id, or null if it is not formatted. @throws StartProblem if it belongs to another node */
function identityIn(directory: string, { clusterId, nodeId }: Manifest, remedy = 'Check which disk is mounted there.'): string | null {
  const identity = readIdentity(systemPorts(silentLog).disk, directory)
  if (identity === null) return null
  if (identity.clusterId === clusterId && identity.nodeId === nodeId) return identity.directoryId ?? ''
  throw refusal(
    `${directory} belongs to node ${identity.nodeId} of cluster ${identity.clusterId}, but this folder is for node ${nodeId} of cluster ${clusterId}. ${remedy}`,
  )
}

/** A restart would load a damaged certificate, so the folder's stores are checked where they are. */
async function checkFolder(folder: string, file: string, text: string): Promise<void> {
  const missing = readProperties(text).find((it) => secretIdOf(it.value) !== undefined)
  if (missing !== undefined) throw usageProblem(`${file} lacks the secret ${missing.name}. Enter its value, or use "odradek apply".`)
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
function writeFiles({ folder, manifest, target, config, configText, isStale, update }: Plan, owner: Owner | null, print: Print): void {
  if (isStale) return print(`Node ${manifest.nodeId} was installed from a newer folder, and keeps its TLS files, configuration and data.`)
  const readers = owner === null ? null : { uid: 0, gid: owner.gid }
  const write = (name: string, content: string | Buffer): void =>
    replaceFile(join(target, name), content, owner === null ? 0o600 : 0o640, readers)
  const writeManifest = (): void => write(manifestName, jsonText({ ...manifest, credentials: [] }))
  if (configText !== null) createOwned(target, readers, owner === null ? 0o700 : 0o750)
  const changed = tlsFileNames.filter(
    (it) =>
      existsSync(join(folder, it)) &&
      !(existsSync(join(target, it)) && readFileSync(join(target, it)).equals(readFileSync(join(folder, it)))),
  )
  for (const name of changed) write(name, readFileSync(join(folder, name)))
  if (configText === null) {
    for (const [name, text] of Object.entries(update?.files ?? {})) write(name, text)
    writeManifest()
    const kept = update?.files[configName] === undefined ? 'configuration and data' : 'data'
    const reload = changed.length === 0 ? '' : ` Updated ${changed.join(', ')}; a running node reloads its TLS files.`
    return print([`Node ${manifest.nodeId} is already installed, and keeps its ${kept}.${reload}`, ...(update?.lines ?? [])].join('\n'))
  }
  write(configName, configText)
  write(appliedName, configText)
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
  if (uid === undefined || !existsSync(directory) || statSync(directory).uid === uid) return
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
  return parent !== path && (statSync(parent, { throwIfNoEntry: false })?.uid === owner.uid || hasAncestorOf(owner, parent))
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
