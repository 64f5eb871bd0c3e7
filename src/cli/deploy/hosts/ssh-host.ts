// Reaches a host through the system's ssh. The remote command is always `sh`, which every login shell can run. The session's input is a
// constant script, the program of remote/, and then requests, so no name or value is ever shell code.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { createInterface } from 'node:readline'
import { Duplex } from 'node:stream'
import { nodeUpgradeOrder } from '../../../admin/old-releases.ts'
import { nodeVersionProblem } from '../../../base/node-version.ts'
import { NetworkError } from '../../../base/ports.ts'
import { shellQuoted } from '../../../base/shell-quoted.ts'
import { type Archive, type Change, type Connect, type DialTarget, type Host, HostError } from './host.ts'
import { decode, encode, heartbeatMs, type RelayEvent, type Request, type Response, responseMarker, type Step } from './session-protocol.ts'

export interface SshOptions {
  readonly user?: string | undefined
  /** Values of `ssh -o`. They override the defaults. */
  readonly options?: readonly string[] | undefined
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** Fails the steps, so that an interrupted command does not wait for a slow one. Connections remain, for its cleanup. */
  readonly signal?: AbortSignal
  /** Takes no lock, and allows only the steps that change nothing. */
  readonly readOnly?: boolean | undefined
  /** The directory that holds the host's etc/, opt/ and run/. */
  readonly root?: string
}

const loginMsMax = 120_000
const stepMsMax = 300_000
/** For steps that transfer a release or stop the node. It exceeds the unit's TimeoutStopSec. */
const longStepMsMax = 1_200_000
const closeMsMax = 5_000
/** The sshd of a jump host drops connections while ten others are logging in (MaxStartups). */
const parallelLoginsMax = 8
const stderrCharsMax = 4_096
const stderrLinesShown = 3

const defaultOptions = [
  // Hosts are contacted together, so their prompts would mix.
  'BatchMode=yes',
  'ConnectTimeout=20',
  'ServerAliveInterval=10',
  'ServerAliveCountMax=6',
  'ClearAllForwardings=yes',
  'RemoteCommand=none',
]

/** Runs on any Node, and responds with its version and path. */
const loader = `
const lines = require("readline").createInterface({ input: process.stdin })
lines.once("line", (line) => {
  lines.close()
  const text = Buffer.from(line, "base64").toString()
  setImmediate(new Function("require", "programText", text), require, text)
})
console.log("${responseMarker}" + JSON.stringify({ value: [process.version, process.execPath] }))`

/** The shell reads ahead, so nothing may follow until the loader responds. The service's Node is preferred to the user's. */
const loginScript = `{
node=$(PATH=/usr/local/bin:/usr/bin:$PATH; command -v node) || { echo 'Node is missing. Install it in /usr/local/bin or /usr/bin.' >&2; exit 1; }
cd /
[ "$(id -u)" = 0 ] || set -- sudo -n
exec "$@" "$node" -e '${loader}'
}`

const logins = new Set<Promise<unknown>>()

export function sshConnector(options: SshOptions): Connect {
  return async (name) => hostOf(name, await logIn(name, options))
}

/** A session without the lock. `config` has the node's listeners. */
export async function sshRelay(name: string, options: SshOptions): Promise<Host & { readonly config: string }> {
  const session = await logIn(name, { ...options, readOnly: true })
  try {
    return { ...hostOf(name, session), config: String(await session.request({ step: 'listeners', values: [] }, loginMsMax)) }
  } catch (error) {
    await session.close()
    throw error
  }
}

async function logIn(name: string, options: SshOptions): Promise<Session> {
  while (logins.size >= parallelLoginsMax) await Promise.race(logins).catch(() => {})
  options.signal?.throwIfAborted()
  const program = remoteProgram()
  const session = new Session(name, options)
  const login: Promise<unknown> = session.exchange('login', loginScript, loginMsMax).finally(() => logins.delete(login))
  logins.add(login)
  try {
    const [version, path] = (await login) as [string, string]
    const problem = nodeVersionProblem(version)
    if (problem !== null) throw new HostError(name, 'unsupported', `${path}: ${problem} ${nodeUpgradeOrder}`)
    await session.exchange('login', program, loginMsMax)
    const holder = options.readOnly === true ? null : `process ${process.pid} on ${hostname()}`
    await session.request({ step: 'lock', values: [options.root ?? '/', holder] }, loginMsMax)
    return session
  } catch (error) {
    await session.close()
    throw error
  }
}

/** The bundle of remote/host-program.ts. */
function remoteProgram(): string {
  const directory = new URL('.', import.meta.url).pathname.endsWith('/app/') ? '.' : '../../../app'
  return readFileSync(new URL(`${directory}/host-program.cjs`, import.meta.url), 'base64')
}

function hostOf(name: string, session: Session): Host {
  const remote = <S extends Step>(step: S, limitMs = stepMsMax): Host[S] =>
    ((...values: unknown[]) => session.request({ step, values }, limitMs)) as Host[S]
  // An Archive is a Release too, but its bytes need not travel again.
  const withoutBytes = ({ release, ...rest }: Change): Change => ({
    release: release && { name: release.name, digest: release.digest },
    ...rest,
  })
  // A host reads the bytes only if it lacks the release, and the lock keeps other runs from deleting one.
  const withNeededBytes = async (archive: Archive): Promise<Archive> =>
    (await session.request({ step: 'hasRelease', values: [archive.digest] }, longStepMsMax)) === true
      ? { ...archive, bytes: Buffer.alloc(0) }
      : archive
  return {
    name,
    isOpen: () => session.isOpen,
    dial: (target) => session.dial(target),
    inspect: remote('inspect'),
    service: remote('service'),
    stage: async (archive) => remote('stage', longStepMsMax)(await withNeededBytes(archive)),
    check: (change) => remote('check')(withoutBytes(change)),
    install: async (folder, archive) => remote('install', longStepMsMax)(folder, archive && (await withNeededBytes(archive))),
    writeFiles: remote('writeFiles'),
    switchTo: (change) => remote('switchTo')(withoutBytes(change)),
    restart: remote('restart', longStepMsMax),
    stop: remote('stop', longStepMsMax),
    confirm: remote('confirm'),
    revert: remote('revert', longStepMsMax),
    inventory: remote('inventory'),
    erase: remote('erase', longStepMsMax),
    logTail: remote('logTail'),
    saveJournal: remote('saveJournal'),
    enable: remote('enable'),
    disable: remote('disable', longStepMsMax),
    fetchRelease: remote('fetchRelease', longStepMsMax),
    close: () => session.close(),
  }
}

/** The steps that still run after an interrupt, with a short time limit. */
const cleanupSteps: ReadonlySet<Request['step']> = new Set(['service', 'saveJournal'])
const interrupted = 'The command was interrupted.'

class Session {
  private readonly root: string
  private readonly host: string
  private readonly ssh: ChildProcessWithoutNullStreams
  private readonly closed: Promise<unknown>
  /** The host responds in the order of the requests. */
  private readonly waiting: ((response: Response) => void)[] = []
  private readonly connections = new Map<number, Duplex>()
  private connectionCount = 0
  private isInterrupted = false
  private failure: Response | null = null
  private heartbeat: NodeJS.Timeout | undefined
  private stderr = ''

  constructor(host: string, { user, options = [], env, signal, root = '/' }: SshOptions) {
    this.root = root
    this.host = host
    const words = [...[...options, ...defaultOptions].flatMap((it) => ['-o', it]), ...(user === undefined ? [] : ['-l', user])]
    // Ctrl-C must leave the session to the command. An ssh that may ask questions needs the terminal, though.
    const detached = process.platform !== 'win32' && !options.some((it) => /^BatchMode\W+no/i.test(it))
    this.ssh = spawn('ssh', ['-T', ...words, '--', host, 'sh'], { env: { ...process.env, ...env }, detached })
    this.closed = new Promise((resolve) => this.ssh.once('exit', resolve).once('close', resolve))
    if (signal !== undefined) {
      setMaxListeners(0, signal)
      signal.addEventListener('abort', () => this.onInterrupt(), { once: true })
    }
    this.ssh.stdin.on('error', () => {})
    this.ssh.stderr.setEncoding('utf8').on('data', (text: string) => (this.stderr = (this.stderr + text).slice(-stderrCharsMax)))
    createInterface({ input: this.ssh.stdout }).on('line', (line) => this.onLine(line))
    this.ssh.on('error', (error) => this.fail(`Cannot run ssh: ${error.message}. Install the OpenSSH client.`))
    this.ssh.on('close', () => this.fail(this.exitProblem()))
    // A ProxyCommand or a ControlMaster can keep the pipes open.
    this.ssh.on('exit', () => setTimeout(() => this.fail(this.exitProblem()), closeMsMax).unref())
  }

  get isOpen(): boolean {
    return this.failure === null
  }

  dial(target: DialTarget): Duplex {
    const connection = this.connectionCount++
    // The host recognises an event by its first key.
    const send = (event: RelayEvent): void => void this.ssh.stdin.write(`${encode(event)}\n`)
    const stream = new Duplex({
      allowHalfOpen: false,
      read: () => {},
      write: (bytes: Buffer, _encoding, done) => {
        send({ connection, event: 'data', bytes })
        done()
      },
    })
    stream.on('close', () => this.connections.delete(connection) && send({ connection, event: 'close' }))
    this.connections.set(connection, stream)
    if (this.isOpen) send({ connection, event: 'dial', root: this.root, target })
    else this.failConnections()
    return stream
  }

  request(request: Request, limitMs: number): Promise<unknown> {
    if (this.failure === null) this.heartbeat ??= setInterval(() => this.ssh.stdin.write('\n'), heartbeatMs).unref()
    if (this.isInterrupted && !cleanupSteps.has(request.step)) return Promise.reject(new HostError(this.host, 'unreachable', interrupted))
    return this.exchange(request.step, encode(request), this.isInterrupted ? closeMsMax : limitMs)
  }

  async exchange(step: string, text: string, limitMs: number): Promise<unknown> {
    const timer = setTimeout(() => this.fail(`The step "${step}" did not end within ${limitMs / 1000} s.`), limitMs)
    const { value, error } =
      this.failure ??
      (await new Promise<Response>((resolve) => {
        this.waiting.push(resolve)
        this.ssh.stdin.write(`${text}\n`)
      }))
    clearTimeout(timer)
    if (error !== undefined) throw new HostError(this.host, error.kind, error.message)
    return value
  }

  async close(): Promise<void> {
    const end = (): void => this.fail('The ssh session is closed.')
    const timer = setTimeout(end, closeMsMax)
    clearInterval(this.heartbeat)
    this.ssh.stdin.end()
    await this.closed
    clearTimeout(timer)
    end()
  }

  private onInterrupt(): void {
    if (this.heartbeat === undefined) return void this.close()
    this.isInterrupted = true
    for (const resolve of this.waiting) resolve({ error: { kind: 'unreachable', message: interrupted } })
  }

  private onRelayEvent(message: RelayEvent): void {
    const stream = this.connections.get(message.connection)
    if (stream === undefined || stream.destroyed) return
    if (message.event === 'data') stream.push(message.bytes)
    else if (message.event === 'close') stream.push(null)
    else if (message.event === 'error') stream.destroy(Object.assign(new Error(message.message), { code: message.code }))
    else stream.emit(message.event)
  }

  private failConnections(): void {
    for (const it of this.connections.values()) it.destroy(new NetworkError('EHOSTUNREACH', `the ssh session to ${this.host} has ended`))
  }

  private onLine(line: string): void {
    const at = line.indexOf(responseMarker)
    if (at === -1) return
    try {
      const response = decode(line.slice(at + responseMarker.length)) as Response | RelayEvent
      if ('connection' in response) return queueMicrotask(() => this.onRelayEvent(response))
      this.stderr = ''
      this.waiting.shift()?.(response)
    } catch {
      // The parser's message would quote the line, which can hold a key.
      this.fail('The ssh session delivered an incomplete response.')
    }
  }

  private fail(message: string): void {
    this.failure ??= { error: { kind: 'unreachable', message } }
    clearInterval(this.heartbeat)
    this.ssh.kill('SIGKILL')
    for (const stream of this.ssh.stdio) stream?.destroy()
    for (const resolve of this.waiting.splice(0)) resolve(this.failure)
    this.failConnections()
  }

  private exitProblem(): string {
    const lines = this.stderr.trim().split(/\s*\n\s*/)
    const remedies = [
      [/Host key verification failed/, `Run "ssh ${shellQuoted(this.host)}" once, and check the host's key.`],
      [/Permission denied \(/, 'Load your key with ssh-add, or pass --ssh-user or --ssh-option IdentityFile=FILE.'],
      [/\bsudo/, 'The user needs sudo without a password or a terminal. Allow that, or pass --ssh-user root.'],
    ] as const
    const remedy = remedies.find(([pattern]) => pattern.test(lines.at(-1) ?? ''))?.[1] ?? ''
    const output = lines
      .slice(-stderrLinesShown)
      .join(' ')
      .replaceAll(/\p{Cc}/gu, '')
      .replace(/\.$/, '')
    return `${output === '' ? 'The ssh session ended' : output}. ${remedy}`.trim()
  }
}
