// Prepares a checkout: installs the locked packages, compiles, and builds the console. Each step is skipped if its output is up to date.
// The other commands begin by calling `prepare`.
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './lib/bundle.mjs'
import { compile, runOrExit } from './lib/compile.mjs'
import { dist, root } from './lib/paths.mjs'

const stampFile = join(dist, '.stamp')
const consoleStampFile = join(dist, '.console-stamp')
const tsc = join(root, 'node_modules', 'typescript', 'bin', 'tsc')

/** A hash of the path, size and modification time of every source. An unchanged stamp means that nothing needs compiling. */
function sourceStamp(sources, settings) {
  const hash = createHash('sha1')
  const visit = (directory) => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name)
      if (entry.isDirectory()) visit(path)
      else {
        const { size, mtimeMs } = statSync(path)
        hash.update(`${path}\0${size}\0${mtimeMs}\n`)
      }
    }
  }
  visit(join(root, sources))
  hash.update(readFileSync(join(root, settings)))
  return hash.digest('hex')
}

/** Also writes the declaration files. */
function checkTypes() {
  const args = [tsc, '-p', 'tsconfig.json', '--emitDeclarationOnly', '--incremental', '--tsBuildInfoFile', join(dist, '.tsbuildinfo')]
  runOrExit('Checking types', { command: process.execPath, args })
}

const isCurrent = (file, stamp) => existsSync(file) && readFileSync(file, 'utf8') === stamp

/**
 * Builds console/ into dist/console. Vite needs a native binary, and the broker works without the console, so a platform on which Vite does
 * not load gets a warning. An error in the console's sources fails the build.
 */
function buildConsole() {
  const stamp = sourceStamp('console', 'package-lock.json')
  if (isCurrent(consoleStampFile, stamp)) return
  rmSync(consoleStampFile, { force: true })
  const script = `const vite = await import('vite').catch((error) => console.error('The console was not built, because Vite does not run here:', error.message))
    await vite?.build({ root: 'console' })`
  runOrExit('Building the console', { command: process.execPath, args: ['--input-type=module', '--eval', script] })
  writeFileSync(consoleStampFile, stamp)
}

function buildProgram() {
  const stamp = sourceStamp('src', 'tsconfig.json')
  compile()
  if (isCurrent(stampFile, stamp)) return
  rmSync(stampFile, { force: true })
  checkTypes()
  bundle()
  writeFileSync(stampFile, stamp)
}

export function prepare() {
  buildProgram()
  buildConsole()
}

/**
 * npm runs the `prepare` script after it installs the packages of a clone, which is how an installation from a git URL is compiled. An
 * installation without development packages has no compiler, and must not get one.
 */
function omitsCompiler() {
  const { npm_config_omit: omit = '', NODE_ENV, _PACOTE_NO_PREPARE_: gitUrls } = process.env
  return gitUrls === undefined && (omit.includes('dev') || NODE_ENV === 'production') && !existsSync(tsc)
}

if (process.argv[1] === fileURLToPath(import.meta.url) && !(process.argv.includes('--after-install') && omitsCompiler())) prepare()
