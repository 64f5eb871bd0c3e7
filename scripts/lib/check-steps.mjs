// The tools that `npm run check` runs on the whole tree, and `npm run check:staged` on a change.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { root } from './paths.mjs'

/** @typedef {[name: string, script: string, ...args: string[]]} Step */

/** The script that implements a package's command. node_modules/.bin holds batch files on Windows, so Node cannot run those. */
function bin(packageName, command = packageName) {
  const directory = join(root, 'node_modules', packageName)
  const { bin: scripts } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  return join(directory, typeof scripts === 'string' ? scripts : scripts[command])
}

/** Both Prettier and git read these patterns, and git knows no braces. */
export const formattedFiles = [
  'src/**/*.ts',
  'console/**/*.ts',
  'console/**/*.tsx',
  'console/**/*.css',
  'examples/typescript/*.ts',
  'examples/testing/*.js',
  'examples/nestjs/src/*.ts',
  'scripts/**/*.mjs',
  'site/site.mjs',
  'site/.vitepress/*.mjs',
  'site/.vitepress/search/*.mjs',
  'site/.vitepress/theme/*',
  'test/**/*.mjs',
  'test/**/*.cjs',
  'test/**/*.mts',
  'bench/**/*.mjs',
]
export const lintedDirectories = ['src', 'console', 'scripts', 'test', 'bench', 'examples']

export const linter = bin('oxlint')

/** @returns {Step} */
export const formatStep = (...args) => ['formatting', bin('prettier'), '--check', '--log-level=warn', ...args]
/** @returns {Step} */
export const lintStep = (...args) => ['lint', linter, '--type-aware', '--deny-warnings', ...args]
/** @returns {Step} */
export const complexityStep = (...files) => ['paths of functions', join(root, 'scripts', 'complexity.mjs'), ...files]
/** @returns {Step} */
export const typeStep = (name, project, ...args) => [name, bin('typescript', 'tsc'), '-p', project, ...args]

/**
 * Prints a line for each step, and the output of those that fail. A failure sets the exit code. Returns whether all passed.
 * @param {Step[]} steps
 */
export async function runSteps(steps, cwd = root) {
  let havePassed = true
  for (const [name, ...args] of steps) {
    const started = Date.now()
    const child = spawn(process.execPath, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] })
    const [stdout, stderr, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    havePassed &&= status === 0
    if (status !== 0) process.exitCode = 1
    const seconds = ((Date.now() - started) / 1000).toFixed(1)
    process.stdout.write(status === 0 ? `ok   ${name} ${seconds} s\n` : `${stdout}${stderr}FAIL ${name} ${seconds} s\n`)
  }
  return havePassed
}
