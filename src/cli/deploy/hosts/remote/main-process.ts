import { readdirSync, readFileSync } from 'node:fs'
import { runTool } from '../../service.ts'

export interface MainProcess {
  readonly id: string
  /** Milliseconds since the epoch. */
  readonly startedAt: number
}

/** The unit of times in /proc (USER_HZ). */
const tickMs = 10
/** The positions of `ppid`, `session` and `starttime` after the command's name, in proc_pid_stat(5). */
const [parentField, sessionField, startField] = [1, 3, 19]

/** The service's process, or null if there is none. */
export function mainProcess(): MainProcess | null {
  const pid = /MainPID=(\d+)/.exec(runTool('systemctl', 'show', '--property=MainPID', 'odradek'))?.[1] ?? '0'
  const fields = statusOf(pid)
  if (fields === null || fields[0] === 'Z') return null
  const ticks = Number(fields[startField])
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  const bootedAt = Date.now() - parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1000
  return { id: `${bootId}/${pid}/${ticks}`, startedAt: bootedAt + ticks * tickMs }
}

/** The broker processes of a supervisor, by the `id` of its process. Each leads a session, unlike a helper that has just been forked. */
export function brokerProcesses(mainId: string): string[] {
  const mainPid = mainId.split('/')[1]
  return readdirSync('/proc').flatMap((pid) => {
    const fields = /^\d+$/.test(pid) ? statusOf(pid) : null
    if (fields === null || fields[parentField] !== mainPid || fields[sessionField] !== pid) return []
    return readProcessFile(pid, 'cmdline')?.includes('\0server\0') === true ? `${pid}/${fields[startField]}` : []
  })
}

export function hasCrashed(): boolean {
  return /^(?:NRestarts=[1-9]|Result=(?!success))/m.test(runTool('systemctl', 'show', '--property=NRestarts,Result', 'odradek'))
}

function statusOf(pid: string): readonly string[] | null {
  const text = readProcessFile(pid, 'stat')
  return text?.slice(text.lastIndexOf(')') + 2).split(' ') ?? null
}

function readProcessFile(pid: string, name: string): string | null {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ESRCH')) return null
    throw error
  }
}
