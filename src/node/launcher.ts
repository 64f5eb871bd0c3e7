import { readFileSync } from 'node:fs'
import type { Millis } from '../base/units.ts'

const pollIntervalMs: Millis = 200

/**
 * `npx` and `npm run` start a command through `sh -c` and forward SIGTERM to that shell only. A shell such as dash dies of it and leaves the
 * command running. So where npm runs this process in the foreground, `onExit` is called once when the shell is gone. Any other parent may exit.
 *
 * A `dev` cluster also ends when npm alone is gone. A server does not: that is what SIGHUP to `nohup npx` looks like.
 */
export function watchLauncher(command: 'server' | 'dev', onExit: () => void): void {
  if (!runsInForeground(process.env['npm_lifecycle_script'] ?? '', command)) return
  const parent = process.ppid
  const npm = command === 'dev' && isShellCommand(parent) ? statOf(parent)?.parent : undefined
  const orphaned = isOutsideOwnGroup(parent) || (npm !== undefined && isOutsideOwnGroup(npm))
  const timer = setInterval(() => {
    if (!orphaned && process.ppid === parent && (npm === undefined || (statOf(parent)?.parent ?? npm) === npm)) return
    clearInterval(timer)
    // A SIGHUP that ended the launcher may still be pending for this process, and has to be handled first.
    setImmediate(onExit)
  }, pollIntervalMs)
  timer.unref()
}

/**
 * Whether an npm script runs `odradek <command>` itself and waits for it; for `npx` the script is the bare program name. Every descendant of npm
 * inherits the variable, so a script that runs anything else (a test runner, `nohup`, `setsid`) does not count.
 */
export function runsInForeground(script: string, command: string): boolean {
  if (script.replaceAll(/&&|[<>]&/g, '').includes('&')) return false
  return script.split(/&&|[;|\n]/).some((part) => {
    const words = part.replaceAll(/["']/g, '').trim().split(/\s+/)
    const [program = '', subcommand = command] = words.filter((word) => !/^\w+=/.test(word))
    return /(^|\/)odradek$/.test(program) && subcommand === command
  })
}

/** npm and its shell share this process's group. A parent outside of it has adopted this process: the launcher exited while Node was starting. */
function isOutsideOwnGroup(pid: number): boolean {
  const own = statOf(process.pid)?.group
  // A launcher that gives its child a group of its own is not npm.
  if (own === undefined || own === process.pid || own === pid || own === process.ppid) return false
  return (statOf(pid)?.group ?? own) !== own
}

function isShellCommand(pid: number): boolean {
  return readProc(pid, 'cmdline')?.split('\0')[1] === '-c'
}

function statOf(pid: number): { readonly parent: number; readonly group: number } | undefined {
  const [, parent, group] = readProc(pid, 'stat')?.split(') ').at(-1)?.split(' ') ?? []
  return group === undefined ? undefined : { parent: Number(parent), group: Number(group) }
}

/** Undefined outside Linux, and for a process that is gone. */
function readProc(pid: number, file: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8')
  } catch {
    return undefined
  }
}
