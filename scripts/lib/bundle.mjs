// Bundles the compiled modules of dist/ into dist/app/.
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { esbuild } from './compile.mjs'
import { dist, root } from './paths.mjs'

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

/** Node defines these globals with getters, which optimized code must call at each use. */
const localGlobals = "const {Buffer}=require('node:buffer'),{performance}=require('node:perf_hooks');"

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
  writeFileSync(
    join(dist, 'app', `${name}-bundle.js`),
    `(function (module, require, importPackage, moduleUrl) {'use strict';${localGlobals}${code}})\n`,
  )
  writeFileSync(
    join(dist, 'app', `${name}.js`),
    `import { runBundle } from './bundle-loader.js'\nexport const { ${exports.join(', ')} } = runBundle(import.meta.url, './${name}-bundle.js')\n`,
  )
}

/**
 * Part of the bundles, because Jest cannot require ES modules, and loading them would slow every start. The first imports the others.
 * These are the portable files: the package's variants for Node need a global TextDecoder, which Jest's jsdom environment lacks.
 */
const textDecoder = ['encoding-lite', 'single-byte', 'utf8', 'utf16'].map((it) => `@exodus/bytes/${it}.js`)

/** The directories of `odradek`, `odradek/client`, `odradek/kafkajs`, `odradek/opentelemetry` and `odradek/testing`. */
const libraries = { api: 'api', client: 'client/node', kafkajs: 'kafkajs', opentelemetry: 'opentelemetry', testing: 'testing' }

/** A library's declarations as one file, because CommonJS declarations cannot import those of an ES module. */
function declarationsOf(directory) {
  const read = (name) => readFileSync(join(dist, directory, `${name}.d.ts`), 'utf8')
  return read('index').replaceAll(/^(import|export) type .* from '(\.\.?\/types)\.[jt]s';$/gm, (_, kind, path) =>
    kind === 'export' ? read(path) : '',
  )
}

/**
 * Bundles the program into a few files, because loading 250 modules one by one takes a third of a node's start-up time. Unit tests and
 * profiles use the unbundled modules.
 */
export function bundle() {
  const app = join(dist, 'app')
  rmSync(app, { recursive: true, force: true })
  mkdirSync(app)
  for (const [name, directory] of Object.entries(libraries)) writeFileSync(join(app, `${name}.d.cts`), declarationsOf(directory))
  copyFileSync(join(app, 'testing.d.cts'), join(app, 'testing.d.ts'))
  const writeSupport =
    "import('./dist/admin/release-support.js').then((it) => fs.writeFileSync(it.supportPath, JSON.stringify(it.ownSupport)))"
  execFileSync(process.execPath, ['--eval', writeSupport], { cwd: root })
  const build = (entries, options) =>
    esbuild().buildSync({
      absWorkingDir: root,
      entryPoints: entries.map((name) => join(dist, name)),
      bundle: true,
      packages: 'external',
      alias: Object.fromEntries(textDecoder.map((it) => [it, join(root, 'node_modules', it)])),
      format: 'esm',
      platform: 'node',
      target: 'node26',
      logLevel: 'silent',
      ...options,
    })
  for (const entry of programEntries)
    build([entry], { splitting: true, entryNames: '[name]', outdir: app, external: ['*/server-command.js'] })
  build(['cli/bin.js'], { format: 'cjs', external: ['./main.js'], outfile: join(app, 'odradek.cjs') })
  // "odradek deploy" sends this script to hosts, which may have no packages.
  build(['cli/deploy/hosts/remote/host-program.js'], { format: 'cjs', packages: 'bundle', outfile: join(app, 'host-program.cjs') })
  for (const [entry, exports] of Object.entries(cachedEntries)) bundleForCodeCache(build, entry, exports)
  // Node imports this bundle. An application's bundler takes the modules instead, by the condition "module" in package.json.
  build(['client/node/index.js'], {
    splitting: true,
    entryNames: 'client',
    chunkNames: 'client-[hash]',
    outdir: app,
    // The other libraries export the same class.
    external: ['./dist/base/odradek-error.js'],
  })
  // Jest's loader can neither require an ES module nor run import(), so the libraries are also compiled to CommonJS.
  for (const [name, directory] of Object.entries(libraries))
    build([`${directory}/index.js`], {
      format: 'cjs',
      supported: { 'dynamic-import': false },
      define: { 'import.meta.url': 'moduleUrl' },
      banner: { js: "'use strict'\nconst moduleUrl = require('node:url').pathToFileURL(__filename).href" },
      outfile: join(app, `${name}.cjs`),
    })
}
