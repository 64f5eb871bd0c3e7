// @needs own-process
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, unlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { Worker } from 'node:worker_threads'
import { lockFile } from './directory-lock.ts'
import { type KernelLock, loadGlibcBinary, tryKernelLock } from './kernel-lock.ts'
import { skipOutsideLinux } from './platform-fixture.test.ts'

const linuxOnly = skipOutsideLinux('needs /proc and Linux file locks')
const moduleUrl = JSON.stringify(new URL('./directory-lock.js', import.meta.url).href)
const silent = { write() {} }
const held = { code: 'EAGAIN' }

function lockPath(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-lock-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  return join(directory, '.lock')
}

async function startProcess(t: TestContext, source: string): Promise<ChildProcess> {
  const args = ['--input-type=module', '-e', `${source}; console.log('ready'); setInterval(() => {}, 1000)`]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => child.kill('SIGKILL'))
  await once(child.stdout, 'data')
  return child
}

function startHolder(t: TestContext, path: string, kind: 'kernel lock' | 'pid file'): Promise<ChildProcess> {
  const kernelLock = kind === 'pid file' ? `() => ({ unavailable: 'none' })` : 'undefined'
  return startProcess(t, `(await import(${moduleUrl})).lockFile(${JSON.stringify(path)}, { write() {} }, ${kernelLock})`)
}

/** Blocks the event loop, which therefore cannot reap the child. */
function killLeavingZombie(child: ChildProcess): void {
  child.kill('SIGKILL')
  const status = (): string => readFileSync(`/proc/${child.pid}/status`, 'utf8')
  while (!/State:\s+Z[^]*Threads:\s+1\n/.test(status())) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5)
}

function failingWith(code: string): KernelLock {
  const call = (): never => {
    throw Object.assign(new Error(code), { code })
  }
  return (fd) => tryKernelLock(fd, [() => call])
}

const noBinary: KernelLock = (fd) => tryKernelLock(fd, [() => assert.fail('no binary')])
const foreignOwner = JSON.stringify({ pid: 1, started: '7', boot: 'another', namespace: 'pid:[1]' })

for (const kind of ['kernel lock', 'pid file'] as const) {
  test(`a ${kind} excludes others while its process is stopped, and not when it is a zombie`, linuxOnly, async (t) => {
    const path = lockPath(t)
    const child = await startHolder(t, path, kind)
    child.kill('SIGSTOP')
    utimesSync(path, 0, 0)
    assert.throws(() => lockFile(path), held)
    killLeavingZombie(child)
    lockFile(path).release()
  })
}

test('a lock excludes other threads, and their failed attempts do not release it', async (t) => {
  const path = lockPath(t)
  const lock = lockFile(path)
  const worker = new Worker(`import(${moduleUrl}).then((it) => it.lockFile(${JSON.stringify(path)}))`, { eval: true })
  await assert.rejects(once(worker, 'exit'), held)
  assert.throws(() => lockFile(path), held)
  lock.release()
  assert.equal(existsSync(path), false)
})

test('a stale lock file is locked and emptied, whatever it contains', (t) => {
  const path = lockPath(t)
  const own = lockFile(path, silent, noBinary)
  const reusedPid = JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), started: '1' })
  own.release()
  for (const content of ['', 'null', '{"pid":', '{"pid":-1}', reusedPid, foreignOwner]) {
    writeFileSync(path, content)
    const almostExpired = new Date(Date.now() - 2_800)
    if (content !== '') utimesSync(path, almostExpired, almostExpired)
    const lock = lockFile(path)
    assert.throws(() => lockFile(path), held, content)
    if (process.platform !== 'win32') assert.equal(readFileSync(path, 'utf8'), '')
    lock.release()
  }
})

test('a pid file that is refreshed from another container is respected and left intact', async (t) => {
  const path = lockPath(t)
  writeFileSync(path, foreignOwner)
  const refresh = `() => utimesSync(${JSON.stringify(path)}, new Date(), new Date())`
  await startProcess(t, `import { utimesSync } from 'node:fs'; setInterval(${refresh}, 20)`)
  utimesSync(path, new Date(), new Date())
  assert.throws(() => lockFile(path), held)
  assert.equal(readFileSync(path, 'utf8'), foreignOwner)
})

test('a file that its holder deletes between open and lock is opened again', (t) => {
  const path = lockPath(t)
  const previous = lockFile(path)
  const lock = lockFile(path, silent, (fd) => {
    previous.release()
    return tryKernelLock(fd)
  })
  assert.throws(() => lockFile(path), held)
  lock.release()
})

test('releasing a lock does not delete the lock file of another holder', linuxOnly, (t) => {
  const path = lockPath(t)
  const first = lockFile(path)
  unlinkSync(path)
  const second = lockFile(path)
  first.release()
  assert.throws(() => lockFile(path), held)
  second.release()
})

test('without kernel locks a warning names the cause, and a pid file excludes other nodes', linuxOnly, (t) => {
  const path = lockPath(t)
  for (const [kernelLock, cause] of [
    [noBinary, /has no binary that loads on linux/],
    [failingWith('ENOLCK'), /does not support locks \(ENOLCK\)/],
  ] as const) {
    const lines: string[] = []
    const lock = lockFile(path, { write: (...words) => void lines.push(words.slice(0, 3).map(String).join(' ')) }, kernelLock)
    assert.match(lines.join(), /^warn directory-lock-unavailable .*does not exclude Kafka/)
    assert.match(lines.join(), cause)
    assert.throws(() => lockFile(path, silent, kernelLock), held)
    assert.throws(() => lockFile(path), held)
    lock.release()
  }
})

test('an I/O error is not mistaken for a file system without locks', (t) => {
  assert.throws(() => lockFile(lockPath(t), silent, failingWith('EIO')), { name: 'DiskError', code: 'EIO' })
})

test('where the package finds no binary, as on Alpine, its glibc binary takes the same lock', linuxOnly, (t) => {
  const path = lockPath(t)
  const asOnAlpine: KernelLock = (fd) => tryKernelLock(fd, [() => assert.fail('no musl binary'), loadGlibcBinary])
  const fd = openSync(path, 'w')
  assert.equal(asOnAlpine(fd), 'locked')
  assert.throws(() => lockFile(path), held)
  assert.throws(() => lockFile(path, silent, asOnAlpine), held)
  closeSync(fd)
})
