// Operating system facilities for faults: failing system calls, small disks, clock jumps and resource limits.
import { spawnSync } from 'node:child_process'
import {
  closeSync,
  existsSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statfsSync,
  writeFileSync,
  writeSync,
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { onPath } from '../../rig/peers.mjs'
import { spawnBound } from '../../rig/processes.mjs'

/** @typedef {{ pid: number, id: number, environment: Record<string, string> }} NodeLike */

const isRoot = () => process.getuid?.() === 0

// ── System calls

/** The system calls that a node uses for disk writes but not for sockets. */
export const diskWrites = 'pwrite64,pwritev,pwritev2,fdatasync,fsync'
const straceAttachesMs = 5000

export const needsStrace = () => (onPath('strace') === undefined ? 'needs strace' : undefined)

/**
 * Uses strace to fail or delay system calls of a running process, until the returned function is called.
 * @param {number} pid
 * @param {string} calls
 * @param {string} what in the syntax of strace's inject=: `error=EIO`, `delay_enter=300000` (µs)
 * @returns {Promise<() => Promise<void>>}
 */
export async function injectInto(pid, calls, what) {
  const argv = ['strace', '-f', '-q', '-o', '/dev/null', '-p', String(pid), '-e', `trace=${calls}`, '-e', `inject=${calls}:${what}`]
  const child = spawnBound(argv, { stdio: ['ignore', 'ignore', 'pipe'] })
  let stderr = ''
  child.stderr?.on('data', (chunk) => (stderr += String(chunk)))
  const exited = new Promise((resolve) => child.once('close', resolve))
  const deadline = performance.now() + straceAttachesMs
  while (!isTraced(pid)) {
    if (child.exitCode !== null || performance.now() > deadline) throw new Error(`strace failed to attach to process ${pid}: ${stderr}`)
    await sleep(5)
  }
  return async () => {
    child.kill('SIGTERM')
    await exited
  }
}

/** strace attaches to the threads one by one. @param {number} pid */
function isTraced(pid) {
  return readdirSync(`/proc/${pid}/task`).every((thread) => {
    try {
      return !/TracerPid:\s+0\n/.test(readFileSync(`/proc/${pid}/task/${thread}/status`, 'utf8'))
    } catch {
      // The thread has ended.
      return true
    }
  })
}

// ── Small disks

export const needsMounts = () => (isRoot() && onPath('mount') !== undefined ? undefined : 'needs permission to mount')

/** A tmpfs for each node's logs. A filler file takes up the free space, and deleting it frees the space again. */
export class SmallDisks {
  /** @param {number} bytes the size of each disk */
  constructor(bytes) {
    this.bytes = bytes
    /** @type {Map<number, string>} */
    this.paths = new Map()
  }

  /** @param {number} id @param {string} directory @returns {string} the node's log directory */
  mount(id, directory) {
    const path = join(directory, `disk-${id}`)
    mkdirSync(path, { recursive: true })
    const { status, stderr } = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${this.bytes}`, 'odradek-chaos', path], { encoding: 'utf8' })
    if (status !== 0) throw new Error(`mount: ${stderr}`)
    this.paths.set(id, path)
    return join(path, 'data')
  }

  fillerOf(id) {
    return join(this.paths.get(id) ?? '', 'filler')
  }

  /** @param {number} id @param {number} leftBytes */
  fill(id, leftBytes = 0) {
    const { bavail, bsize } = statfsSync(this.paths.get(id) ?? '')
    const file = openSync(this.fillerOf(id), 'a')
    const page = Buffer.alloc(65_536, 1)
    try {
      for (let remaining = bavail * bsize - leftBytes; remaining > 0; remaining -= page.length)
        writeSync(file, page, 0, Math.min(remaining, page.length))
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'ENOSPC')) throw error
    } finally {
      closeSync(file)
    }
  }

  /** @param {number} id */
  empty(id) {
    rmSync(this.fillerOf(id), { force: true })
  }

  unmount() {
    for (const path of this.paths.values()) spawnSync('umount', ['-l', path])
    this.paths.clear()
  }
}

// ── Clocks

const fakeTimeLibraries = ['x86_64-linux-gnu', 'aarch64-linux-gnu', '.'].map((name) => join('/usr/lib', name, 'faketime/libfaketime.so.1'))
const fakeTimeLibrary = () => fakeTimeLibraries.find((path) => existsSync(path))

export const needsFakeTime = () => (fakeTimeLibrary() === undefined ? 'needs libfaketime (Debian: faketime)' : undefined)

/** A separate wall clock for each node, which can jump while the node runs. The monotonic clock is unaffected. */
export class Clocks {
  /** @param {string} directory */
  constructor(directory) {
    this.directory = directory
  }

  /** @param {number} id */
  fileOf(id) {
    return join(this.directory, `clock-${id}`)
  }

  /** Must be called before the node starts. @param {NodeLike} node */
  attach(node) {
    this.set(node.id, 0)
    Object.assign(node.environment, {
      LD_PRELOAD: fakeTimeLibrary() ?? '',
      FAKETIME_TIMESTAMP_FILE: this.fileOf(node.id),
      FAKETIME_NO_CACHE: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_DONT_RESET: '1',
    })
  }

  /** @param {number} id @param {number} seconds the offset from the real time */
  set(id, seconds) {
    const text = `${seconds < 0 ? '-' : '+'}${Math.abs(seconds)}s\n`
    const file = openSync(this.fileOf(id), 'a')
    ftruncateSync(file)
    writeSync(file, text)
    closeSync(file)
  }
}

// ── Cgroups and resource limits

const cpuRoot = '/sys/fs/cgroup/cpu'
const freezerRoot = '/sys/fs/cgroup/freezer'
const cpuPeriodMicros = 100_000

export const needsCpuGroup = () =>
  isRoot() && existsSync(join(cpuRoot, 'cpu.cfs_quota_us')) ? undefined : 'needs root and the cpu controller of cgroups v1'
export const needsFreezer = () =>
  isRoot() && existsSync(join(freezerRoot, 'tasks')) ? undefined : 'needs root and the freezer of cgroups v1'

/**
 * Moves a process into a new cgroup; `leave` moves it back.
 * @param {string} base
 * @param {number} pid
 * @param {(group: string) => void} configure
 */
function moveToCgroup(base, pid, configure) {
  const group = join(base, `odradek-chaos-${process.pid}-${pid}`)
  mkdirSync(group, { recursive: true })
  configure(group)
  writeFileSync(join(group, 'cgroup.procs'), String(pid))
  return {
    group,
    leave: async () => {
      if (existsSync(`/proc/${pid}`)) writeFileSync(join(base, 'cgroup.procs'), String(pid))
      for (let tries = 0; tries < 50; tries += 1) {
        try {
          return rmdirSync(group)
        } catch {
          await sleep(20)
        }
      }
    },
  }
}

/** @param {number} pid @param {number} share of one CPU */
export function starve(pid, share) {
  return moveToCgroup(cpuRoot, pid, (group) => {
    writeFileSync(join(group, 'cpu.cfs_period_us'), String(cpuPeriodMicros))
    writeFileSync(join(group, 'cpu.cfs_quota_us'), String(Math.round(cpuPeriodMicros * share)))
  }).leave
}

/** @param {number} pid @returns {() => Promise<void>} */
export function freeze(pid) {
  const { group, leave } = moveToCgroup(freezerRoot, pid, () => {})
  writeFileSync(join(group, 'freezer.state'), 'FROZEN')
  return async () => {
    writeFileSync(join(group, 'freezer.state'), 'THAWED')
    await leave()
  }
}

/** @param {number} pid */
export function openFilesOf(pid) {
  return Number(spawnSync('sh', ['-c', `ls /proc/${pid}/fd | wc -l`], { encoding: 'utf8' }).stdout)
}

/** Changes only the soft limit. @param {number} pid @param {number} count @returns {() => void} restores the limit */
export function limitOpenFiles(pid, count) {
  const [, before = ''] = /Max open files\s+(\d+|unlimited)/.exec(readFileSync(`/proc/${pid}/limits`, 'utf8')) ?? []
  const set = (/** @type {string | number} */ soft) => {
    const { status, stderr } = spawnSync('prlimit', ['--pid', String(pid), `--nofile=${soft}:`], { encoding: 'utf8' })
    if (status !== 0) throw new Error(`prlimit: ${stderr}`)
  }
  set(count)
  return () => set(before)
}

export const needsPrlimit = () => (onPath('prlimit') === undefined ? 'needs prlimit (util-linux)' : undefined)
