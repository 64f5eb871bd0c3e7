// Finds the modules that use a file: those that import it, and those that name its path to start or read it.
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { pathsBelow, root } from './paths.mjs'

export const isModule = (path) => /\.(ts|mjs)$/.test(path)

/** Leaves out imports of types, which the type check covers. A result need not exist. @param {string} path @param {string} text */
export function referencesOf(path, text) {
  const code = text
    .replaceAll(/^(?:import|export) type [^'=]*from '.*'/gm, '')
    .replaceAll(/\bjoin\(root, ((?:'[^']*', )*'[^']*')\)/g, (_, parts) => parts.replaceAll("', '", '/'))
    // See test/rig/build.mjs.
    .replaceAll(/\bload\('/g, "'dist/")
  return [...code.matchAll(/'([\w./-]+\.\w+)'/g)].flatMap(([, name]) => {
    // The product names pages of the manual only in its messages.
    if (!name.startsWith('.') && path.startsWith('src/')) return []
    const target = /^\.\.?\//.test(name) ? posix.join(posix.dirname(path), name) : name
    return [target.replace(/^(?:dist|src)\/(.*)\.js$/, 'src/$1.ts')]
  })
}

/** @returns {Map<string, string>} the text of each module of the checkout */
export function readModules() {
  const paths = ['src', 'test', 'scripts', 'bench'].flatMap(pathsBelow).filter(isModule)
  return new Map(paths.map((path) => [path, readFileSync(join(root, path), 'utf8')]))
}

/** @param {Map<string, string>} modules @returns {Map<string, string[]>} the modules that refer to each path */
export function usersByPath(modules) {
  const users = new Map()
  for (const [path, text] of modules) {
    for (const target of referencesOf(path, text)) {
      if (!users.has(target)) users.set(target, [])
      users.get(target).push(path)
    }
  }
  return users
}

/** The direct and indirect users of a file, each with the length of its shortest chain of references. @returns {Map<string, number>} */
export function distancesTo(path, users) {
  const distances = new Map([[path, 0]])
  for (const [used, distance] of distances) {
    for (const user of users.get(used) ?? []) if (!distances.has(user)) distances.set(user, distance + 1)
  }
  return distances
}
