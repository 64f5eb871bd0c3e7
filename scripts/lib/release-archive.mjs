// Builds the release archive, which runs wherever it is unpacked and needs only Node.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join, resolve } from 'node:path'

/** The archive holds the native packages of these systems and CPUs. For Linux, that includes both glibc and musl. */
const systems = ['linux', 'darwin']
const cpus = ['x64', 'arm64']

/** @param {string[] | undefined} supported @param {string[]} wanted */
const includesAny = (supported, wanted) => supported === undefined || supported.some((it) => wanted.includes(it))

/**
 * Returns a lock file that makes npm install the run-time packages of every covered platform. npm skips a package whose entry names
 * another platform than its own, so the covered entries lose those fields.
 * @param {{ packages: Record<string, any> }} lock
 */
function lockForAllPlatforms(lock) {
  const entries = Object.entries(lock.packages).map(([path, entry]) => {
    const { os, cpu, libc: _libc, ...anywhere } = entry
    if (os === undefined && cpu === undefined) return [path, entry]
    return [path, includesAny(os, systems) && includesAny(cpu, cpus) ? anywhere : entry]
  })
  return { ...lock, packages: Object.fromEntries(entries) }
}

/** npm treats a failed download of an optional package as success. @param {string} directory @param {{ packages: Record<string, any> }} lock */
function checkInstalled(directory, lock) {
  for (const [path, { dev, os, cpu, version }] of Object.entries(lock.packages)) {
    if (dev && existsSync(join(directory, path))) throw new Error(`npm installed the development package ${path}.`)
    if (dev || os !== undefined || cpu !== undefined) continue
    const installed = JSON.parse(readFileSync(join(directory, path, 'package.json'), 'utf8')).version
    if (installed !== version) throw new Error(`${path || 'The package'} has version ${installed}, but the lock file names ${version}.`)
  }
}

/** Writes `FILE.sha256` in the format of `sha256sum`. @param {string} file */
export function writeChecksum(file) {
  writeFileSync(`${file}.sha256`, `${createHash('sha256').update(readFileSync(file)).digest('hex')}  ${basename(file)}\n`)
}

/**
 * Writes `odradek-VERSION.tar.gz` and its checksum, and returns the archive's path.
 * @param {string} checkout its `npm pack` builds the package
 * @param {string} output a directory
 */
export function buildArchive(checkout, output) {
  const lock = lockForAllPlatforms(JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8')))
  const name = `odradek-${lock.packages[''].version}`
  const archive = resolve(output, `${name}.tar.gz`)
  const staging = mkdtempSync(join(tmpdir(), 'odradek-archive-'))
  const top = join(staging, name)
  // COPYFILE_DISABLE keeps the extended attributes of macOS out of the archive.
  const env = { ...process.env, COPYFILE_DISABLE: '1' }
  const run = (/** @type {string} */ cwd, /** @type {string} */ command, /** @type {string[]} */ ...args) =>
    execFileSync(command, args, { cwd, env, stdio: 'pipe', maxBuffer: Infinity })
  try {
    for (const file of [archive, `${archive}.sha256`]) rmSync(file, { force: true })
    run(checkout, 'npm', 'pack', '--dry-run=false', '--loglevel=error', '--pack-destination', staging)
    mkdirSync(join(top, 'bin'), { recursive: true })
    run(top, 'tar', '-xzf', join(staging, `${name}.tgz`), '--strip-components=1')
    writeFileSync(join(top, 'package-lock.json'), JSON.stringify(lock))
    // Without --legacy-peer-deps, npm adds TypeScript, which valibot names as an optional peer.
    run(top, 'npm', 'ci', '--omit=dev', '--include=optional', '--legacy-peer-deps', '--ignore-scripts', '--prefer-offline', '--no-audit')
    checkInstalled(top, lock)
    writeFileSync(join(top, 'package-lock.json'), readFileSync(join(checkout, 'package-lock.json')))
    for (const name of ['odradek.cjs', 'main.js']) chmodSync(join(top, 'dist', 'app', name), 0o755)
    symlinkSync('../dist/app/odradek.cjs', join(top, 'bin', 'odradek'))
    // Root unpacks the archive and the service user reads it, so neither the builder's umask nor its user id may carry over.
    run(staging, 'chmod', '-R', 'u+rwX,go=rX', name)
    const owner = process.platform === 'linux' ? ['--owner=0', '--group=0'] : ['--uid', '0', '--gid', '0']
    mkdirSync(output, { recursive: true })
    run(staging, 'tar', '-czf', archive, '--numeric-owner', ...owner, name)
    writeChecksum(archive)
    return archive
  } finally {
    rmSync(staging, { recursive: true, force: true })
  }
}

/** Builds the archive once for all the tests that install it. @param {string} checkout */
export function shareArchive(checkout) {
  try {
    process.env.ODRADEK_ARCHIVE ??= buildArchive(checkout, join(checkout, '.build', 'test-archive'))
  } catch (error) {
    process.stdout.write(`\nThe release archive could not be built. The tests that need it will try again. ${error.message}\n`)
  }
}
