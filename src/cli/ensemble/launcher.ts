import { type ChildProcess, spawn } from 'node:child_process'
import { openSync, closeSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeDirectories } from '../../node/system/files.ts'
import { closeDirectory } from '../../node/system/private-directory.ts'
import { assert } from '../../base/assert.ts'
import type { Millis } from '../../base/units.ts'
import { findLocalZooKeeper, onPath, type ZooKeeperInstall } from './install.ts'

export interface EnsembleMember {
  readonly clientPort: number
  readonly quorumPort: number
  readonly electionPort: number
}

export interface EnsembleOptions {
  /** Created if it is missing. Holds one subdirectory per server, with its data and its output. */
  readonly directory: string
  readonly members: readonly EnsembleMember[]
  /** ZooKeeper's `tickTime`; default 500. Session timeouts are limited to between 2 and 20 ticks. */
  readonly tickMs?: Millis
  /** Additional lines for each server's `zoo.cfg`. */
  readonly settings?: readonly string[]
  /** Java system properties, for settings that `zoo.cfg` cannot hold, such as `jute.maxbuffer`. */
  readonly systemProperties?: Readonly<Record<string, string>>
  /** By default, the installation is searched for in the default locations. */
  readonly install?: ZooKeeperInstall
  /** Called when a server exits without having been killed. `at` is its zero-based index. */
  readonly onEnd?: (at: number) => void
}

/** The mode that a server reports. A single server is `standalone`. */
export type ServerMode = 'leader' | 'follower' | 'standalone'

/**
 * A ZooKeeper ensemble on the loopback interface, for development and tests: it survives the loss of a process, but not of the machine.
 * Each server is a child process that ends with this one. Outside Linux, that holds only if this process exits normally.
 */
export class ZooKeeperEnsemble {
  private readonly options: EnsembleOptions
  private readonly processes: (ChildProcess | null)[]
  private readonly killed = new Set<ChildProcess>()

  constructor(options: EnsembleOptions) {
    this.options = options
    this.processes = options.members.map(() => null)
  }

  /** For `zookeeper.connect`. */
  get connect(): string {
    return this.options.members.map((it) => `127.0.0.1:${it.clientPort}`).join(',')
  }

  get size(): number {
    return this.processes.length
  }

  /** Starts all servers and resolves when each serves requests. Otherwise rejects with the path of the failed server's output. */
  async start(timeoutMs: Millis = 60_000): Promise<void> {
    this.processes.forEach((_, at) => this.launch(at))
    await this.serve(timeoutMs)
  }

  /** Waits until all running servers serve requests. */
  async serve(timeoutMs: Millis = 60_000): Promise<void> {
    const deadline = performance.now() + timeoutMs
    for (const [at, launched] of this.processes.entries()) {
      while (launched !== null && (await this.mode(at)) === null) {
        const isLate = performance.now() > deadline
        if (isLate || this.processes[at] !== launched)
          throw new Error(`ZooKeeper server ${at + 1} ${isLate ? 'is not serving' : 'has exited'}; see ${this.serverDirectory(at)}/out.log`)
        await sleep(50)
      }
    }
  }

  /** Starts one server, unless it is running. Throws if ZooKeeper is not installed. */
  launch(at: number): void {
    if (this.processes[at] !== null) return
    const directory = this.serverDirectory(at)
    this.prepare(at, directory)
    const out = openSync(join(directory, 'out.log'), 'a')
    // In its own process group, the server does not receive the terminal's Ctrl-C. Its owner stops it after the nodes.
    const child = spawn(...this.command(directory), { stdio: ['ignore', out, out], detached: true })
    closeSync(out)
    const onExit = (): void => void child.kill('SIGKILL')
    process.on('exit', onExit)
    child.once('error', () => this.forget(at, child))
    child.once('exit', () => {
      process.off('exit', onExit)
      this.forget(at, child)
      if (!this.killed.delete(child)) this.options.onEnd?.(at)
    })
    this.processes[at] = child
  }

  /** Sends SIGKILL, and resolves when the server has exited. */
  kill(at: number): Promise<void> {
    const child = this.processes[at]
    if (child === null || child === undefined) return Promise.resolve()
    this.killed.add(child)
    return new Promise((resolve) => {
      child.once('exit', () => resolve())
      child.kill('SIGKILL')
    })
  }

  /** Sends SIGSTOP; `resume` sends SIGCONT. */
  pause(at: number): void {
    this.processes[at]?.kill('SIGSTOP')
  }

  resume(at: number): void {
    this.processes[at]?.kill('SIGCONT')
  }

  async stop(): Promise<void> {
    await Promise.all(this.processes.map((_, at) => this.kill(at)))
  }

  /** Null if the server is not serving requests. */
  async mode(at: number): Promise<ServerMode | null> {
    const member = this.options.members[at]
    assert(member !== undefined, `the ensemble has no server ${at}`)
    const mode = /^Mode: (leader|follower|standalone)$/m.exec(await sendFourLetterCommand(member.clientPort, 'srvr'))?.[1]
    return mode === 'leader' || mode === 'follower' || mode === 'standalone' ? mode : null
  }

  /** The index of the leader or the standalone server; -1 if there is none. */
  async leader(): Promise<number> {
    const modes = await Promise.all(this.processes.map((process, at) => (process === null ? Promise.resolve(null) : this.mode(at))))
    return modes.findIndex((mode) => mode === 'leader' || mode === 'standalone')
  }

  private forget(at: number, child: ChildProcess): void {
    if (this.processes[at] === child) this.processes[at] = null
  }

  private serverDirectory(at: number): string {
    return join(this.options.directory, `server-${at + 1}`)
  }

  private prepare(at: number, directory: string): void {
    makeDirectories(join(directory, 'data'))
    // The znodes hold the users' SCRAM keys.
    closeDirectory(directory)
    writeFileSync(join(directory, 'data', 'myid'), `${at + 1}\n`)
    writeFileSync(join(directory, 'zoo.cfg'), this.configOf(at, directory))
    writeFileSync(join(directory, 'log4j.properties'), log4j)
    writeFileSync(join(directory, 'logback.xml'), logback)
  }

  private configOf(at: number, directory: string): string {
    const { members, tickMs = 500, settings = [] } = this.options
    return [
      `tickTime=${tickMs}`,
      'initLimit=20',
      'syncLimit=4',
      `dataDir=${join(directory, 'data').replaceAll('\\', '\\\\')}`,
      `clientPort=${members[at]?.clientPort}`,
      'clientPortAddress=127.0.0.1',
      'maxClientCnxns=0',
      'admin.enableServer=false',
      'autopurge.snapRetainCount=3',
      'autopurge.purgeInterval=1',
      '4lw.commands.whitelist=srvr,mntr,stat,cons,dump,ruok',
      ...(members.length === 1 ? [] : members.map((it, of) => `server.${of + 1}=127.0.0.1:${it.quorumPort}:${it.electionPort}`)),
      ...settings,
      '',
    ].join('\n')
  }

  private command(directory: string): [string, string[]] {
    const { classPath } = this.install()
    const jvm = ['-Xmx128m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData']
    const args = [
      ...jvm,
      ...Object.entries(this.options.systemProperties ?? {}).map(([name, value]) => `-D${name}=${value}`),
      '-cp',
      `${directory}${delimiter}${classPath}`,
      'org.apache.zookeeper.server.quorum.QuorumPeerMain',
      join(directory, 'zoo.cfg'),
    ]
    // setpriv kills the server even if this process dies of SIGKILL.
    const binds = process.platform === 'linux' && onPath('setpriv') !== undefined
    return binds ? ['setpriv', ['--pdeathsig', 'KILL', '--', 'java', ...args]] : ['java', args]
  }

  private install(): ZooKeeperInstall {
    const found = this.options.install ?? findLocalZooKeeper()
    if ('problem' in found) throw new Error(found.problem)
    return found
  }
}

/** Some packages of ZooKeeper up to 3.8 log through log4j, and later ones through logback. */
const log4j = [
  'log4j.rootLogger=WARN, OUT',
  'log4j.appender.OUT=org.apache.log4j.ConsoleAppender',
  'log4j.appender.OUT.layout=org.apache.log4j.PatternLayout',
  'log4j.appender.OUT.layout.ConversionPattern=%d{ISO8601} %p %c{1} %m%n',
  '',
].join('\n')

const logback = [
  '<configuration>',
  '<appender name="OUT" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%d{ISO8601} %p %c{1} %m%n</pattern></encoder></appender>',
  '<root level="WARN"><appender-ref ref="OUT"/></root>',
  '</configuration>',
  '',
].join('\n')

/** Sends one of ZooKeeper's four-letter commands. Resolves with '' if the server does not respond. */
function sendFourLetterCommand(port: number, command: string): Promise<string> {
  return new Promise((resolve) => {
    let text = ''
    const socket = connect({ host: '127.0.0.1', port, timeout: 1_000 }, () => void socket.write(command))
    socket.on('data', (bytes) => (text += bytes.toString()))
    socket.on('timeout', () => socket.destroy())
    socket.on('error', () => {})
    socket.on('close', () => resolve(text))
  })
}
