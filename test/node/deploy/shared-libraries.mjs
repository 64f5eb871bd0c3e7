// The shared libraries that a program of this machine needs in a minimal Debian.
import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { debianRoot, runOrThrow } from '../../rig/peers.mjs'

/**
 * `own` has those that the program finds relative to its path, as conda-forge's Node does. `missing` has the others that Debian lacks,
 * such as the libatomic of the official Node 26.
 * @param {string} program
 */
export function librariesOf(program) {
  const all = [...runOrThrow('ldd', [program]).matchAll(/(\S+) => (\S+)/g)].map(([, name = '', path = '']) => ({ name, path }))
  const own = all.filter(({ path }) => path.startsWith(dirname(program)))
  const lib = join(debianRoot(), 'usr/lib')
  const directories = readdirSync(lib).filter((it) => it.endsWith('-linux-gnu'))
  const missing = all.filter((it) => !own.includes(it) && !directories.some((directory) => existsSync(join(lib, directory, it.name))))
  return { own, missing }
}
