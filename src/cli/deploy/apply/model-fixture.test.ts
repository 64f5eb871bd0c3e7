// Model hosts and a model cluster on simulated time. The cluster directory is real. Every stop of a node is checked.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { AclBinding } from '../../../admin/acl-bindings.ts'
import { adminGroup } from '../../../admin/resources/admin-group.ts'
import { isOldRelease, type ReportedRelease } from '../../../admin/old-releases.ts'
import { ownSupport, type Support, supportPath } from '../../../admin/release-support.ts'
import { lossOf } from '../../../admin/loss/record-loss.ts'
import type { ClusterDefaults } from '../../../admin/broker-settings.ts'
import { clusterWideSettings } from '../../../config/cluster-wide.ts'
import { mergeLayers, noLayer, topicText } from '../../../config/layers.ts'
import { StartProblem } from '../../../node/exit-codes.ts'
import { CommandError, type Context } from '../../cluster/context.ts'
import { openContext } from '../../cluster/run.ts'
import { configName } from '../host-folder.ts'
import { init } from '../init.ts'
import { appliedName } from '../installed-settings.ts'
import { type SettingChange, settingsOf, withSettings } from '../merge-settings.ts'
import { applyWith } from './apply.ts'
import type { ApplyFlags } from './flags.ts'
import { type Archive, type Host, HostError, type HostFiles, type Release, type ServiceState, type StartCommand } from '../hosts/host.ts'
import type { Journal } from './journal.ts'
import type { AppliedCluster } from './live-cluster.ts'

const root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'odradek-apply-'))
after(() => rmSync(root, { recursive: true }))

/** A release or a value of `faultKey` with "crash" in it exits in a loop. With "hang", it never gets in sync. */
export const faultKey = 'ssl.key.password'
const [crashAfterMs, restartAfterMs] = [600, 5_000]
/** A roll that never ends would block the event loop, and with it the test's own timeout. */
const runMsMax = 600_000
const killed = new Error('killed')

export function archive(version: string, support: Support = ownSupport): string {
  const name = `odradek-${version}`
  // Test files share a process, and may give one version different contents.
  const cwd = mkdtempSync(join(root, 'archive-'))
  mkdirSync(join(cwd, name, 'bin'), { recursive: true })
  writeFileSync(join(cwd, name, 'bin/odradek'), version)
  writeFileSync(join(cwd, name, 'package.json'), JSON.stringify({ version }))
  mkdirSync(dirname(join(cwd, name, supportPath)), { recursive: true })
  writeFileSync(join(cwd, name, supportPath), JSON.stringify(support))
  execFileSync('tar', ['-czf', `${name}.tar.gz`, name], { cwd })
  return join(cwd, `${name}.tar.gz`)
}

const versionOf = (release?: Release | null): string | null => release?.name.replace('odradek-', '') ?? null
const isOld = (release?: Release | null): boolean => isOldRelease(versionOf(release) ?? '')

function applyChanges(values: Map<string, string>, changes: readonly SettingChange[]): void {
  for (const { name, after } of changes)
    if (after === null) values.delete(name)
    else values.set(name, after)
}

export class Machine {
  files: HostFiles = {}
  release: Release | null = null
  undo: { files: HostFiles; release: Release | null } | null = null
  started: { at: number; settings: string; release: Release | null; followsStop?: boolean } | null = null
  /** The `liveKeys` of the last switch. */
  keptKeys: readonly string[] = []
  journal: string | undefined
  readonly archives: Archive[] = []
  isDiskFull = false
  startMs = 1_000
  pollMs = 0
  polls = 0
  startCommand: StartCommand | null = null
  isEnabled = true
  isReachable = true
  isLocked = false
  hasOldNode = false
  isMember = true
  isDrained = false
  hasCrashed = false
  /** The ids of its broker processes. */
  brokers: string[] = []

  get config(): string {
    return this.files[configName] ?? ''
  }

  running(name: string): string | undefined {
    return settingsOf(this.started?.settings ?? '').get(name)
  }

  edit(name: string, value: string): void {
    this.files = { ...this.files, [configName]: withSettings(this.config, new Map([[name, value]])) }
  }

  has(fault: string): boolean {
    return this.started !== null && `${this.started.release?.name} ${this.started.settings}`.includes(fault)
  }
}

export class World {
  readonly directory = join(mkdtempSync(join(root, 'world-')), 'cluster')
  readonly machines: readonly Machine[]
  /** The changes of the last run, such as "restart 2". */
  events: string[] = []
  output = ''
  wallTime = 0
  exitCode = 0
  /** The result of the check of a release, or the reason why it fails. */
  releaseObstacles: string[] | string = []
  /** The cluster-wide values in the metadata log. */
  readonly defaults = new Map<string, string>()
  readonly changeableKeys = new Set(clusterWideSettings.map((it) => it.name))
  /** In the topic `orders`. A shorter retention deletes them. */
  records = 7
  returnsDefaults = true
  returnsPreview = true
  returnsReleases = true
  /** Running nodes that cluster.json lacks. */
  readonly otherNodes = new Map<number, ReportedRelease>()
  acls: AclBinding[] = []
  overrides: ClusterDefaults['overrides'] = []
  onEvent: (event: string) => void = () => {}
  /** Called after each pause of the roll. */
  onTime: () => void = () => {}
  now = 0
  private killAt = Infinity
  private acceptsDowntime = false

  constructor(count = 3, insecure = true, pinned: Archive | null = null) {
    this.machines = Array.from({ length: count }, () => new Machine())
    const ports = { port: 9092, controllerPort: 9093, internalPort: 9094, httpPort: 9644 }
    const flags = { hosts: this.machines.map((_, at) => `h${at + 1}`), out: this.directory, dataDir: '/data', set: [], insecure, ...ports }
    init({ stdout: new PassThrough(), stderr: new PassThrough() }, flags, fileURLToPath(import.meta.url), pinned)
  }

  node(id: number): Machine {
    return this.machines[id - 1] ?? assert.fail()
  }

  /** A fresh directory with only cluster.json. */
  checkout(): string {
    const directory = mkdtempSync(`${this.directory}-checkout-`)
    cpSync(join(this.directory, 'admin/cluster.json'), join(directory, 'admin/cluster.json'))
    return directory
  }

  /** Edits cluster.json, and returns a checkout. `undefined` removes a setting. */
  commit(settings: Record<string, string | undefined>, id?: number): string {
    const path = join(this.directory, 'admin/cluster.json')
    const json = JSON.parse(readFileSync(path, 'utf8')) as { settings?: object; nodes: { settings?: object }[] }
    const owner = id === undefined ? json : (json.nodes[id - 1] ?? assert.fail())
    owner.settings = { ...owner.settings, ...settings }
    writeFileSync(path, JSON.stringify(json, null, 2))
    return this.checkout()
  }

  /** The retention with which the node runs, or would start. */
  retentionHours(it: Machine, changes: readonly SettingChange[] = [], layer = 'dynamicDefault'): number {
    const layers = {
      dynamicBroker: noLayer,
      dynamicDefault: new Map(this.defaults),
      staticConfig: new Map(settingsOf(it.started?.settings ?? it.config)),
    }
    applyChanges(layer === 'staticConfig' ? layers.staticConfig : layers.dynamicDefault, changes)
    const ms = Number(topicText(noLayer, mergeLayers(layers), 'retention.ms'))
    return ms < 0 ? Infinity : ms / 3_600_000
  }

  get restarts(): number[] {
    return this.events.filter((it) => it.startsWith('restart')).map((it) => Number(it.split(' ')[1]))
  }

  /** The run dies after `killAt` changes. Without `yes`, it has no terminal to ask on. */
  async apply(flags: Partial<ApplyFlags> = {}, killAt = Infinity, yes = true): Promise<'ok' | 'failed' | 'killed'> {
    Object.assign(this, { events: [], output: '', killAt, acceptsDowntime: flags.allAtOnce ?? flags.allowDowntime ?? false })
    const stream = new PassThrough({ highWaterMark: 2 ** 24 })
    const terminal = { stdin: new PassThrough(), stdout: stream, stderr: stream, env: {}, onInterrupt: () => {}, exit: () => {} }
    const context = await openContext(terminal, { output: 'table', timeout: 1, yes }, new AbortController().signal)
    const all = { cluster: this.directory, timeout: 8_000, ...flags }
    try {
      await this.applyIn(context, all)
      return 'ok'
    } catch (error) {
      if (error === killed) return 'killed'
      if (!(error instanceof CommandError || error instanceof HostError || error instanceof StartProblem)) throw error
      this.exitCode = error instanceof HostError ? 1 : error.exitCode
      stream.write(error.message)
      return 'failed'
    } finally {
      this.output = String(stream.read(stream.readableLength))
      context.close()
    }
  }

  applyIn(context: Context, flags: ApplyFlags): Promise<void> {
    context.clusterName = () => Promise.resolve(null)
    return applyWith({ context, connect: (name) => Promise.resolve(this.host(name)), openCluster: (it) => this.cluster(it) }, flags)
  }

  isUp(it: Machine): boolean {
    return it.started !== null && !it.has('crash') && !it.has('hang') && this.now >= it.started.at + it.startMs
  }

  private hasMajority(without?: Machine): boolean {
    return this.machines.filter((it) => it !== without && this.isUp(it)).length > this.machines.length / 2
  }

  private change<T>(event: string, work: () => T): Promise<T> {
    if (this.events.length >= this.killAt) return Promise.reject(killed)
    const result = work()
    this.events.push(event)
    this.onEvent(event)
    return this.events.length >= this.killAt ? Promise.reject(killed) : Promise.resolve(result)
  }

  private service(it: Machine): ServiceState {
    const { started, isEnabled } = it
    const age = it.has('crash') ? this.now - (started?.at ?? 0) : 0
    if (started === null || age % restartAfterMs >= crashAfterMs) return { isEnabled, process: null }
    const id = `${started.at}/${Math.floor(age / restartAfterMs)}`
    const isKnown = started.followsStop !== undefined || started.settings === it.config
    return {
      isEnabled,
      process: {
        id,
        brokers: it.brokers,
        settings: isKnown ? started.settings : null,
        hasCurrentRelease: started.release?.digest === it.release?.digest,
      },
    }
  }

  /** Without `followsStop`, the host has no record of the start, as after a reboot. */
  start(it: Machine, followsStop?: boolean): ServiceState {
    it.hasCrashed = false
    it.started = { at: (this.now += 1), settings: it.config, release: it.release, ...(followsStop !== undefined && { followsStop }) }
    return this.service(it)
  }

  /** systemd starts the node again. */
  crash(it: Machine): void {
    this.start(it)
    it.hasCrashed = true
  }

  private host(name: string): Host {
    const id = Number(name.slice(1))
    const it = this.node(id)
    if (!it.isReachable || it.isLocked) throw new HostError(name, it.isLocked ? 'locked' : 'unreachable', 'no session')
    if (it.hasOldNode) throw new HostError(name, 'unsupported', 'Its Node is too old.')
    const write = (files: HostFiles): void => void (it.files = { ...it.files, ...files })
    const restart = (): ServiceState => {
      assert.ok(this.acceptsDowntime || !this.isUp(it) || this.hasMajority(it), `unsafe stop of node ${id} after ${this.events.join()}`)
      assert.ok(!this.machines.some((other) => other !== it && isOld(other.started?.release)), `node ${id} starts beside an old release`)
      return this.start(it, this.service(it).process !== null)
    }
    const fixed = { hasSystemd: true, hasUnit: true, startCommand: it.startCommand }
    const unconfirmed = () => it.undo && { release: it.undo.release, settings: it.undo.files[configName] ?? '' }
    return {
      name,
      inspect: () =>
        Promise.resolve({
          ...fixed,
          ...this.service(it),
          files: it.files,
          journal: it.journal,
          release: it.release,
          installedVersion: versionOf(it.release),
          runningVersion: versionOf(it.started?.release),
          previousVersion: versionOf(it.undo?.release),
          unconfirmed: unconfirmed(),
          hasCrashed: it.hasCrashed || (it.has('crash') && this.now >= (it.started?.at ?? 0) + crashAfterMs),
          mayBeRecovering: it.started?.followsStop !== true,
        }),
      service: () => {
        if (!it.isReachable) return Promise.reject(new HostError(name, 'unreachable', 'The session has ended.'))
        it.polls += 1
        this.now += it.pollMs
        return Promise.resolve(this.service(it))
      },
      stage: (release) => Promise.resolve(void it.archives.push(release)),
      saveJournal: (text) => {
        if (it.isDiskFull) return Promise.reject(new HostError(name, 'failed', 'ENOSPC.'))
        const isKilled = this.events.length > 0 && this.events.length >= this.killAt
        if (!isKilled && 'node.json' in it.files) it.journal = text
        return Promise.resolve()
      },
      check: ({ files }) => Promise.resolve(id === 3 && files[configName]?.includes('rejected') === true ? ['bad value'] : []),
      install: (folder, release) =>
        this.change(`install ${id}`, () => {
          write(Object.fromEntries(Object.entries(folder).map(([file, content]) => [file, content.toString()])))
          write({ [appliedName]: it.config })
          it.release = release
          restart()
        }),
      writeFiles: (files) =>
        this.change(`write ${id}`, () => {
          // A host first records the settings of its process.
          if (it.started?.settings === it.config) it.started.followsStop ??= false
          write(files)
        }),
      switchTo: ({ release, files, liveKeys = [] }) =>
        this.change(`switch ${id}`, () => {
          const before = Object.fromEntries(Object.entries(it.files).filter(([file]) => file.endsWith('.properties')))
          it.keptKeys = liveKeys
          it.undo ??= { release: it.release, files: before }
          it.release = release ?? it.release
          write(files)
        }),
      restart: () => this.change(`restart ${id}`, restart),
      stop: () => this.change(`stop ${id}`, () => void (it.started = null)),
      confirm: () =>
        this.change(`confirm ${id}`, () => {
          assert.ok(this.isUp(it) && it.started?.release?.digest === it.release?.digest, `node ${id} is confirmed too early`)
          it.undo = null
        }),
      revert: (settings) =>
        this.change(`revert ${id}`, () => {
          assert.ok(it.undo ?? settings)
          write({ ...it.undo?.files, ...(settings !== undefined && { [configName]: settings }) })
          if (it.undo !== null) Object.assign(it, { release: it.undo.release, undo: null })
          return restart()
        }),
      logTail: () => Promise.resolve('the last log line'),
      enable: () => this.change(`enable ${id}`, () => void (it.isEnabled = true)),
      disable: () => this.change(`disable ${id}`, () => void (it.started = null)),
      isOpen: () => true,
      dial: () => assert.fail(),
      inventory: () => assert.fail(),
      erase: () => assert.fail(),
      fetchRelease: ({ digest }) => {
        const found = it.archives.find((release) => release.digest === digest)
        return found === undefined ? Promise.reject(new HostError(name, 'failed', 'no such release')) : Promise.resolve(found)
      },
      close: () => Promise.resolve(),
    }
  }

  private cluster(journal: Journal): AppliedCluster {
    const { changeableKeys } = this
    const deadline = this.now + runMsMax
    const setDrained = (id: number, isDrained: boolean): null => {
      void journal.update({ drained: [...journal.state.drained.filter((it) => it !== id), ...(isDrained ? [id] : [])] })
      this.node(id).isDrained = isDrained
      return null
    }
    return {
      now: () => this.now,
      wallTime: () => this.wallTime,
      sleep: (ms) => {
        this.now += ms
        assert.ok(this.now < deadline, `the run has not ended after ${runMsMax} ms; its last changes: ${this.events.slice(-10).join()}`)
        this.onTime()
        return Promise.resolve()
      },
      observe: () => {
        const isSafe = this.machines.map((it) => this.hasMajority(it))
        const isInSync = this.machines.map((it) => this.isUp(it) && this.hasMajority())
        return Promise.resolve({
          controller: this.hasMajority() ? isInSync.indexOf(true) + 1 : null,
          members: this.machines.flatMap((it, at) => (it.isMember ? at + 1 : [])),
          held: this.machines.flatMap((it, at) => (it.isDrained ? at + 1 : [])),
          neededBrokers: (id) =>
            this.node(id)
              .brokers.slice(1)
              .map((_, at) => id + 1000 * (at + 1)),
          stopObstacles: (id) => (isSafe[id - 1] === true ? [] : [{ message: 'No majority.', isPermanent: isInSync.every(Boolean) }]),
          syncProblem: ({ id }, count) =>
            Promise.resolve(isInSync[id - 1] === true && count <= Math.max(1, this.node(id).brokers.length) ? null : 'it is fenced'),
        })
      },
      drain: (id) => this.change(`drain ${id}`, () => setDrained(id, true)),
      undrain: (id) => this.change(`undrain ${id}`, () => setDrained(id, false)),
      readAcls: () => Promise.resolve(this.acls),
      grantAdmin: (group) => this.change('acls', () => this.acls.push(...adminGroup(group).acls)).then(() => null),
      readDefaults: () =>
        Promise.resolve(this.returnsDefaults ? { values: new Map(this.defaults), changeableKeys, overrides: this.overrides } : null),
      forecastRoll: (minIsr) =>
        Promise.resolve({
          stopObstacles: () => (minIsr < this.machines.length ? [] : [{ message: 'No spare replica.', isPermanent: true }]),
        }),
      writeDefaults: (changes) => this.change('defaults', () => applyChanges(this.defaults, changes)),
      validateDefaults: (changes) => Promise.resolve(changes.some((it) => it.after === '666') ? 'The controller refuses 666' : null),
      previewDefaults: (changes) => {
        const minIsr = Number(changes.find((it) => it.name === 'min.insync.replicas')?.after ?? 0)
        const stop = { kind: 'stops-writes', resource: { type: 'broker', name: '' }, message: 'Writes (orders-0) would fail.' } as const
        if (!this.returnsPreview) return Promise.resolve([{ ...stop, kind: 'unknown', message: 'Cannot check the writes.' }])
        return Promise.resolve(this.machines.filter((it) => this.isUp(it)).length < minIsr ? [stop] : [])
      },
      checkRelease: () => Promise.resolve(this.releaseObstacles),
      readReleases: () => {
        const up = this.machines.filter((it) => this.returnsReleases && this.isUp(it))
        const reports = up.map((it) => [this.machines.indexOf(it) + 1, isOld(it.started?.release) ? 'old' : 'supported'] as const)
        return Promise.resolve(new Map([...reports, ...this.otherNodes]))
      },
      countLoss: (id, changes, layer) => {
        const brokers = id === null ? this.machines : [this.node(id)]
        const isShorter = brokers.some((it) => this.retentionHours(it, changes, layer) < this.retentionHours(it))
        return Promise.resolve(lossOf('It deletes', isShorter ? [{ topic: 'orders', partition: 0, records: this.records }] : []))
      },
    }
  }
}
