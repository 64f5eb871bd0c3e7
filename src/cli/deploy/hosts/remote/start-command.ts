// Finds the command of the service's next start. It reads the files, because systemd reports a new drop-in only after a reload.
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { isReachable, pathExists } from '../../../../node/system/files.ts'
import { unitFile } from '../../service.ts'
import type { StartCommand } from '../host.ts'

/** A drop-in hides those of the same name in earlier directories (systemd.unit(5)). */
const dropInDirectories = ['lib', 'usr/lib', 'usr/local/lib', 'run', 'etc'].map((it) => `/${it}/systemd/system/odradek.service.d`)
/** Where systemd looks for a program without a path. */
const programDirectories = ['usr/local/sbin', 'usr/local/bin', 'usr/sbin', 'usr/bin']

/** `link` is the path of the link to the current release. Null if no file has a command. */
export function startCommand(root: string, unit: string, link: string): StartCommand | null {
  for (const file of [unitFile, ...dropIns(root)].toReversed()) {
    const text = file === unitFile ? unit : readFileSync(join(root, file), 'utf8')
    const lines = text.replaceAll(/^\s*[#;].*\n?/gm, '').replaceAll(/\\\r?\n/g, ' ')
    const command = [...lines.matchAll(/^\s*ExecStart\s*=[ \t@:+!-]*(.*)/gm)].at(-1)?.[1]
    if (command === undefined) continue
    const words = command.split(/[\s"']+/)
    // Most words are arguments, and one may be too long for a file name.
    const paths = words.flatMap((word) =>
      isAbsolute(word) ? word : (programDirectories.map((it) => join(root, it, word)).find(isReachable) ?? []),
    )
    return { file, usesRelease: paths.some((it) => leadsThrough(it, link)), usesSettings: words.includes('/etc/odradek/server.properties') }
  }
  return null
}

/** In the order in which they apply. */
function dropIns(root: string): readonly string[] {
  const files = new Map<string, string>()
  for (const directory of dropInDirectories.filter((it) => pathExists(join(root, it))))
    for (const name of readdirSync(join(root, directory)))
      if (/^[^.].*\.conf$/.test(name) && pathExists(join(root, directory, name))) files.set(name, join(directory, name))
  return [...files.keys()].sort().flatMap((it) => files.get(it) ?? [])
}

/** Real paths cannot decide this: the current release's own directory has the same one, but does not follow a switch. */
function leadsThrough(path: string, link: string): boolean {
  if (path.startsWith(`${link}/`)) return true
  return pathExists(path) && lstatSync(path).isSymbolicLink() && leadsThrough(resolve(dirname(path), readlinkSync(path)), link)
}
