// `process.constrainedMemory()` reads only the process's own cgroup, and takes a reservation of cgroup v1 for a limit.
import { readFileSync } from 'node:fs'
import { totalmem } from 'node:os'
import { posix } from 'node:path'

export interface MemoryLimit {
  readonly bytes: number
  /** The file that states the limit. */
  readonly source: string
}

/** Returns null for a file that cannot be read. */
type ReadFile = (path: string) => string | null

interface Mount {
  /** The cgroup that is visible at `point`. */
  readonly root: string
  readonly point: string
}

/**
 * The lowest memory limit of this process's cgroup and its parents, or null if none is below the machine's memory. `memory.high` counts,
 * because the kernel throttles a process beyond it. Node's figure is the fallback if no file can be read.
 */
export function cgroupMemoryLimit(read: ReadFile = readOrNull): MemoryLimit | null {
  const stated = statedLimits(read)
  const limits = stated.length > 0 ? stated : [{ bytes: process.constrainedMemory(), source: 'process.constrainedMemory()' }]
  // "No limit" is `max`, 0 or a huge number.
  return limits.filter(({ bytes }) => bytes > 0 && bytes < totalmem()).sort((a, b) => a.bytes - b.bytes)[0] ?? null
}

function statedLimits(read: ReadFile): readonly MemoryLimit[] {
  const membership = read('/proc/self/cgroup') ?? ''
  // On a machine with both versions, the memory controller belongs to v1 if that lists it.
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(membership)?.[1]
  const cgroup = v1 ?? /^0::(.*)$/m.exec(membership)?.[1]
  // The path climbs if the process is outside its cgroup namespace. Its files are not visible then.
  if (cgroup === undefined || cgroup.split('/').includes('..')) return []
  for (const { root, point } of mountsOf(read('/proc/self/mountinfo') ?? '', v1 !== undefined)) {
    const steps = posix.relative(root, cgroup).split('/')
    if (steps.includes('..')) continue
    const directories = Array.from({ length: steps.length + 1 }, (_, up) => posix.join(point, ...steps.slice(0, steps.length - up)))
    const limits = v1 === undefined ? limitsOfV2(read, directories) : limitsOfV1(read, directories)
    if (limits.length > 0) return limits
  }
  return []
}

/** `directories` lead from the process's cgroup to the topmost visible one. */
function limitsOfV2(read: ReadFile, directories: readonly string[]): readonly MemoryLimit[] {
  return directories.flatMap((it) => [...limitIn(read, `${it}/memory.max`), ...limitIn(read, `${it}/memory.high`)])
}

/** The nearest visible cgroup states the limit of all its parents, also of those outside a container, such as an ECS task. */
function limitsOfV1(read: ReadFile, directories: readonly string[]): readonly MemoryLimit[] {
  const limits = directories.map((it) => [
    ...limitIn(read, `${it}/memory.limit_in_bytes`),
    ...limitIn(read, `${it}/memory.stat`, /^hierarchical_memory_limit (\d+)$/m),
  ])
  return limits.find((it) => it.length > 0) ?? []
}

function limitIn(read: ReadFile, source: string, pattern = /^(\d+|max)$/m): readonly MemoryLimit[] {
  const text = pattern.exec(read(source) ?? '')?.[1]
  return text === undefined ? [] : [{ bytes: text === 'max' ? Infinity : Number(text), source }]
}

/** The format is in proc_pid_mountinfo(5). A listed mount can be hidden by a later one, so the usual place follows. */
function mountsOf(mountInfo: string, isV1: boolean): readonly Mount[] {
  const type = isV1 ? / - cgroup \S+ (?:\S*,)?memory(?:,|$)/ : / - cgroup2 /
  const unescaped = (text = ''): string => text.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(parseInt(code, 8)))
  const lines = mountInfo.split('\n').filter((it) => type.test(it))
  const listed = lines.map((it) => it.split(' ')).map((fields) => ({ root: unescaped(fields[3]), point: unescaped(fields[4]) }))
  return [...listed, { root: '/', point: isV1 ? '/sys/fs/cgroup/memory' : '/sys/fs/cgroup' }]
}

function readOrNull(path: string): string | null {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return null
  }
}
