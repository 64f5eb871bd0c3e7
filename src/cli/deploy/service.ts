// The service user and the systemd unit of an installed node.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { exitCodes, StartProblem, usageProblem } from '../../node/exit-codes.ts'
import { pathExists } from '../../node/system/files.ts'
import type { Owner } from './files.ts'

export const unitFile = '/etc/systemd/system/odradek.service'
const unitHeader = '# "odradek node install" replaces this file. Put your changes in a drop-in: systemctl edit odradek\n'
/** The unit's ProtectHome and PrivateTmp hide these directories. */
const hiddenFromService = /^\/(?:home|root|tmp|var\/tmp|run\/user)(?:\/|$)/

export interface Service {
  readonly user: string
  /** A number, or a group's name. */
  readonly gid: number | string
  /** The executable and its first arguments. */
  readonly program: readonly string[]
  readonly directories: readonly string[]
  /** Whether the service runs while a directory is not mounted. */
  readonly hasOptionalDisks?: boolean
}

/** The test of sd_booted(3). */
export function hasSystemd(root = '/'): boolean {
  return pathExists(join(root, 'run/systemd/system'))
}

/** @throws StartProblem */
export function runTool(tool: string, ...words: readonly string[]): string {
  const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` }
  const { status, stdout, stderr, error } = spawnSync(tool, words, { encoding: 'utf8', env })
  if (status === 0) return stdout.trim()
  throw new StartProblem(exitCodes.failed, `"${[tool, ...words].join(' ')}" failed: ${error?.message ?? stderr.trim()}`)
}

/** -1, which owns no file, if the user is missing. */
export function userIdOf(name: string): number {
  const { status, stdout } = spawnSync('id', ['-u', '--', name], { encoding: 'utf8' })
  return status === 0 ? Number(stdout) : -1
}

export function ensureUser(name: string, home: string): Owner {
  if (!/^[a-z_][\w.-]*$/i.test(name)) throw usageProblem(`${JSON.stringify(name)} is not a user name.`)
  if (userIdOf(name) === -1)
    runTool('useradd', '--system', '--user-group', '--no-create-home', '--home-dir', home, '--shell', '/usr/sbin/nologin', name)
  return { uid: Number(runTool('id', '-u', name)), gid: Number(runTool('id', '-g', name)) }
}

/** @throws StartProblem */
export function checkVisibleToService(paths: readonly string[]): void {
  const hidden = paths.find((it) => hiddenFromService.test(it))
  if (hidden !== undefined)
    throw usageProblem(
      `The service cannot use ${hidden}, because its unit hides home and temporary directories. Use /opt, /usr or /var/lib.`,
    )
}

function unitWords(paths: readonly string[]): string {
  return paths.map((it) => (/^[\w./+@-]+$/.test(it) ? it : JSON.stringify(it).replaceAll('%', '%%'))).join(' ')
}

/** Adapts deploy/systemd/odradek.service. */
export function unitText(template: string, { user, gid, program, directories, hasOptionalDisks }: Service): string {
  const text = template
    .replace(/^User=.*/m, () => `User=${user}`)
    .replace(/^Group=.*/m, () => `Group=${gid}`)
    .replace(/^ExecStart=\S+/m, () => `ExecStart=${unitWords(program)}`)
    .replace(/^RequiresMountsFor=.*/m, () => `RequiresMountsFor=${unitWords(directories)}`)
    .replace(/^(?:#.*\n)?StateDirectory=.*/m, (lines) => `${lines.split('\n').at(-1)}\nReadWritePaths=${unitWords(directories)}`)
  return unitHeader + (hasOptionalDisks === true ? withOptionalDisks(text) : text)
}

/** systemd would stop all brokers with one mount. Without that dependency, all mounts may come late, so status 70 is retried. */
function withOptionalDisks(unit: string): string {
  return unit
    .replace(/^RequiresMountsFor=.*\n/m, '')
    .replaceAll(/^ReadWritePaths=.*/gm, (line) => line.replaceAll(/(?<=[= ]"?)\//g, '-/'))
    .replace(/^(?:#.*\n)*(Restart=.*\n.*\nRestartPreventExitStatus=64) 70$/m, '$1')
}

/** The inverse of `unitText`. */
export function serviceOf(unit: string): Service {
  const words = (key: string): string[] =>
    [...unit.matchAll(new RegExp(`^${key}=(.*)`, 'gm'))]
      .flatMap(([, value = '']) => value.match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? [])
      .map((it) => (it.startsWith('"') ? String(JSON.parse(it)).replaceAll('%%', '%') : it))
  const [command, [user = 'root']] = [words('ExecStart'), words('User')]
  return {
    user,
    gid: words('Group')[0] ?? user,
    program: command.slice(0, command.indexOf('server')),
    directories: words('ReadWritePaths').map((it) => it.replace(/^-/, '')),
    ...(words('ReadWritePaths')[0]?.startsWith('-') === true && { hasOptionalDisks: true }),
  }
}

export function withDirectories(unit: string, directories: readonly string[], hasOptionalDisks = false): string {
  const missing = directories.filter((it) => !serviceOf(unit).directories.includes(it))
  const text =
    missing.length === 0 ? unit : unit.replaceAll(/^(?:ReadWritePaths|RequiresMountsFor)=.*/gm, (line) => `${line} ${unitWords(missing)}`)
  return unit.startsWith(unitHeader) && (hasOptionalDisks || serviceOf(unit).hasOptionalDisks === true) ? withOptionalDisks(text) : text
}

/** Only the program changes if there is no new template, or if the operator wrote the unit. */
export function upgradedUnit(unit: string, template: string | null, program: string): string {
  if (template !== null && unit.startsWith(unitHeader)) return unitText(template, { ...serviceOf(unit), program: [program] })
  return unit.replace(/^ExecStart=.*?(?= server )/m, () => `ExecStart=${program}`)
}

/** @throws StartProblem */
export function startUnit(verb: 'start' | 'restart'): void {
  runTool('systemctl', 'daemon-reload')
  runTool('systemctl', 'enable', 'odradek')
  // Clears the start limit, which a failing node may have reached. It fails for a unit that was never loaded.
  spawnSync('systemctl', ['reset-failed', 'odradek'])
  runTool('systemctl', verb, 'odradek')
}

/** Runs synchronous work with the rights of `owner`, so that root creates nothing in a directory that the service controls. */
export function asOwner<T>(owner: Owner | null, work: () => T): T {
  if (owner === null) return work()
  process.setegid?.(owner.gid)
  process.seteuid?.(owner.uid)
  try {
    return work()
  } finally {
    process.seteuid?.(0)
    process.setegid?.(process.getgid?.() ?? 0)
  }
}

export function dropPrivileges({ uid, gid }: Owner): void {
  process.setgroups?.([gid])
  process.setgid?.(gid)
  process.setuid?.(uid)
}
