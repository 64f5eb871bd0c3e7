// Installs the locked packages if they are missing, and compiles the changed files of src/ into dist/.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { dist, root } from './paths.mjs'

// An older Node cannot import src/base/node-version.ts, which has the same rule.
const nodeVersionMin = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).engines.node.replace('>=', '')
if (process.versions.node.localeCompare(nodeVersionMin, 'en', { numeric: true }) < 0) {
  process.stderr.write(`Odradek needs Node ${nodeVersionMin} or newer, but this is Node ${process.versions.node}.
`)
  process.exit(1)
}

// --ignore-scripts keeps npm from running this script again. The next flags override settings inherited from an npm that runs this script.
const installArguments = [
  'ci',
  '--ignore-scripts',
  '--include=dev',
  '--global=false',
  '--dry-run=false',
  '--no-audit',
  '--no-fund',
  '--loglevel=error',
]

/** Loaded on first use, because the packages may not be installed yet. */
export const esbuild = () => createRequire(import.meta.url)('esbuild')

function installed() {
  const marker = join(root, 'node_modules', '.package-lock.json')
  if (!existsSync(marker)) return false
  // npm's hidden lock file lists every installed package with its version.
  const have = JSON.parse(readFileSync(marker, 'utf8')).packages
  const want = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages
  return Object.entries(want).every(([path, entry]) => path === '' || entry.optional === true || have[path]?.version === entry.version)
}

/**
 * The arguments of `spawn` that run npm. On Windows npm is a batch file, which Node starts only through a shell, so `args` must need no
 * quoting.
 */
export function npmCommand(args, platform = process.platform) {
  return platform === 'win32' ? { command: ['npm', ...args].join(' '), args: [], shell: true } : { command: 'npm', args, shell: false }
}

export function runOrExit(what, { command, args, shell = false }) {
  const started = Date.now()
  process.stderr.write(`${what} …\n`)
  const { status, error } = spawnSync(command, args, { cwd: root, shell, stdio: ['ignore', 'inherit', 'inherit'] })
  if (status !== 0) {
    process.stderr.write(
      `${what} failed${error === undefined ? '' : `: ${error.message}`}. Fix the errors above and run the command again.\n`,
    )
    process.exit(1)
  }
  process.stderr.write(`${what}: ${((Date.now() - started) / 1000).toFixed(1)} s\n`)
}

export function maybeInstall() {
  if (!installed()) runOrExit('Installing packages', npmCommand(installArguments))
}

/** The output of a deleted or renamed source could still be imported, and would be packed. @param {Set<string>} sources */
function removeStaleOutput(sources) {
  if (!existsSync(dist)) return
  for (const name of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    const source = name.replace(/\.(js|js\.map|d\.ts)$/, '.ts')
    if (source !== name && !/^(app|console)\b/.test(name) && !sources.has(source)) rmSync(join(dist, name))
  }
}

/** @param {string[]} names relative to src/ */
function compileFiles(names) {
  const { outputFiles } = esbuild().buildSync({
    absWorkingDir: root,
    entryPoints: names.map((name) => join('src', name)),
    outbase: 'src',
    outdir: 'dist',
    platform: 'node',
    target: 'node26',
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'silent',
    write: false,
  })
  for (const { path, text } of outputFiles) {
    mkdirSync(dirname(path), { recursive: true })
    // esbuild keeps the extensions of imports. The replacement has the same length, so the source map stays right.
    writeFileSync(path, text.replaceAll(/((?:from |import |import\()\s*"\.[^"]*)\.ts"/g, '$1.js"'))
  }
}

/** An output carries the modification time of its source, or of the compiler's settings and packages if they are newer. */
function compileChangedSources() {
  const mtimeOf = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -1
  const settingsMs = Math.max(mtimeOf(join(root, 'tsconfig.json')), mtimeOf(join(root, 'package-lock.json')))
  const sources = new Set(readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' }))
  removeStaleOutput(sources)
  const changed = [...sources]
    .filter((name) => name.endsWith('.ts') && !name.endsWith('.d.ts'))
    .map((name) => ({
      name,
      output: join(dist, name.replace(/ts$/, 'js')),
      mtimeMs: Math.max(mtimeOf(join(root, 'src', name)), settingsMs),
    }))
    .filter(({ output, mtimeMs }) => Math.abs(mtimeOf(output) - mtimeMs) >= 1)
  if (changed.length === 0) return
  try {
    compileFiles(changed.map(({ name }) => name))
  } catch (error) {
    process.stderr.write(`Compiling failed. ${error.message}\n`)
    process.exit(1)
  }
  for (const { output, mtimeMs } of changed) utimesSync(output, mtimeMs / 1000, mtimeMs / 1000)
}

/** The first steps of `prepare`, which are all that unit tests need. Types are not checked. */
export function compile() {
  maybeInstall()
  compileChangedSources()
}
