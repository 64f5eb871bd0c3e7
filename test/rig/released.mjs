// Builds each released commit from the git history, once.
import { execFile, spawnSync } from 'node:child_process'
import { appendFileSync, cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { compileFiles } from '../../scripts/lib/compile.mjs'
import { buildArchive } from '../../scripts/lib/release-archive.mjs'
import { buildCached, buildOnce, root, runOrThrow } from './peers.mjs'

/** The commit of each release. */
export const releases = {
  '0.1.0': 'cbc5820',
  '0.2.0': '1d6797f',
  '0.3.0': '40a2c57',
  '0.4.0': '73750198',
  '0.5.0': '46baac4b',
  '0.6.0': 'cbaace2f',
  '0.7.0': '2d5772c3',
}

/** An option of tar. Nothing runs the unit tests of a release, so they need no compiling. */
const withoutTests = '--exclude=src/*.test.ts'

/** The value for a test's `skip` option. @param {string} commit @returns {false | string} */
export function withoutHistory(commit) {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root })
  return status === 0 ? false : `needs git, and commit ${commit} in the history; in a shallow clone, run: git fetch --unshallow`
}

const lockFile = join(root, 'package-lock.json')

/** A copy of this checkout's node_modules, because a cached build may outlive the checkout. */
function cachedPackages() {
  const directory = buildCached('packages', [lockFile], (out) => runOrThrow('cp', ['-RH', join(root, 'node_modules'), out]))
  return join(directory, 'node_modules')
}

/** The dist directory of a release, with its modules and bundles. It uses the packages of this checkout's lock file. @param {string} commit */
export function releasedDist(commit) {
  const directory = buildCached(`odradek-${commit}`, [lockFile], (out) => {
    const archive = join(out, 'sources.tar')
    runOrThrow('git', ['archive', '-o', archive, commit, 'src', 'scripts', 'package.json', 'tsconfig.json'], { cwd: root })
    runOrThrow('tar', ['-xf', archive, '-C', out, withoutTests, '--exclude=src/sim'])
    rmSync(archive)
    symlinkSync(cachedPackages(), join(out, 'node_modules'))
    const sources = readdirSync(join(out, 'src'), { recursive: true, encoding: 'utf8' }).filter((name) => /(?<!\.d)\.ts$/.test(name))
    compileFiles(out, sources)
    // The release's own bundler copies the declarations of its libraries, which no test reads.
    for (const name of sources.filter((it) => /\b(index|types)\.ts$/.test(it)))
      writeFileSync(join(out, 'dist', name.replace(/ts$/, 'd.ts')), '')
    appendFileSync(join(out, 'scripts', 'prepare.mjs'), 'bundle()\n')
    runOrThrow(process.execPath, ['--eval', "import('./scripts/prepare.mjs')"], { cwd: out })
  })
  return join(directory, 'dist')
}

/** The `odradek` command of a release. @param {string} commit */
export function releasedMain(commit) {
  const app = join(releasedDist(commit), 'app')
  return join(app, existsSync(join(app, 'odradek.cjs')) ? 'odradek.cjs' : 'main.js')
}

/** Imports a module of a release. @param {string} commit @param {string} path relative to its dist directory */
export function loadReleased(commit, path) {
  return import(pathToFileURL(join(releasedDist(commit), path)).href)
}

/** Runs a command of a release, split at spaces. Rejects if it fails. @param {string} commit @param {string} command */
export function runReleased(commit, command) {
  return promisify(execFile)(process.execPath, [releasedMain(commit), ...command.split(' ')])
}

/** The module `odradek/client` of a release from 0.5.0 on. @param {string} commit */
export function releasedClientUrl(commit) {
  return new URL('../client/node/index.js', pathToFileURL(releasedMain(commit))).href
}

/** The archive of a release from 0.5.0 on, with its own packages. It needs the npm registry. @param {string} version */
export function releasedArchive(version) {
  const name = `odradek-archive-${releases[version]}`
  const cached = buildCached(name, [], (out) => {
    const checkout = join(out, 'checkout')
    mkdirSync(checkout)
    runOrThrow('git', ['archive', '-o', join(checkout, 'sources.tar'), releases[version]], { cwd: root })
    runOrThrow('tar', ['-xf', 'sources.tar'], { cwd: checkout })
    // Types take most of the build's time, and do not change the program. The bundler reads only the entry points' declarations.
    const settingsFile = join(checkout, 'tsconfig.json')
    const { compilerOptions } = JSON.parse(readFileSync(settingsFile, 'utf8'))
    writeFileSync(
      settingsFile,
      JSON.stringify({
        compilerOptions: { ...compilerOptions, noCheck: true, noResolve: true },
        include: ['src/**/index.ts', 'src/**/types.ts'],
      }),
    )
    buildArchive(checkout, out)
    rmSync(checkout, { recursive: true })
  })
  // Test hosts and their users may be unable to read the home directory.
  const directory = buildOnce(name, [], (out) => cpSync(cached, out, { recursive: true }))
  return join(directory, `odradek-${version}.tar.gz`)
}
