// @tier integration
// @seconds 20
// The simulated disk must fail as the real one does. strace makes the real disk's system calls return each error.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { SystemDisk } from '../node/system/disk.ts'
import { descriptorCodes, failureCodes } from './disk-errors.ts'
import { type Outcomes, probedPaths, runProbes } from './disk-probes.ts'
import { MemoryDisk } from './memory-disk.ts'

const needsLinux = process.platform !== 'linux' && 'the simulated disk has the error codes of Linux'
const needsStrace = needsLinux || (spawnSync('strace', ['-V']).status !== 0 && 'needs strace')

/** The system calls behind `MemoryDisk.fault`, but for the creation of a file. */
const changes = '/^(mkdir|unlink|rmdir|rename|link|p?write|ftruncate|fsync|fdatasync)'

function newRoot(t: TestContext): string {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'odradek-contract-')))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  return root
}

/** Runs `program` in a process whose `calls` fail on `paths`, and returns the value that it prints. */
async function underFault(paths: readonly string[], calls: string, fault: string, program: string): Promise<unknown> {
  const imports = `
    import { SystemDisk } from '${import.meta.resolve('../node/system/disk.js')}'
    import { runProbes } from '${import.meta.resolve('./disk-probes.js')}'
    const print = (value) => process.stdout.write(JSON.stringify(value))`
  const strace = ['-f', '-qq', '-o', '/dev/null', ...paths.flatMap((it) => ['-P', it]), '-e', `inject=${calls}:${fault}`]
  const { stdout } = await promisify(execFile)('strace', [
    ...strace,
    process.execPath,
    '--input-type=module',
    '-e',
    `${imports}\n${program}`,
  ])
  return JSON.parse(stdout)
}

function real(t: TestContext, calls: string, code: string): Promise<unknown> {
  const root = newRoot(t)
  return underFault(probedPaths(root), calls, `error=${code}`, `print(await runProbes(new SystemDisk(), '${root}', 'calls'))`)
}

function simulated(inject: (disk: MemoryDisk) => void): Promise<Outcomes> {
  const disk = new MemoryDisk()
  return runProbes(disk, 'root', 'calls', () => inject(disk))
}

for (const kind of ['calls', 'mistakes'] as const) {
  test(`both disks give the same results without a fault: ${kind}`, { skip: needsLinux }, async (t) => {
    assert.deepEqual(await runProbes(new MemoryDisk(), 'root', kind), await runProbes(new SystemDisk(), newRoot(t), kind))
  })
}

for (const code of failureCodes) {
  test(`both disks report ${code} from every operation`, { skip: needsStrace }, async (t) => {
    const outcomes = await simulated((disk) => (disk.callFault = () => code))
    assert.deepEqual(await real(t, 'all', code), outcomes)
    const silent = Object.keys(outcomes).filter((it) => outcomes[it] !== code)
    assert.deepEqual(silent, ['setModifiedTime', 'restrictAccess'])
  })
}

for (const code of ['EIO', 'EROFS', 'ENOSPC', 'EDQUOT']) {
  test(`both disks report ${code} if only changes fail`, { skip: needsStrace }, async (t) => {
    const outcomes = await simulated((disk) => (disk.fault = (action) => (action === 'create' ? null : code)))
    // The simulated disk counts a link as a creation.
    assert.deepEqual(await real(t, changes, code), { ...outcomes, link: code })
  })
}

for (const code of descriptorCodes) {
  test(`the real disk deletes a tree after it has waited out ${code}`, { skip: needsStrace }, async (t) => {
    const tree = join(newRoot(t), 'tree')
    new SystemDisk().makeDirectory(join(tree, 'log'))
    const program = `const disk = new SystemDisk(); disk.removeTree('${tree}'); print(disk.exists('${tree}'))`
    assert.equal(await underFault([tree], '/^open', `error=${code}:when=1..3`, program), false)
  })
}

test('the simulated disk refuses to inject any other error', () => {
  const disk = new MemoryDisk()
  disk.callFault = () => 'Unknown system error -122'
  assert.throws(() => disk.exists('file'), /the real disk is not known to report/)
})
