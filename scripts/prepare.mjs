// Prepares a checkout: installs the locked packages, compiles, and builds the console. Each step is skipped if its output is up to date.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = dirname(dirname(fileURLToPath(import.meta.url)))
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
const dist = join(root, 'dist')
const stampFile = join(dist, '.stamp')
const consoleStampFile = join(dist, '.console-stamp')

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
const esbuild = () => createRequire(import.meta.url)('esbuild')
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

function runOrExit(what, { command, args, shell = false }) {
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

/** The output of a deleted or renamed source could still be imported, and would be packed. @param {Set<string>} sources */
function removeStaleOutput(sources) {
  if (!existsSync(dist)) return
  for (const name of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    const source = name.replace(/\.(js|js\.map|d\.ts)$/, '.ts')
    if (source !== name && !/^(app|console)\b/.test(name) && !sources.has(source)) rmSync(join(dist, name))
  }
}

function compileFile(source, output, tsconfigRaw) {
  const sourcefile = relative(dirname(output), source).replaceAll('\\', '/')
  const options = { loader: 'ts', target: 'node20', sourcemap: true, sourcesContent: false, sourcefile, tsconfigRaw }
  const { code, map } = esbuild().transformSync(readFileSync(source, 'utf8'), options)
  // esbuild keeps the extensions of imports. The replacement has the same length, so the source map stays right.
  const rewritten = code.replaceAll(/((?:from |import |import\()\s*"\.[^"]*)\.ts"/g, '$1.js"')
  mkdirSync(dirname(output), { recursive: true })
  writeFileSync(`${output}.map`, map)
  writeFileSync(output, `${rewritten}//# sourceMappingURL=${basename(output)}.map\n`)
}

/** An output carries the modification time of its source, or of the compiler's settings if they are newer. */
function compileChangedSources() {
  const mtimeOf = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? -1
  const settingsFile = join(root, 'tsconfig.json')
  const [settings, settingsMs] = [readFileSync(settingsFile, 'utf8'), mtimeOf(settingsFile)]
  const sources = new Set(readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' }))
  removeStaleOutput(sources)
  for (const name of sources) {
    if (!name.endsWith('.ts') || name.endsWith('.d.ts')) continue
    const [source, output] = [join(root, 'src', name), join(dist, name.replace(/ts$/, 'js'))]
    const mtimeMs = Math.max(mtimeOf(source), settingsMs)
    if (Math.abs(mtimeOf(output) - mtimeMs) < 1) continue
    try {
      compileFile(source, output, settings)
    } catch (error) {
      process.stderr.write(`Compiling ${relative(root, source)} failed. ${error.message}\n`)
      process.exit(1)
    }
    utimesSync(output, mtimeMs / 1000, mtimeMs / 1000)
  }
}

/** Also writes the declaration files. */
function checkTypes() {
  const args = [tsc, '-p', 'tsconfig.json', '--emitDeclarationOnly', '--incremental', '--tsBuildInfoFile', join(dist, '.tsbuildinfo')]
  runOrExit('Checking types', { command: process.execPath, args })
}

/**
 * Each is bundled alone. esbuild makes a chunk for every set of entry points and lazy imports that share code, so in a common bundle a thread
 * would load some 90 chunks, and code that only others use.
 */
const programEntries = [
  'cli/main.js',
  'cli/embedded-node.js',
  'node/bundle/bundle-loader.js',
  'node/backup-heartbeat/backup-heartbeat-thread.js',
  'node/watchdog/watchdog-thread.js',
  'node/watchdog/watchdog-helper.js',
  'admin/http/api/planner-thread.js',
  'admin/schema-registry/codec-thread.js',
]

/** The entry points that run with V8's code cache (decision 0010), and their exports. */
const cachedEntries = {
  'cli/server-command.js': ['runServer', 'runEmbedded'],
  'node/controller-thread.js': [],
  'testing/cluster-thread.js': [],
}

/** Writes one script in the form that src/node/bundle/bundle-loader.ts expects, and a module that runs it. */
function bundleForCodeCache(build, entry, exports) {
  const name = basename(entry, '.js')
  const { outputFiles } = build([], {
    // With `require`, every module gets an initializer named after its file, which profiles and coverage reports show.
    stdin: { contents: `module.exports = require('./${entry}')`, resolveDir: dist },
    format: 'cjs',
    external: ['*/bundle-loader.js'],
    define: { 'import.meta.url': 'moduleUrl' },
    // V8 keeps the source in memory. Names are kept for stack traces.
    minifyWhitespace: true,
    lineLimit: 200,
    write: false,
  })
  const code = outputFiles[0].text
    .replaceAll(/\bimport\((?=\s*")/g, 'importPackage(')
    // esbuild does not escape regular expressions, and a single wide character would double the memory of the source.
    .replaceAll(/[\u0080-\uffff]/g, (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, '0')}`)
  writeFileSync(join(dist, 'app', `${name}-bundle.js`), `(function (module, require, importPackage, moduleUrl) {'use strict';${code}})\n`)
  writeFileSync(
    join(dist, 'app', `${name}.js`),
    `import { runBundle } from './bundle-loader.js'\nexport const { ${exports.join(', ')} } = runBundle(import.meta.url, './${name}-bundle.js')\n`,
  )
}

/** The directories of `odradek`, `odradek/kafkajs` and `odradek/testing`. */
const libraries = ['api', 'kafkajs', 'testing']

/** A library's declarations as one file, because CommonJS declarations cannot import those of an ES module. */
function declarationsOf(library) {
  const read = (name) => readFileSync(join(dist, library, `${name}.d.ts`), 'utf8')
  return read('index').replaceAll(/^(import|export) type .* from '\.\/types\.[jt]s';$/gm, (_, kind) =>
    kind === 'export' ? read('types') : '',
  )
}

/**
 * Bundles the program into a few files, because loading 250 modules one by one takes a third of a node's start-up time. Unit tests and
 * profiles use the unbundled modules.
 */
function bundle() {
  const app = join(dist, 'app')
  rmSync(app, { recursive: true, force: true })
  mkdirSync(app)
  for (const name of libraries) writeFileSync(join(app, `${name}.d.cts`), declarationsOf(name))
  copyFileSync(join(app, 'testing.d.cts'), join(app, 'testing.d.ts'))
  const build = (entries, options) =>
    esbuild().buildSync({
      absWorkingDir: root,
      entryPoints: entries.map((name) => join(dist, name)),
      bundle: true,
      packages: 'external',
      format: 'esm',
      platform: 'node',
      target: 'node20',
      logLevel: 'silent',
      ...options,
    })
  for (const entry of programEntries)
    build([entry], { splitting: true, entryNames: '[name]', outdir: app, external: ['*/server-command.js'] })
  for (const [entry, exports] of Object.entries(cachedEntries)) bundleForCodeCache(build, entry, exports)
  // Jest's loader can neither require an ES module nor run import(), so the libraries are also compiled to CommonJS.
  for (const name of libraries)
    build([`${name}/index.js`], {
      format: 'cjs',
      supported: { 'dynamic-import': false },
      define: { 'import.meta.url': 'moduleUrl' },
      banner: { js: "'use strict'\nconst moduleUrl = require('node:url').pathToFileURL(__filename).href" },
      outfile: join(app, `${name}.cjs`),
    })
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

/** The first steps of `prepare`, which are all that unit tests need. Types are not checked. */
export function compile() {
  if (major < 20 || (major === 20 && minor < 19)) {
    process.stderr.write(`Odradek needs Node 20.19 or newer; this is ${process.version}.\n`)
    process.exit(1)
  }
  if (!installed()) runOrExit('Installing packages', npmCommand(installArguments))
  compileChangedSources()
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
