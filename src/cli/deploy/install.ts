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
import { formatStorage } from '../../node/storage-format.ts'
import { systemPorts } from '../../node/system/ports.ts'
import { decodeText, readUserFile } from '../../node/text-encoding.ts'
import type { Terminal } from '../cluster/terminal.ts'
import { jsonText, type Manifest, readManifest } from './description.ts'
import { type Owner, replaceFile } from './files.ts'
import { configDirectory, configName, escapeValue, manifestName, tlsFileNames } from './host-folder.ts'
import { unitTemplate } from './program-files.ts'
import { asOwner, checkVisibleToService, dropPrivileges, ensureUser, hasSystemd, runTool, unitFile, unitText } from './service.ts'

export interface InstallFlags {
  readonly prefix?: string
  readonly user?: string
  readonly program?: string
  readonly foreground?: boolean
  readonly restart?: boolean
  readonly start: boolean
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
}

type Print = (line: string) => void

const silentLog = { write: () => {} }
const directoryKeys = ['log.dirs', 'metadata.log.dir']

/** Returns the configuration file if the caller must run the node. Reports an error with the exit status. */
export async function runInstall(terminal: Terminal, folder: string, flags: InstallFlags, mainPath: string): Promise<string | null> {
  try {
    return await install(folder, flags, mainPath, (line) => void terminal.stdout.write(`${line}\n`))
  } catch (error) {
    const { exitCode, message } = failureOf(error)
    terminal.stderr.write(`${error instanceof Error && 'syscall' in error ? `Cannot install: ${messageOf(error)}.` : message}\n`)
    terminal.exit(exitCode)
    return null
  }
}

export async function install(folder: string, flags: InstallFlags, mainPath: string, print: Print): Promise<string | null> {
  const user = flags.user ?? (flags.prefix === undefined ? 'odradek' : null)
  if (user !== null && process.getuid?.() !== 0)
    throw usageProblem('Run this command as root, or pass --prefix DIR without --user to install as the current user.')
  const plan = await planOf(resolve(folder), flags.prefix === undefined ? '' : resolve(flags.prefix))
  const directories = directoriesOf(plan.config)
  const program = flags.program === undefined ? [process.execPath, mainPath] : [resolve(flags.program)]
  const usesSystemd = flags.prefix === undefined && flags.foreground !== true && hasSystemd()
  if (usesSystemd) checkVisibleToService([...program, ...directories])
  else if (flags.restart === true) throw usageProblem('--restart needs systemd. Install without it, and restart the node yourself.')

  const owner = user === null ? null : ensureUser(user, plan.config.metadataLogDir)
  writeFiles(plan, owner, print)
  const file = join(plan.target, configName)
  if (flags.foreground === true) {
    if (owner !== null) dropPrivileges(owner)
    process.umask(0o077)
    return file
  }
  if (usesSystemd && user !== null && owner !== null) {
    replaceFile(unitFile, unitText(unitTemplate(mainPath), { user, gid: owner.gid, program, directories }), 0o644)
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
  runTool('systemctl', 'daemon-reload')
  if (!start) return print('Start the node with: systemctl enable --now odradek')
  runTool('systemctl', 'enable', 'odradek')
  runTool('systemctl', restart === true ? 'restart' : 'start', 'odradek')
  print(`The service odradek is ${restart === true ? 'restarted' : 'started'}. Follow its log with: journalctl -fu odradek`)
}

async function planOf(folder: string, prefix: string): Promise<Plan> {
  if (prefix.includes(',')) throw usageProblem('--prefix cannot contain a comma, which separates the paths of log.dirs.')
  const manifest = readManifest(join(folder, manifestName))
  const source = join(folder, configName)
  const text = decodeText(source, readUserFile(source, 'the configuration'))
  await checkFolder(folder, text)
  const target = join(prefix, configDirectory)
  const file = join(target, configName)
  const installed = existsSync(join(target, manifestName)) ? readManifest(join(target, manifestName)) : null
  if (installed !== null && installed.clusterId !== manifest.clusterId)
    throw refusal(`${target} belongs to cluster ${installed.clusterId}, but this folder is for cluster ${manifest.clusterId}.`)
  const isStale = installed !== null && manifest.writtenAt < installed.writtenAt
  if (installed?.directoryId === manifest.directoryId) {
    const config = loadServerConfig(file, [], silentLog)
    if (identityIn(config.metadataLogDir, manifest) === null)
      throw refusal(
        `Node ${manifest.nodeId} was installed here, but ${config.metadataLogDir} is empty. Mount its disk. ` +
          `If the data is lost, get a new folder with "odradek node join HOST --replace ${manifest.nodeId}".`,
      )
    return { folder, manifest, target, config, configText: null, isStale }
  }

  const moved = movedProperties(text, prefix)
  const configText = withValues(text, moved)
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
    const directoryId = identityIn(metadataLogDir, manifest)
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
        'Use the right folder, or get a new one with "odradek node join".',
    )
  return { folder, manifest, target, config, configText, isStale }
}

function refusal(problem: string): StartProblem {
  return new StartProblem(exitCodes.directory, `${problem} The node was not changed.`)
}

/** The directory's id, or null if it is not formatted. @throws StartProblem if it belongs to another node */
function identityIn(directory: string, { clusterId, nodeId }: Manifest): string | null {
  const identity = readIdentity(systemPorts(silentLog).disk, directory)
  if (identity === null) return null
  if (identity.clusterId === clusterId && identity.nodeId === nodeId) return identity.directoryId ?? ''
  throw refusal(
    `${directory} belongs to node ${identity.nodeId} of cluster ${identity.clusterId}, but this folder is for node ${nodeId} of cluster ${clusterId}.`,
  )
}

/** A restart would load a damaged certificate, so the folder's stores are checked where they are. */
async function checkFolder(folder: string, text: string): Promise<void> {
  const overrides = readProperties(text).flatMap(({ name, value }) =>
    tlsFileNames.filter((it) => value === `${configDirectory}/${it}`).map((it) => `${name}=${join(folder, it)}`),
  )
  const errors = (await checkConfig({ file: join(folder, configName), fromEnv: false, overrides }, {})).filter((it) => it.level === 'error')
  if (errors.length > 0) throw usageProblem([`Cannot install ${folder}:`, ...errors.map((it) => `  ${it.place}: ${it.message}`)].join('\n'))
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
function writeFiles({ folder, manifest, target, config, configText, isStale }: Plan, owner: Owner | null, print: Print): void {
  if (isStale) return print(`Node ${manifest.nodeId} was installed from a newer folder, and keeps its TLS files, configuration and data.`)
  const readers = owner === null ? null : { uid: 0, gid: owner.gid }
  const write = (name: string, content: string | Buffer): void =>
    replaceFile(join(target, name), content, owner === null ? 0o600 : 0o640, readers)
  const writeManifest = (): void => write(manifestName, jsonText({ ...manifest, credentials: [] }))
  if (configText !== null) {
    for (const directory of directoriesOf(config)) checkOwnable(directory, owner)
    createOwned(target, readers, owner === null ? 0o700 : 0o750)
  }
  const changed = tlsFileNames.filter(
    (it) =>
      existsSync(join(folder, it)) &&
      !(existsSync(join(target, it)) && readFileSync(join(target, it)).equals(readFileSync(join(folder, it)))),
  )
  for (const name of changed) write(name, readFileSync(join(folder, name)))
  if (configText === null) {
    writeManifest()
    const update = changed.length === 0 ? '' : ` Updated ${changed.join(', ')}; a running node reloads its TLS files.`
    return print(`Node ${manifest.nodeId} is already installed, and keeps its configuration and data.${update}`)
  }
  write(configName, configText)
  for (const directory of directoriesOf(config)) createOwned(directory, owner, 0o700)
  format(config, manifest, owner)
  writeManifest()
  print(
    `Installed node ${manifest.nodeId} of cluster ${manifest.clusterId}: configuration in ${target}, data in ${config.logDirs.join(', ')}.`,
  )
}

/** A mistyped data directory, such as /var, must not be given to the service user. */
function checkOwnable(directory: string, owner: Owner | null): void {
  if (!existsSync(directory) || statSync(directory).uid === (owner?.uid ?? process.getuid?.())) return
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
