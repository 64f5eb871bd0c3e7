// @needs own-process
import assert from 'node:assert/strict'
import fs, { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mock, test, type TestContext } from 'node:test'
import { DescriptorBudget } from '../../network/server/descriptor-budget.ts'
import { descriptorLimitReader, reportedLimit } from './descriptor-limit.ts'
import { skipOnWindows } from './platform-fixture.test.ts'
import { nodePorts } from './ports.ts'
import { unlimitedMemory } from '../../config/memory-plan.ts'

function setUp(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-descriptors-'))
  const lines: string[] = []
  const budget = DescriptorBudget.create(() => 1_024)
  const ports = nodePorts({ write: (_level, _event, message) => void lines.push(message) }, budget, {
    listeners: [],
    memory: unlimitedMemory,
    socketListenBacklogSize: 50,
  })
  const shortage = { code: 'EMFILE', failures: 0 }
  const maybeFail = (): void => {
    if (shortage.failures === 0) return
    shortage.failures -= 1
    throw Object.assign(new Error('too many open files'), { code: shortage.code })
  }
  const inject = (module: object, name: string): void => {
    const functions = module as Record<string, (...args: unknown[]) => unknown>
    const original = functions[name]
    mock.method(functions, name, (...args: unknown[]) => (maybeFail(), original?.(...args)))
  }
  for (const name of ['openSync', 'readdirSync', 'readFileSync']) inject(fs, name)
  for (const name of ['open', 'readdir']) inject(fs.promises, name)
  syncBuiltinESMExports()
  t.after(() => {
    mock.restoreAll()
    syncBuiltinESMExports()
    rmSync(directory, { recursive: true, force: true })
  })
  return { ...ports, directory, lines, budget, shortage }
}

for (const [code, remedy] of [
  ['EMFILE', /limit of 1024 \(ulimit -n/],
  ['ENFILE', /fs\.file-max/],
] as const) {
  test(`${code}: checkpoints, directory syncs, removals and locks wait for a descriptor, and one line names the remedy`, async (t) => {
    const { disk, directory, lines, shortage } = setUp(t)
    const path = join(directory, 'checkpoint')
    const operations: (() => void | Promise<void>)[] = [
      () => disk.replaceSmallSync(path, 'first'),
      () => disk.replaceSmall(path, 'second'),
      () => disk.lock(join(directory, '.lock')).release(),
      () => (disk.makeDirectory(join(directory, 'a/b')), disk.removeTree(join(directory, 'a'))),
      () => (disk.makeDirectory(join(directory, 'a/b')), disk.discardTree(join(directory, 'a'))),
      ...(process.platform === 'win32' ? [] : [() => disk.syncDirectoryNow(directory), () => disk.syncDirectory(directory)]),
    ]
    for (const operation of operations) {
      Object.assign(shortage, { code, failures: 3 })
      await operation()
      assert.equal(shortage.failures, 0)
    }
    assert.deepEqual([disk.readSmall(path).toString(), disk.exists(join(directory, 'a'))], ['second', false])
    assert.equal(lines.length, 1)
    assert.match(lines[0] ?? '', remedy)
  })
}

test('open, list and readSmall close cached files, then the spare descriptors, and only then throw', (t) => {
  const { disk, directory, shortage } = setUp(t)
  const path = join(directory, 'file')
  let cached = 2
  disk.descriptors.onShortage(() => cached > 0 && cached-- > 0)
  shortage.failures = 3
  disk.open(path, { create: true }).close()
  assert.equal(cached, 0)
  for (const operation of [() => disk.open(path, { create: false }).close(), () => disk.list(directory), () => disk.readSmall(path)]) {
    shortage.failures = 1
    assert.throws(operation, { name: 'DiskError', code: 'EMFILE' })
    shortage.failures = 2
    disk.descriptors.waitingIfShort<unknown>(operation)
  }
})

test('a checkpoint that waits for a descriptor does not overwrite a later one', async (t) => {
  const { disk, directory, shortage } = setUp(t)
  const path = join(directory, 'checkpoint')
  shortage.failures = 3
  const earlier = disk.replaceSmall(path, 'earlier')
  await new Promise(setImmediate)
  disk.replaceSmallSync(path, 'later')
  await earlier
  assert.equal(disk.readSmall(path).toString(), 'later')
})

test('an outgoing connection counts in the budget until it closes', async (t) => {
  const { network, budget } = setUp(t)
  const events = { onData: () => {}, onDrain: () => {}, onClose: () => {} }
  const listener = await network.listen('127.0.0.1', 0, (accepted) => accepted.start(events))
  const add = t.mock.method(budget, 'add')
  const connection = await network.dial('127.0.0.1', listener.port, { timeoutMs: 10_000 })
  await new Promise<void>((resolve) => {
    connection.start({ ...events, onClose: () => resolve() })
    connection.destroy()
  })
  await listener.close()
  assert.deepEqual(
    add.mock.calls.map((call) => call.arguments),
    [
      ['node', 1],
      ['node', -1],
    ],
  )
})

test('/proc and the diagnostic report agree on the limit', skipOnWindows('Windows has neither limit'), () => {
  assert.equal(descriptorLimitReader()(), reportedLimit())
})
