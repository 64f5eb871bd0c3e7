// Large tools that few commands need are private packages with their own lock files, so that the root `npm ci` does not download them.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { root } from './paths.mjs'

/** Does nothing if the installed packages are those of the directory's lock file. @param {string} directory @param {string} description */
export function maybeInstallTools(directory, description) {
  const lock = readFileSync(join(directory, 'package-lock.json'), 'utf8')
  const installedLock = join(directory, 'node_modules', '.installed-lock')
  if (existsSync(installedLock) && readFileSync(installedLock, 'utf8') === lock) return
  const name = `${relative(root, directory)}/`
  process.stderr.write(`Installing ${description} in ${name}\n`)
  // npm is a batch file on Windows, which needs a shell.
  const { status } = spawnSync('npm ci', { cwd: directory, shell: true, stdio: ['ignore', 'ignore', 'inherit'] })
  if (status !== 0) throw new Error(`npm ci failed in ${name}. It needs access to the npm registry.`)
  writeFileSync(installedLock, lock)
}
