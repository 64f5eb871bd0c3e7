import { readdirSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The root of the checkout. */
export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))))
export const dist = join(root, 'dist')
export const userCache = process.env.XDG_CACHE_HOME || join(homedir(), '.cache')

/** Everything below a directory, as paths from the root with forward slashes. @param {string} directory */
export function pathsBelow(directory) {
  return readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' })
    .map((name) => `${directory}/${name.replaceAll('\\', '/')}`)
    .filter((path) => !path.includes('/node_modules/'))
}
