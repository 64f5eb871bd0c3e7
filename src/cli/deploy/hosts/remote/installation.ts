// Performs the steps of host.ts on this machine. Its records are in /etc/odradek/apply, and each is durable before the change that it covers.
import { spawnSync } from 'node:child_process'
import { lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { parseEnv } from 'node:util'
import { isPerDirectory } from '../../../../config/server-brokers.ts'
import type { ConfigFinding } from '../../../../node/config-check.ts'
import { systemCodeOf } from '../../../../node/system/file-errors.ts'
import { makeDirectories, pathExists, removeFile, removeTree, unlessMissing } from '../../../../node/system/files.ts'
import { decodeText } from '../../../../node/user-files.ts'
import { type Folder, installScriptName, replaceFile, syncDirectory, updateFolder } from '../../files.ts'
import { diffSettings, settingsOf, valuesAfter, withSettings } from '../../merge-settings.ts'
import { unitTemplate } from '../../program-files.ts'
import { hasSystemd, runTool, serviceOf, startUnit, unitFile, unitText, upgradedUnit, withDirectories } from '../../service.ts'
import { omittedKeyLabel, withoutKey } from '../without-key.ts'
import { erase, type Identity, type Inventory, inventory } from '../../uninstall/removal.ts'
import { programPath } from '../archive.ts'
import type { Archive, Change, CommandResult, Host, HostFiles, HostState, Release, ServiceState, Snapshot } from '../host.ts'
import { decode, encode, type Step } from '../session-protocol.ts'
import { addedDirectories, directoryProblems, formatDirectories } from './added-directories.ts'
import { brokerProcesses, hasCrashed, mainProcess } from './main-process.ts'
import { programVersion } from './program-version.ts'
import { Releases } from './releases.ts'
import { startCommand } from './start-command.ts'

type Steps = { [S in Step]: (...values: Parameters<Host[S]>) => Awaited<ReturnType<Host[S]>> }

interface Records {
  readonly journal: unknown
  /** The settings and release of one process. A missing value is unknown. */
  readonly started: {
    readonly id: string
    readonly settings?: string
    readonly target?: string | null
    /** A run stopped the process before this one, and the node was running before the unconfirmed change. */
    readonly followsStop?: boolean
  }
  /** The state before the unconfirmed change. */
  readonly undo: {
    readonly snapshot: Snapshot
    readonly processId: string | null
    readonly target: string | null
    readonly unit: string
    readonly files: Readonly<Record<string, { readonly before: Buffer | null; readonly written: string }>>
  }
}

const configName = 'server.properties'
const fileName = /^\w[\w.-]*\.(?:properties|pem|json)$/
/** A certificate needs its CA, and the settings name both. The merge base and the manifest declare that the others are installed. */
const writeOrder = [/ca\.pem$/, /\.pem$/, /^server\./, /\.properties$/, /\.json$/]

export class Installation implements Steps {
  private readonly root: string
  private readonly directory: string
  private readonly scratch: string
  private readonly unitFile: string
  private readonly releases: Releases

  /** Sessions without the lock run side by side, so each has its own scratch directory. */
  constructor(root: string, hasLock = true) {
    this.scratch = join(root, hasLock ? 'run/odradek-apply' : `run/odradek-apply-${process.pid}`)
    this.root = root
    this.directory = join(root, 'etc/odradek')
    this.unitFile = join(root, unitFile)
    this.releases = new Releases(join(root, 'opt/odradek'), join(root, 'run/odradek-apply-digests'))
  }

  inspect({ withKeys } = { withKeys: false }): HostState {
    const { link } = this.releases
    const [service, record, undo] = [this.service(), this.load('started'), this.load('undo')]
    return {
      ...service,
      files: this.files(withKeys),
      release: this.release(),
      installedVersion: programVersion(this.programOf({ unit: this.unit() ?? '', target: this.releases.current() })),
      runningVersion: this.runningVersion(),
      previousVersion: undo && programVersion(this.programOf(undo)),
      mayBeRecovering: record?.id !== service.process?.id || record?.followsStop !== true,
      hasCrashed: hasSystemd(this.root) && hasCrashed(),
      hasSystemd: hasSystemd(this.root),
      hasUnit: this.unit() !== null,
      startCommand: startCommand(this.root, upgradedUnit(this.unit() ?? '', null, join(link, programPath)), link),
      unconfirmed: undo?.snapshot ?? null,
      journal: contentOf(this.recordFile('journal'))?.toString(),
    }
  }

  /** The settings that say how to reach the node. None of them is secret. */
  listeners(): string {
    const pattern = /listeners$|listener\.names?$|protocol\.map$|keystore\.location$/
    return withSettings('', new Map([...settingsOf(this.text(configName))].filter(([name]) => pattern.test(name))))
  }

  service(): ServiceState {
    const started = this.started()
    const hasCurrentRelease = started?.target === this.releases.current()
    const brokers = started === null ? [] : brokerProcesses(started.id)
    const enabled = this.run(['systemctl', 'is-enabled', 'odradek'])
    return {
      process: started && { id: started.id, settings: started.settings ?? null, hasCurrentRelease, ...(brokers.length > 0 && { brokers }) },
      // "enable --runtime" lasts only until the next boot.
      isEnabled: enabled.status === 0 && enabled.stdout.trim() !== 'enabled-runtime',
    }
  }

  hasRelease(digest: string): boolean {
    return this.releases.has(digest)
  }

  stage(archive: Archive): void {
    this.releases.stage(archive)
  }

  check({ release, files }: Change): readonly string[] {
    const program = release === null ? this.program() : [this.releases.pathOf(this.releases.targetOf(release), programPath)]
    return this.withFolder(files, (folder) => {
      const install = [...program, 'node', 'install', folder, '--program', join(this.releases.link, programPath), ...this.userOption()]
      if (installScriptName in files) {
        const result = this.run([...install, '--check'], '', this.variables())
        return result.status === 0 ? [] : [outputOf(result).replaceAll(folder, this.directory)]
      }
      const settings = (files[configName] ?? this.text(configName)).replaceAll(/\/etc\/odradek\/([\w.-]+)/g, (path, name: string) =>
        Object.hasOwn(files, name) ? join(folder, name) : path,
      )
      updateFolder(folder, { [configName]: settings })
      const result = this.run([...program, 'config', 'check', join(folder, configName), '--output', 'json'], '', this.variables())
      if (result.status === 0) return directoryProblems(this.addedBy(files))
      return errorsOf(result).map((it) => it.replaceAll(folder, this.directory))
    })
  }

  install(folder: Folder, archive: Archive | null): void {
    const [before, user] = [this.releases.current(), this.userOption()]
    if (archive !== null) this.releases.select(this.releases.stage(archive))
    // /run is usually mounted with noexec.
    const result = this.withFolder(folder, (path) => this.run(['sh', join(path, installScriptName), ...user], '', this.variables()))
    if (result.status === 0) return this.saveStarted()
    if (before !== null) this.releases.select(before)
    throw new Error(`The installation failed: ${outputOf(result)}`)
  }

  writeFiles(files: HostFiles): void {
    const entries = inWriteOrder(files)
    this.saveStarted()
    for (const [name, text] of entries) this.write(name, Buffer.from(text))
  }

  switchTo({ release, files, liveKeys = [] }: Change): void {
    const unit = this.unit()
    if (unit === null) throw new Error(`${this.unitFile} is missing. Run the install script of this host's folder.`)
    const current = this.releases.current()
    const target = release === null ? current : this.releases.targetOf(release)
    const newUnit = release === null || target === null ? unit : this.unitFor(target, unit)
    const undo = this.load('undo') ?? {
      snapshot: this.snapshot(files, liveKeys),
      processId: this.started()?.id ?? null,
      target: current,
      unit,
      files: {},
    }
    const saved: Record<string, Records['undo']['files'][string]> = { ...undo.files }
    for (const [name, written] of inWriteOrder(files)) {
      const earlier = saved[name]
      const isFirst = earlier === undefined || this.isSuperseded(name, earlier.written)
      const isUnused = name === configName && undo.snapshot.settings !== this.text(name)
      const present = isUnused ? Buffer.from(undo.snapshot.settings) : contentOf(join(this.directory, name))
      saved[name] = { before: isFirst ? present : earlier.before, written }
    }
    const added = this.addedBy(files)
    const hasOptionalDisks = isPerDirectory(settingsOf(files[configName] ?? this.text(configName)))
    formatDirectories(added, this.text(configName))
    this.save('undo', { ...undo, files: saved })
    this.writeUnit(withDirectories(unit, added, hasOptionalDisks))
    this.writeFiles(files)
    // The link comes last, because a repeated run takes it as proof that the release is switched. A first link must precede its unit.
    if (current === null) this.releases.select(target)
    this.writeUnit(withDirectories(newUnit, added, hasOptionalDisks))
    this.releases.select(target)
  }

  restart(): ServiceState {
    const followsStop = mainProcess() !== null && this.load('undo')?.processId !== null
    const given = { settings: this.text(configName), target: this.releases.current(), followsStop }
    startUnit('restart')
    const main = mainProcess()
    if (main !== null) unlessDiskIsFull(() => this.save('started', { id: main.id, ...given }))
    return this.service()
  }

  stop(): void {
    runTool('systemctl', 'stop', 'odradek')
  }

  confirm(): void {
    const undo = this.load('undo')
    if (undo === null) return
    remove(this.recordFile('undo'))
    const current = this.releases.current()
    if (undo.target !== current && this.started()?.target === current) this.releases.prune(undo.target)
  }

  revert(settings?: string): ServiceState {
    const undo = this.load('undo')
    if (undo === null && settings === undefined) return this.service()
    unlessDiskIsFull(() => this.saveStarted())
    if (undo !== null) this.restore(undo)
    if (settings !== undefined) {
      this.saveEdited()
      this.write(configName, Buffer.from(settings))
    }
    const state = undo !== null && mainProcess()?.id === undo.processId ? this.service() : this.restart()
    if (undo !== null) remove(this.recordFile('undo'))
    return state
  }

  inventory(node: Identity): Inventory {
    return inventory(this.root, this.text(configName), node)
  }

  erase(node: Identity): readonly string[] {
    return erase(this.root, this.releases, node, this.inventory(node))
  }

  logTail(lines: number): string {
    return this.run(['journalctl', '-u', 'odradek', '-n', String(lines), '--no-pager', '-o', 'cat']).stdout.trim()
  }

  saveJournal(text: string): void {
    if (pathExists(join(this.directory, 'node.json'))) this.save('journal', JSON.parse(text))
  }

  enable(): void {
    runTool('systemctl', 'enable', 'odradek')
  }

  disable(): void {
    if (!hasSystemd(this.root)) throw new Error('This host has no systemd. Stop the node yourself.')
    if (this.unit() === null) return
    runTool('systemctl', 'disable', 'odradek')
    runTool('systemctl', 'stop', 'odradek')
  }

  fetchRelease(release: Release): Archive {
    return this.releases.pack(release)
  }

  /** A switch also changes the unit, so the process of an unconfirmed change may have started with the saved one. */
  private runningVersion(): string | null {
    const [started, undo] = [this.started(), this.load('undo')]
    if (started?.target === undefined) return null
    const unit = started.id === undo?.processId ? undo.unit : (this.unit() ?? '')
    return programVersion(this.programOf({ unit, target: started.target }))
  }

  private programOf({ unit, target }: Pick<Records['undo'], 'unit' | 'target'>): readonly string[] {
    const { link } = this.releases
    return serviceOf(unit).program.map((it) =>
      target !== null && it.startsWith(`${link}/`) ? this.releases.pathOf(target, relative(link, it)) : it,
    )
  }

  private restore(undo: Records['undo']): void {
    this.writeUnit(undo.unit)
    this.releases.select(undo.target)
    for (const [name, { before, written }] of inWriteOrder(undo.files).toReversed()) {
      if (this.isSuperseded(name, written)) continue
      const present = this.text(name)
      // Somebody has edited the file since the switch.
      if (name === configName && present !== written && present !== before?.toString()) this.saveEdited()
      this.write(name, before)
    }
  }

  /** An earlier copy may be the only one of its edits, so it gets the next free number. */
  private saveEdited(): void {
    const [name, content] = [`${configName}.edited`, Buffer.from(this.text(configName))]
    const earlier = contentOf(join(this.directory, name))
    if (earlier?.equals(content) === false) {
      let number = 1
      while (pathExists(join(this.directory, `${name}.${number}`))) number++
      this.write(`${name}.${number}`, earlier)
    }
    this.write(name, content)
  }

  /** A process without a record runs with each file that has not changed since its start. */
  private started(): Records['started'] | null {
    const main = hasSystemd(this.root) ? mainProcess() : null
    if (main === null) return null
    const record = this.load('started')
    if (record?.id === main.id) return record
    const isOlder = (stats: { ctimeMs: number } | null): boolean => stats === null || stats.ctimeMs <= main.startedAt
    return {
      id: main.id,
      ...(isOlder(unlessMissing(() => statSync(join(this.directory, configName)))) ? { settings: this.text(configName) } : {}),
      ...(isOlder(unlessMissing(() => lstatSync(this.releases.link))) ? { target: this.releases.current() } : {}),
    }
  }

  private saveStarted(): void {
    const started = this.started()
    if (started !== null && started.id !== this.load('started')?.id) this.save('started', started)
  }

  /** Keys and manifests that were installed after a switch outlast its revert. */
  private isSuperseded(name: string, written: string): boolean {
    return !name.endsWith('.properties') && this.text(name) !== written
  }

  /** The install script prepares the directories of a new node. */
  private addedBy(files: HostFiles): readonly string[] {
    return this.unit() === null ? [] : addedDirectories(this.text(configName), files[configName] ?? '')
  }

  /** A revert must not activate an edit that the node has never run with: it may be discarded, or the cause of the failure. */
  private snapshot(files: HostFiles, liveKeys: readonly string[]): Snapshot {
    const text = this.text(configName)
    const running = configName in files ? (this.started()?.settings ?? text) : text
    const changes = diffSettings(text, running).filter((it) => !liveKeys.includes(it.name))
    return { release: this.release(), settings: changes.length === 0 ? text : withSettings(text, valuesAfter(changes)) }
  }

  private release(): Release | null {
    const { link } = this.releases
    const isUsed = pathExists(link) && this.program().some((it) => pathExists(it) && realpathSync(it).startsWith(`${realpathSync(link)}/`))
    return isUsed ? this.releases.at(this.releases.current()) : null
  }

  private program(): readonly string[] {
    const [unit, linked] = [this.unit(), join(this.releases.link, programPath)]
    return unit === null ? [pathExists(linked) ? linked : 'odradek'] : serviceOf(unit).program
  }

  private userOption(): readonly string[] {
    const unit = this.unit()
    return unit === null ? [] : ['--user', serviceOf(unit).user]
  }

  private unit(): string | null {
    return contentOf(this.unitFile)?.toString() ?? null
  }

  private unitFor(target: string, unit: string): string {
    const linked = join(this.releases.link, programPath)
    const template = unitTemplate(this.releases.pathOf(target, programPath))
    const present = this.release() === null ? undefined : contentOf(join(this.releases.link, 'deploy/systemd/odradek.service'))?.toString()
    const isEdited = present !== undefined && unit !== unitText(present, serviceOf(unit))
    return upgradedUnit(unit, isEdited ? null : template, linked)
  }

  private writeUnit(text: string): void {
    if (text === this.unit()) return
    replaceFile(this.unitFile, text, 0o644)
    runTool('systemctl', 'daemon-reload')
  }

  private files(withKeys: boolean): HostFiles {
    const names = pathExists(this.directory) ? readdirSync(this.directory).filter((it) => fileName.test(it)) : []
    return Object.fromEntries(names.map((it) => [it, withKeys || !it.endsWith('.pem') ? this.text(it) : withoutKey(this.text(it))]))
  }

  private text(name: string): string {
    const path = join(this.directory, name)
    const content = contentOf(path) ?? Buffer.alloc(0)
    return name === configName ? decodeText(path, content) : content.toString()
  }

  /** A file keeps its owner and mode. A new one is readable by the directory's group, which is the service's. */
  private write(name: string, content: Buffer | null): void {
    const path = join(this.directory, name)
    if (content === null) return remove(path)
    if (contentOf(path)?.equals(content) === true) return
    const stats = unlessMissing(() => statSync(path))
    replaceFile(path, content, (stats?.mode ?? 0o640) & 0o777, stats ?? statSync(this.directory))
  }

  private recordFile(name: keyof Records): string {
    return join(this.directory, 'apply', `${name}.json`)
  }

  private load<K extends keyof Records>(name: K): Records[K] | null {
    try {
      return decode(contentOf(this.recordFile(name))?.toString() ?? 'null') as Records[K] | null
    } catch (error) {
      throw error instanceof SyntaxError ? new Error(`${this.recordFile(name)} is corrupt. Delete it.`) : error
    }
  }

  private save<K extends keyof Records>(name: K, record: Records[K]): void {
    if (makeDirectories(dirname(this.recordFile(name)), 0o700)) syncDirectory(this.directory)
    replaceFile(this.recordFile(name), encode(record))
  }

  /** /run is in memory, so a power loss leaves no copy of a key. */
  private withFolder<T>(files: Folder, use: (path: string) => T): T {
    const path = this.scratch
    removeTree(path)
    try {
      updateFolder(path, files)
      return use(path)
    } finally {
      removeTree(path)
    }
  }

  /** The unit's EnvironmentFile, to which settings can refer. Node's options, such as an agent or an inspector, are only for the service. */
  private variables(): object {
    return { ...parseEnv(contentOf(join(this.root, 'etc/default/odradek'))?.toString() ?? ''), NODE_OPTIONS: '' }
  }

  private run([program = '', ...words]: readonly string[], input = '', variables: object = {}): CommandResult {
    const env = { ...process.env, ...variables }
    const { status, signal, stdout, stderr, error } = spawnSync(program, words, { input, env, encoding: 'utf8', maxBuffer: Infinity })
    return status === null
      ? { status: 1, stdout: '', stderr: `Cannot run ${program}: ${error?.message ?? signal}` }
      : { status, stdout, stderr }
  }
}

function inWriteOrder<T>(files: Readonly<Record<string, T>>): readonly [string, T][] {
  const other = Object.keys(files).find((it) => !fileName.test(it))
  if (other !== undefined) throw new Error(`${JSON.stringify(other)} is not a configuration file.`)
  const keyless = Object.keys(files).find((it) => typeof files[it] === 'string' && files[it].includes(omittedKeyLabel))
  if (keyless !== undefined) throw new Error(`The new ${keyless} lacks its private key.`)
  const rankOf = (name: string): number => writeOrder.findIndex((it) => it.test(name))
  return Object.entries(files).sort(([a], [b]) => rankOf(a) - rankOf(b))
}

function errorsOf(failed: CommandResult): readonly string[] {
  try {
    const { findings } = JSON.parse(failed.stdout) as { findings: readonly ConfigFinding[] }
    const errors = findings.filter((it) => it.level === 'error').map((it) => `${it.place}: ${it.message}`)
    if (errors.length > 0) return errors
  } catch {
    // The program failed before it had findings.
  }
  return [`"odradek config check" failed: ${outputOf(failed)}`]
}

/** One line, because it becomes part of a message. */
function outputOf({ status, stdout, stderr }: CommandResult): string {
  return (stderr.trim() || stdout.trim()).replaceAll(/\n\s*/g, ' ') || `exit status ${status}`
}

function contentOf(path: string): Buffer | null {
  return pathExists(path) ? readFileSync(path) : null
}

function remove(path: string): void {
  removeFile(path)
  syncDirectory(dirname(path))
}

/** For the record of a process, whose loss costs at most one more restart. */
function unlessDiskIsFull(write: () => void): void {
  try {
    write()
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOSPC' && systemCodeOf(error) !== 'EDQUOT') throw error
  }
}
