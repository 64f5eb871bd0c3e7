// Adds missing platform-specific packages to package-lock.json. A registry mirror that lacks some platforms omits them, and `npm ci` then
// rejects the lock file on every platform. Names and versions come from the dependent package; os, cpu and libc are derived from the name.
// The added entries have no integrity hash, so npm uses the registry's.
//   node scripts/lock.mjs
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { missingPlatforms } from './lib/lock-file.mjs'
import { root } from './lib/paths.mjs'

const systems = ['aix', 'android', 'darwin', 'freebsd', 'linux', 'netbsd', 'openbsd', 'openharmony', 'sunos', 'win32']
const architectures = ['arm64', 'arm', 'ia32', 'loong64', 'mips64el', 'ppc64', 'riscv64', 's390x', 'x64']

/** @param {string} name */
function platform(name) {
  const words = (name.split('/').at(-1) ?? '').split('-')
  const os = systems.find((it) => words.includes(it))
  const cpu = architectures.find((it) => words.includes(it))
  if (os === undefined || cpu === undefined)
    throw new Error(`cannot derive a platform from the name ${name}: add it to package-lock.json manually`)
  const libc = os === 'linux' ? words.find((it) => it.startsWith('musl') || it.startsWith('gnu')) : undefined
  return { cpu: [cpu], os: [os], ...(libc === undefined ? {} : { libc: [libc.startsWith('musl') ? 'musl' : 'glibc'] }) }
}

function complete() {
  const file = join(root, 'package-lock.json')
  const lock = JSON.parse(readFileSync(file, 'utf8'))
  const missing = missingPlatforms(lock.packages)
  for (const { name, version, wantedBy } of missing) {
    const { cpu, os, libc } = platform(name)
    const { license, dev } = lock.packages[wantedBy]
    lock.packages[`node_modules/${name}`] = {
      version,
      cpu,
      ...(dev === true ? { dev } : {}),
      ...(libc ? { libc } : {}),
      license,
      optional: true,
      os,
    }
    process.stdout.write(`${name} ${version}\n`)
  }
  lock.packages = Object.fromEntries(Object.entries(lock.packages).sort(([a], [b]) => (a < b ? -1 : 1)))
  if (missing.length > 0) writeFileSync(file, `${JSON.stringify(lock, null, 2)}\n`)
}

complete()
