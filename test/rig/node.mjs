// Formats, starts, signals and waits for one process of the cluster under test, Odradek or Kafka.
import { execFileSync } from 'node:child_process'
import { appendFileSync, closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve as resolvePath } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { dist } from './build.mjs'
import { classArchiveFlags, isTestRun, jarsDirectory, kafka39ClassPath, kafka43Jars, log4j, shortLivedJvm } from './peers.mjs'
import { escapePath, spawnBound, until } from './processes.mjs'
import { releasedMain, releases } from './released.mjs'
import { connect } from './wire.mjs'

export const clusterId = 'b2RyYWRlazEyMzQ1Njc4OQ'
const startTimeoutMs = 60_000
const stopTimeoutMs = 20_000
/** The interval between probes of a starting node. Measurements need a finer resolution than tests. */
export const startPollMs = isTestRun ? 40 : 10

/** After SIGKILL, a Kafka broker cannot register until its previous session has expired. These properties shorten that wait from 9 s. */
export const shortBrokerSession = { 'broker.session.timeout.ms': 3000, 'broker.heartbeat.interval.ms': 250 }

/** The command lines of each kind of node. */
export const programs = {
  // The bundled build, as installed, if the bundler has run.
  odradek: odradek(() => mainOf(dist)),
  // The unbundled build, so that profiles and stack traces name the source files.
  modules: odradek(() => join(dist, 'cli', 'main.js')),
  ...Object.fromEntries(Object.entries(releases).map(([version, commit]) => [version, odradek(() => releasedMain(commit))])),
  kafka: kafka(() => join(jarsDirectory(), '*')),
  kafka39: kafka(kafka39ClassPath, 'log4j2-server.properties', 'log4j2-server.properties'),
  kafka43: kafka(() => join(kafka43Jars(), '*')),
}

/** @param {string} directory the dist directory of a build */
const mainOf = (directory) =>
  ['app/odradek.cjs', 'app/main.js'].map((it) => join(directory, it)).find((it) => existsSync(it)) ?? join(directory, 'cli', 'main.js')

/** Adds the build in a dist directory to `programs`, and returns its kind. @param {string} directory */
export function addBuild(directory) {
  programs[directory] = odradek(() => mainOf(resolvePath(directory)))
  return /** @type {keyof typeof programs} */ (directory)
}

/** @param {() => string} classPath */
function kafka(classPath, serverLogging = 'log4j2-server.yaml', toolLogging = 'log4j2.yaml') {
  return {
    server: (file) => [...java(process.env.KAFKA_SERVER_HEAP ?? '1g', serverLogging, classPath()), 'kafka.Kafka', file],
    format: (file, id = clusterId) => [
      ...java('128m', toolLogging, classPath()),
      'kafka.tools.StorageTool',
      'format',
      '-t',
      id,
      '-c',
      file,
    ],
  }
}

/** @param {() => string} main */
function odradek(main) {
  return {
    /** @param {string} file */
    server: (file) => [process.execPath, main(), 'server', file],
    /** @param {string} file */
    format: (file, id = clusterId) => [process.execPath, main(), 'storage', 'format', '-t', id, '-c', file],
  }
}

/**
 * Measurements run Kafka with the collector of its own scripts. In a test Kafka lives for seconds, and the optimizing JIT compiler would
 * cost a third of that time for no gain. A small young generation and huge pages avoid most of its page faults.
 */
const javaTuning = isTestRun
  ? [...shortLivedJvm, '-Xmn48m', ...(process.platform === 'linux' ? ['-XX:+UseTransparentHugePages'] : [])]
  : ['-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20']

function java(heap, logging, classPath) {
  // With an archive of other jars, the JVM would not use the JDK's own archive either.
  const archive = classPath.startsWith(jarsDirectory()) ? classArchiveFlags : []
  return ['java', `-Xmx${heap}`, `-Xms${heap}`, ...javaTuning, ...archive, `-Dlog4j2.configurationFile=${log4j(logging)}`, '-cp', classPath]
}

/** Formats new nodes. Those of this build share one process, whose output goes to the first log. @param {Node[]} nodes @param {string[]} flags */
export async function formatAll(nodes, flags) {
  const main = join(dist, 'app', 'main.js')
  const sharing = nodes.filter((node) => node.kind === 'odradek' && existsSync(main))
  const commands = sharing.map((node) => [...programs.odradek.format(node.file, node.clusterId).slice(2), ...flags])
  const script = fileURLToPath(new URL('run-commands.mjs', import.meta.url))
  // A test may read a node's log before it starts the node.
  for (const node of sharing) appendFileSync(node.logFile, '')
  await Promise.all([
    sharing[0]?.formatWith([process.execPath, script, main, JSON.stringify(commands)]),
    ...nodes.filter((node) => !sharing.includes(node)).map((node) => node.format(...flags)),
  ])
}

/** One process of the cluster. */
export class Node {
  /** @param {{ kind: keyof typeof programs, id: number, port: number, controllerPort: number, dataDir: string, properties: Record<string, string | number> }} options */
  constructor({ kind, id, port, controllerPort, dataDir, properties }) {
    this.kind = kind
    this.id = id
    /** The id that `format` writes. */
    this.clusterId = clusterId
    this.port = port
    this.controllerPort = controllerPort
    /** Valid if `odradek.http.listener` is set. */
    this.httpUrl = `http://${properties['odradek.http.listener']}`
    this.dataDir = dataDir
    this.file = join(dataDir, `server-${id}.properties`)
    this.logFile = join(dataDir, `server-${id}.log`)
    /** @type {import('node:child_process').ChildProcess | undefined} */
    this.child = undefined
    this.down = Promise.resolve()
    /** @type {{ code: number | null, signal: string | null } | undefined} how the process last exited */
    this.ended = undefined
    /** @type {Record<string, string>} extra environment variables for later starts */
    this.environment = {}
    /** @type {readonly string[]} extra Node.js or Java flags for later starts, such as --cpu-prof */
    this.flags = []
    /** @type {readonly string[]} a wrapper command for later starts; it must exec its arguments */
    this.startedBy = []
    const lines = Object.entries(properties).map(([key, value]) => `${key}=${escapePath(String(value))}`)
    writeFileSync(this.file, `${lines.join('\n')}\n`)
  }

  get pid() {
    return this.child?.pid ?? 0
  }

  get isUp() {
    return this.child !== undefined && this.child.exitCode === null && this.child.signalCode === null
  }

  /** Runs a program and appends its output to the node's log file. @param {string[]} argv */
  run(argv) {
    const log = openSync(this.logFile, 'a')
    const child = spawnBound([...this.startedBy, ...argv], {
      stdio: ['ignore', log, log],
      cwd: this.dataDir,
      // Loading extra CA certificates adds 0.15 s to each start, and nodes do not use them.
      env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined, ...this.environment },
    })
    closeSync(log)
    /** @type {Promise<void>} */
    const gone = new Promise((resolve) => {
      child.once('error', () => resolve())
      child.once('exit', (code, signal) => {
        this.ended = { code, signal }
        resolve()
      })
    })
    return { child, gone }
  }

  /** @param {...string} flags */
  async format(...flags) {
    await this.formatWith([...programs[this.kind].format(this.file, this.clusterId), ...flags])
  }

  /** @param {string[]} argv */
  async formatWith(argv) {
    const { child, gone } = this.run(argv)
    await gone
    if (child.exitCode !== 0) throw new Error(`storage format of node ${this.id} failed:\n${this.logTail()}`)
  }

  /** Spawns the process without waiting for it. */
  spawn() {
    const [program = '', ...args] = programs[this.kind].server(this.file)
    const { child, gone } = this.run([program, ...this.flags, ...args])
    this.child = child
    this.down = gone
  }

  /** Changes the program of a stopped node. Kafka cannot read the journal of a killed node, so this replays it, as the manual says. */
  become(kind) {
    if (kind === 'kafka' && this.kind === 'odradek')
      execFileSync(process.execPath, [join(dist, 'app', 'main.js'), 'storage', 'replay-journal', '--config', this.file])
    this.kind = kind
  }

  /** @param {NodeJS.Signals} [signal] */
  kill(signal = 'SIGKILL') {
    if (this.isUp) process.kill(this.pid, signal)
  }

  /** Waits for the process to exit. */
  async waitDown(timeoutMs = stopTimeoutMs) {
    const timeout = new AbortController()
    try {
      await Promise.race([
        this.down,
        sleep(timeoutMs, undefined, { signal: timeout.signal }).then(() => {
          throw new Error(`node ${this.id} is still running after ${timeoutMs} ms`)
        }),
      ])
    } finally {
      timeout.abort()
    }
  }

  /** Starts the process again on the same data, and waits until it listens. */
  async restart() {
    if (this.isUp) throw new Error(`node ${this.id} is still running`)
    this.spawn()
    await this.waitListening()
  }

  async waitListening() {
    await until(
      `node ${this.id} listens on port ${this.port}`,
      async () => {
        if (!this.isUp) return true
        const wire = await connect(this.port)
        wire.close()
        return true
      },
      { timeoutMs: startTimeoutMs, everyMs: startPollMs },
    )
    if (!this.isUp) throw new Error(`node ${this.id} exited during startup:\n${this.logTail()}`)
  }

  /** The log lines, in text or JSON format, that report a contained bug, each with the start of its stack. */
  async containedErrors() {
    // ODRADEK_DIST may name the build of an older release, which lacks the module.
    const module = join(dist, 'base', 'containment.js')
    if (this.kind.startsWith('kafka') || !existsSync(this.logFile) || !existsSync(module)) return []
    const { containedErrorEvents } = await import(pathToFileURL(module).href)
    const marks = [...containedErrorEvents].flatMap((event) => [` (${event})`, `"event":"${event}"`])
    // A text entry spans several lines when it has a stack.
    const entries = readFileSync(this.logFile, 'utf8').split(/^(?=[[{])/m)
    return entries.filter((entry) => marks.some((mark) => entry.includes(mark))).map((entry) => `node ${this.id}: ${entry.slice(0, 2000)}`)
  }

  logTail(bytes = 3000) {
    return existsSync(this.logFile) ? readFileSync(this.logFile, 'utf8').slice(-bytes) : '(no log)'
  }

  /** Resident memory in MiB (Linux). */
  rssMiB() {
    const line = /VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${this.pid}/status`, 'utf8'))
    return Number(line?.[1] ?? NaN) / 1024
  }
}
