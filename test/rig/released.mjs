// Builds each released commit from the git history, once.
import { execFile, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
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
  '0.8.0': 'cd42720a9',
}

/** An option of tar. Nothing runs the unit tests of a release, so they need no compiling. */
const withoutTests = '--exclude=src/*.test.ts'

/** The value for a test's `skip` option. @param {string} commit @returns {false | string} */
export function withoutHistory(commit) {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root })
  return status === 0 ? false : `needs git, and commit ${commit} in the history; in a shallow clone, run: git fetch --unshallow`
}

const readJson = (file) => JSON.parse(readFileSync(file, 'utf8'))

/** Types take most of a build's time, and do not change the program. */
function skipTypes(checkout) {
  const settingsFile = join(checkout, 'tsconfig.json')
  const { compilerOptions, include } = readJson(settingsFile)
  // Releases from 0.5.0 on have their own compile script, and need tsc only for the declarations of their entry points.
  const settings = existsSync(join(checkout, 'scripts', 'lib', 'compile.mjs'))
    ? { compilerOptions: { ...compilerOptions, noCheck: true, noResolve: true }, include: ['src/**/index.ts', 'src/**/types.ts'] }
    : { compilerOptions: { ...compilerOptions, noCheck: true }, include }
  writeFileSync(settingsFile, JSON.stringify(settings))
}

/** The development packages that a release's build needs, without its console. */
const buildPackages = ['@types/node', 'esbuild', 'typescript', 'zstddec']

/** npm keeps the versions of the lock file, and drops the entries that nothing needs. */
function installOwnPackages(checkout) {
  const manifestFile = join(checkout, 'package.json')
  const manifest = readJson(manifestFile)
  const devDependencies = Object.fromEntries(Object.entries(manifest.devDependencies).filter(([name]) => buildPackages.includes(name)))
  writeFileSync(manifestFile, JSON.stringify({ ...manifest, devDependencies }))
  const flags = ['--ignore-scripts', '--include=dev', '--legacy-peer-deps', '--prefer-offline', '--global=false', '--dry-run=false']
  runOrThrow('npm', ['install', ...flags], { cwd: checkout })
}

/**
 * The dist directory of a release, with its modules and bundles. The release's own script builds it, with the packages of its own lock
 * file, so it needs the npm registry once. @param {string} commit
 */
export function releasedDist(commit) {
  const directory = buildCached(`odradek-${commit}`, [], (out) => {
    const archive = join(out, 'sources.tar')
    const paths = ['src', 'scripts', '.npmrc', 'package.json', 'package-lock.json', 'tsconfig.json']
    runOrThrow('git', ['archive', '-o', archive, commit, ...paths], { cwd: root })
    runOrThrow('tar', ['-xf', archive, '-C', out, withoutTests, '--exclude=src/sim'])
    rmSync(archive)
    mkdirSync(join(out, 'console'))
    skipTypes(out)
    installOwnPackages(out)
    runOrThrow(process.execPath, [join('scripts', 'prepare.mjs')], { cwd: out })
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
    skipTypes(checkout)
    buildArchive(checkout, out)
    rmSync(checkout, { recursive: true })
  })
  // Test hosts and their users may be unable to read the home directory.
  const directory = buildOnce(name, [], (out) => cpSync(cached, out, { recursive: true }))
  return join(directory, `odradek-${version}.tar.gz`)
}
