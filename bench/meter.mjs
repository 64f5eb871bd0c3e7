// Reads the resource usage of a cluster's processes from Linux's /proc: CPU time, resident memory, and bytes through system calls and to
// disk.
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

/** USER_HZ, which is 100 on every architecture that Node supports. */
const ticksPerSecond = 100

/**
 * @typedef {{ cpuSeconds: number, rssMiB: number, read: number, written: number, toDisk: number }} Usage `read` and `written` are bytes
 *   through system calls, including sockets
 */

/** Parses /proc/PID/stat. Fields are counted from the end of the process name, which may contain spaces. @param {string} stat */
export function cpuSecondsOf(stat) {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [user = 0, system = 0, childUser = 0, childSystem = 0] = fields.slice(11, 15).map(Number)
  return { own: (user + system) / ticksPerSecond, children: (childUser + childSystem) / ticksPerSecond }
}

/** @param {string} text lines of the form `name: number` @param {string} name */
export function numberIn(text, name) {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(text)?.[1] ?? Number.NaN)
}

/** @param {number} pid @returns {Usage} */
export function usageOf(pid) {
  const of = (/** @type {string} */ name) => readFileSync(`/proc/${pid}/${name}`, 'utf8')
  const io = of('io')
  return {
    cpuSeconds: cpuSecondsOf(of('stat')).own,
    rssMiB: numberIn(of('status'), 'VmRSS') / 1024,
    read: numberIn(io, 'rchar'),
    written: numberIn(io, 'wchar'),
    toDisk: numberIn(io, 'write_bytes'),
  }
}

/**
 * @typedef {{ cpuSeconds: number, rssMiB: number, readBytes: number, writtenBytes: number, diskBytes: number }} UsageDelta one node's usage
 *   between two samples; `rssMiB` is from the second
 */

/** @param {Usage} before @param {Usage} after @returns {UsageDelta} */
function spent(before, after) {
  return {
    cpuSeconds: after.cpuSeconds - before.cpuSeconds,
    rssMiB: after.rssMiB,
    readBytes: after.read - before.read,
    writtenBytes: after.written - before.written,
    diskBytes: after.toDisk - before.toDisk,
  }
}

/** @param {number} pid @returns {Usage | undefined} undefined if the process has exited */
function maybeUsageOf(pid) {
  try {
    return usageOf(pid)
  } catch {
    return undefined
  }
}

/** Measures the resource usage of some processes between `begin` and `end`. These run in event handlers, so only `sum` throws. */
export class Meter {
  /** @param {readonly number[]} pids */
  constructor(pids) {
    this.pids = pids
    this.before = pids.map(maybeUsageOf)
    /** @type {UsageDelta[]} one entry per node */
    this.spent = []
  }

  begin() {
    this.before = this.pids.map(maybeUsageOf)
  }

  end() {
    this.spent = this.pids.flatMap((pid, index) => {
      const [before, after] = [this.before[index], maybeUsageOf(pid)]
      return before === undefined || after === undefined ? [] : [spent(before, after)]
    })
  }

  /** @param {keyof UsageDelta} what */
  sum(what) {
    if (this.spent.length < this.pids.length) throw new Error('a process exited during the measurement')
    return this.spent.reduce((sum, node) => sum + node[what], 0)
  }
}

/** The CPU seconds so far of HotSpot's JIT compiler threads; 0 for other programs. @param {readonly number[]} pids */
export function compilerSeconds(pids) {
  let seconds = 0
  for (const pid of pids) {
    for (const thread of readdirSync(`/proc/${pid}/task`)) {
      try {
        const stat = readFileSync(`/proc/${pid}/task/${thread}/stat`, 'utf8')
        if (/\(C[12] Compiler/.test(stat)) seconds += cpuSecondsOf(stat).own
      } catch {
        // The thread has exited
      }
    }
  }
  return seconds
}

const quietSampleSeconds = 0.4
/** Two idle clusters together use up to this. */
const quietCores = 0.4

/** Waits until the processes have finished compiling and deleting files, or the time is over. @param {readonly number[]} pids @param {number} secondsMax */
export async function waitUntilQuiet(pids, secondsMax) {
  const meter = new Meter(pids)
  for (let waited = 0; waited < secondsMax; waited += quietSampleSeconds) {
    meter.begin()
    await sleep(quietSampleSeconds * 1000)
    meter.end()
    if (meter.sum('cpuSeconds') <= quietCores * quietSampleSeconds) return
  }
}

/** The busy seconds of all CPUs since boot, including steal time. @param {string} stat the content of /proc/stat */
export function busySecondsOf(stat) {
  const [user = 0, nice = 0, system = 0, , , irq = 0, softIrq = 0, steal = 0] = (/^cpu +(.*)$/m.exec(stat)?.[1] ?? '')
    .split(' ')
    .map(Number)
  return (user + nice + system + irq + softIrq + steal) / ticksPerSecond
}

/**
 * Measures the CPU that unrelated processes use during a case: all CPU time, minus that of the nodes, of this process and of its exited
 * children.
 */
export class BackgroundCpu {
  /** @param {() => readonly number[]} pids of the running nodes */
  constructor(pids) {
    this.pids = pids
    this.began = this.sample()
  }

  sample() {
    const own = cpuSecondsOf(readFileSync('/proc/self/stat', 'utf8'))
    const nodes = this.pids().reduce((sum, pid) => sum + usageOf(pid).cpuSeconds, 0)
    return { at: performance.now(), busy: busySecondsOf(readFileSync('/proc/stat', 'utf8')), ours: own.own + own.children + nodes }
  }

  /** The average number of cores used since construction. */
  cores() {
    const { at, busy, ours } = this.sample()
    const seconds = (at - this.began.at) / 1000
    return Math.max(0, (busy - this.began.busy - (ours - this.began.ours)) / seconds)
  }
}
