// The program that runs as root on a host, for the length of one ssh session. It is bundled into one script without packages.
// Steps are synchronous, so a session that ends cannot interrupt one. They run in a child process, while this one relays connections.
import { spawn, spawnSync } from 'node:child_process'
import { ftruncateSync, openSync, readFileSync, writeSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { messageOf } from '../../../../base/log-text.ts'
import { systemErrorText } from '../../../../node/system/file-errors.ts'
import { trustOptions } from '../../../../node/tls/trust-options.ts'
import {
  decode,
  encode,
  type RelayEvent,
  type Request,
  type Response,
  responseMarker,
  serverNameOf,
  silenceMsMax,
} from '../session-protocol.ts'
import { Installation } from './installation.ts'

/** The longest wait for another session's step, after which that session either exits or proves that its client lives. */
const lockWaitMsMax = 60_000
const markMs = 250
/** A session whose client is gone can still write a mark between its last step and its exit. */
const marksOfLiveSession = 3

/** This script, from the loader of ssh-host.ts. */
declare const programText: string

const childLoader = 'process.once("message", (text) => new Function("require", text)(require))'
/** The steps of a session without the lock. */
const readSteps: ReadonlySet<Request['step']> = new Set(['listeners', 'inspect', 'service', 'check', 'logTail', 'fetchRelease'])

const sockets = new Map<number, Socket>()
let installation: Installation | null = null
let hasLock = false

/**
 * Locks a file that only root can open. flock(1) locks the inherited descriptor, so the lock ends with this process.
 * Between steps, the holder keeps writing its name and the time there. Returns the holder, if it is another one.
 */
function lock(root: string, holder: string): string | null {
  const path = join(root, 'run/odradek-apply.lock')
  const fd = openSync(path, 'a', 0o600)
  const deadline = performance.now() + lockWaitMsMax
  const marks = new Set<string>()
  while (!tryLock(fd)) {
    const mark = readFileSync(path, 'utf8')
    if (mark !== '') marks.add(mark)
    if (marks.size > marksOfLiveSession || performance.now() > deadline) return mark.split('\n')[0] || 'in a long step'
  }
  setInterval(() => {
    ftruncateSync(fd)
    writeSync(fd, `${holder}\n${performance.now()}\n`)
  }, markMs)
  return null
}

function tryLock(fd: number): boolean {
  const { status, stderr, error } = spawnSync('flock', ['-w', String(markMs / 1000), '0'], {
    stdio: [fd, 'ignore', 'pipe'],
    encoding: 'utf8',
  })
  if (status === 0 || (status === 1 && stderr === '')) return status === 0
  throw new Error(`Cannot lock this host with flock of util-linux: ${error?.message ?? stderr.trim()}`)
}

function handle({ step, values }: Request): Response {
  if (step === 'lock') {
    const [root, holder] = values
    const other = holder === null ? null : lock(root, holder)
    if (other !== null) return { error: { kind: 'locked', message: `Another run has locked this host (${other}). Wait until it ends.` } }
    installation = new Installation(root, holder !== null)
    hasLock = holder !== null
    return {}
  }
  if (installation === null || !(hasLock || readSteps.has(step))) throw new Error('The session does not hold the lock.')
  return { value: Reflect.apply(installation[step], installation, values) }
}

function send(message: Response | RelayEvent): void {
  const line = `${responseMarker}${encode(message)}\n`
  if (process.send === undefined) process.stdout.write(line)
  else process.send(line)
}

function relay(message: RelayEvent): void {
  const { connection } = message
  if (message.event === 'data') return void sockets.get(connection)?.write(message.bytes)
  if (message.event !== 'dial') return void sockets.get(connection)?.destroy()
  const { host, port, certifiedHost } = message.target
  const fail = (error: NodeJS.ErrnoException): void => send({ connection, event: 'error', code: error.code, message: error.message })
  const read = (name: string): Buffer => readFileSync(join(message.root, 'etc/odradek', name))
  try {
    const key = certifiedHost === undefined ? undefined : read('node.pem')
    const tls = key && {
      secureContext: createSecureContext({ key, cert: key, ...trustOptions(read('ca.pem')) }),
      ...serverNameOf(certifiedHost ?? host),
    }
    const tcp = connect({ host, port, noDelay: true }).on('error', fail)
    sockets.set(
      connection,
      tcp.on('close', () => sockets.delete(connection)),
    )
    tcp.on('connect', () => {
      send({ connection, event: 'connect' })
      const socket: Socket = tls === undefined ? tcp : connectTls({ socket: tcp, ...tls }).on('error', fail)
      sockets.set(connection, socket)
      for (const event of ['secureConnect', 'close'] as const) socket.on(event, () => send({ connection, event }))
      socket.on('data', (bytes: Buffer) => send({ connection, event: 'data', bytes }))
    })
  } catch (error) {
    fail(new Error(messageOf(error)))
  }
}

const exit = (): never => process.exit()

function serve(): void {
  // The secure_path of sudo can lack Node's directory, and the service user must be able to read a release.
  process.env['PATH'] += `:${dirname(process.execPath)}:/usr/local/bin`
  process.umask(0o022)
  const steps = spawn(process.execPath, ['-e', childLoader], { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] })
  steps.on('message', (line: string) => process.stdout.write(line)).on('exit', exit)
  steps.send(programText)
  // The session outlasts the lock, so that the next one finds the host free.
  const end = (): void => {
    if (steps.connected) steps.disconnect()
  }
  const silence = setTimeout(end, silenceMsMax)
  process.stdout.on('error', end)
  process.stdin.on('data', () => silence.refresh())
  createInterface({ input: process.stdin })
    .on('close', end)
    .on('line', (line) => {
      if (line.startsWith('{"connection"')) relay(decode(line) as RelayEvent)
      else if (line !== '' && steps.connected) steps.send(line)
    })
  send({})
}

function runStep(line: string): void {
  const request = decode(line) as Request
  try {
    send(handle(request))
  } catch (error) {
    send({ error: { kind: 'failed', message: systemErrorText(error) ?? messageOf(error) } })
  }
}

if (process.send === undefined) serve()
else process.on('message', runStep).on('disconnect', exit).on('error', exit).on('SIGHUP', exit).on('SIGTERM', exit)
